// ops/cli/provision/member_files.h
// Writes the files that make a node a cluster member, for `cluster grow` and `cluster replace`.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ops/cli/core/session.h"
#include "ops/cli/remote/contexts.h"
#include "ops/cli/setup/certificates.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {

// What an existing node has, from which the files of new nodes are derived.
struct MemberFiles {
  std::string directory;
  std::string node_file = {};
  KeyedCertificate authority = {};
  std::string admin_authority = {};
  std::string secrets_key = {};
  std::map<std::string, std::string> tls_files = {};  // Public certificates and keys, by path.
};

// The node on this machine.
struct LocalService {
  std::string config;  // The path of its node file.
  std::string service;
  std::string authority;             // The directory of the CA.
  uint16_t admin_port = kAdminPort;  // To enable; 0: none.
};

// Creates the CA if it is missing. The CA of another cluster is unusable, because the cluster id is
// recorded in the nodes' stores.
bool OpenAuthority(Session& session, const std::string& directory, const std::string& cluster_id,
                   KeyedCertificate* authority, AuthorityUse use = AuthorityUse::kNodes);
// For a cluster, whose members would reject certificates from a new CA.
bool HasExistingAuthority(Session& session, const std::string& directory);

absl::StatusOr<KeyedCertificate> CertificateOf(const NewNode& node,
                                               const KeyedCertificate& authority);

// The readable files of the public certificates that `node_file` names.
std::map<std::string, std::string> ReadTlsFilesOf(const std::string& node_file);

// `members` become the peers of `node`.
absl::StatusOr<admin::Bundle> MakeBundle(const MemberFiles& files, const NewNode& node,
                                         const std::vector<NewNode>& members);
// An equivalent bundle at `path` is kept.
bool WriteBundle(Session& session, const admin::Bundle& bundle, const std::string& path);

// A node that has never been in a cluster has no certificate, cluster port or admin port. Adding
// them takes one restart. Updates `files`.
bool EnableClustering(Session& session, const NewNode& self, const LocalService& local,
                      MemberFiles& files);

// The same for `holdfast setup`, with the CA beside the node file `config` of a running node.
// Does nothing if it has an admin port.
bool EnableRemoteAdministration(Session& session, const std::string& config);

}  // namespace holdfast::cli
