#include "node/admin/doctor/directory_checks.h"

#include <algorithm>
#include <future>
#include <vector>

#include "base/text.h"
#include "node/replication/control/hosted_domains.h"
#include "node/security/ldap/ldap_client.h"

namespace holdfast::node {

void DiagnoseDirectoryDomains(const PolicySnapshot& policy, Diagnosis* out) {
  for (const DirectorySettings& directory : policy.settings().directories) {
    for (const std::string& name : directory.Domains()) {
      if (policy.hosted_domains()->Find(name) != nullptr) continue;
      out->Add("cluster",
               {Verdict::kWarn,
                "directory",
                format("directory {} names {}, which is not a hosted domain", directory.name, name),
                {}},
               "holdfast hosted add " + name);
    }
  }
}

void DiagnoseDirectoryServers(uint64_t node_id, const PolicySettings& policy,
                              const std::function<bool()>& is_stopping, Diagnosis* out) {
  std::vector<std::future<absl::Status>> probes;
  for (const DirectorySettings& directory : policy.directories) {
    for (const DirectoryServer& server : directory.servers) {
      probes.push_back(std::async(std::launch::async, [&directory, &server, &is_stopping] {
        return LdapClient(is_stopping).Connect(server, directory.authority_file);
      }));
    }
  }
  auto probe = probes.begin();
  for (const DirectorySettings& directory : policy.directories) {
    std::vector<absl::Status> results;
    results.reserve(directory.servers.size());
    for (size_t i = 0; i < directory.servers.size(); ++i) results.push_back((probe++)->get());
    // Another node can make the copy, but not check a password for this one.
    const bool stops_logins = directory.users && std::ranges::none_of(results, &absl::Status::ok);
    for (size_t i = 0; i < results.size(); ++i) {
      const std::string where =
          format("directory {} at {}", directory.name, directory.servers[i].url);
      Finding finding{Verdict::kOk, "directory", "it reaches " + where, {}};
      if (!results[i].ok()) {
        finding.verdict = stops_logins ? Verdict::kFail : Verdict::kWarn;
        finding.text = format("{}{}: {}", stops_logins ? "its logins get 454: " : "", where,
                              Message(results[i]));
      }
      out->Add(NodeSubject(node_id), finding);
    }
  }
}

}  // namespace holdfast::node
