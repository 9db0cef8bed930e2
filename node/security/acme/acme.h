// node/security/acme/acme.h
// Acme obtains and renews the cluster's public certificates, one for each name. It carries out what
// acme_plan.h decides, and commits the result of each step, so that any node can take the next.
// Each commit expects the record's version, which stops a node that acts on an outdated view.
//
// Threads:  thread-safe. Orders are a duty with a thread of its own.
// Lifetime: everything in Parts outlives it. Stop() also stops `https`.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/context.h"
#include "node/common/problem.h"
#include "node/config/settings.h"
#include "node/replication/env/duties.h"
#include "node/security/acme/acme_client.h"
#include "node/security/tls/certificate_store.h"
#include "proto/acme.pb.h"

namespace holdfast::node {

class Acme {
 public:
  struct Parts {
    const NodeSettings& settings;
    RecordStore& records;
    CertificateStore& certificates;
    const Peers& peers;
    HttpsClient& https;
    const Clock& clock;
    std::function<bool()> leads;  // This node leads the control group.
  };
  explicit Acme(Parts parts) : parts_(std::move(parts)) {}

  void AddDuty(Duties& duties);
  void Stop();

  // For the challenge listeners. From this call on, the node counts as answering challenges.
  std::function<std::optional<std::string>(const std::string& token)> Responder();
  void AddToBeat(peer_call::Beat* beat) const;

  // These describe the whole cluster, as this node sees it.
  AcmeCluster ClusterOf(const RecordSnapshot& records) const;
  admin::AcmeStatusResponse Status() const;
  // One for each name that has failed and has not been issued since.
  std::vector<Problem> Problems() const;

  // Blocks until the response is there.
  absl::StatusOr<HttpsAnswer> Fetch(HttpsRequest request) const;

 private:
  // What the CA answered about the order that has this URL and key.
  struct Uncommitted {
    std::string url;
    std::string key_pem;
    AcmeStep step;
  };

  std::vector<AcmeMember> Members(const std::string& thumbprint) const;
  void Run();
  bool WaitsForResponders(const AcmeCluster& cluster);
  absl::Status OpenClient(const RecordSnapshot& records);
  absl::Status Advance(const std::string& name, bool may_place);
  absl::Status UpdateAccount(const RecordSnapshot& records, const AcmeStep& step);
  absl::Status Prepare(const AcmeNamePlan& plan, const record::AcmeOrder& order, RecordEdit* edit);
  absl::Status Conclude(RecordEdit edit, const record::AcmeOrder& order, AcmeStep step);
  absl::Status Store(RecordEdit order, const std::string& chain);
  absl::Status Remove(const AcmeLeftovers& leftovers, const RecordSnapshot& records);
  absl::Status Commit(const RecordEdit& edit);

  const Parts parts_;
  std::atomic<bool> responding_ = false;
  std::atomic<bool> stopping_ = false;

  // Used only in context_.
  std::unique_ptr<AcmeClient> client_;
  uint64_t client_version_ = 0;  // Of the account's record.
  std::map<std::string, Uncommitted> uncommitted_;
  std::optional<AcmeStep> common_failure_;  // Spares the CA the other names of this run.
  absl::Duration lagging_since_ = absl::InfiniteDuration();
  absl::Status last_error_;
  ThreadContext context_{"acme", 1};
};

}  // namespace holdfast::node
