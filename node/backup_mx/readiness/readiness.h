// node/backup_mx/readiness/readiness.h
// Readiness checks whether mail for a hosted domain would reach its primary through this cluster
// (readiness_findings.h). The node that is asked looks up DNS, has each MX port tested by another
// node, and has all nodes probe the primary (recipient_probes.h). It sends no message.
//
// The failures are a replicated record, which every check updates. The
// control group's leader checks all domains every kInterval, and the failing ones every
// kIntervalWhileFailing, or when mail has been delivered for one since the last round. A new leader
// begins such a round anew.
//
// Threads:  thread-safe. Check() blocks for about a minute at most, and needs no quorum.
// Lifetime: everything in Parts outlives Stop(). It outlives the transport's Stop().
// Errors:   a check that cannot run is a finding, not an error.
// Limits:   a round checks kBatchSize domains every kBatchInterval, and tests each port once.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/context.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/backup_mx/readiness/readiness_causes.h"
#include "node/backup_mx/readiness/readiness_findings.h"
#include "node/config/node_settings.h"
#include "node/replication/env/node_env.h"
#include "node/replication/peers/peer_calls.h"
#include "node/replication/records/record_store.h"
#include "node/security/domains/domain_watch.h"

namespace holdfast::node {

class AttemptRunner;
class PeerGate;
class TableStore;

class Readiness {
 public:
  static constexpr size_t kDomainsMax = DomainWatch::kDomainsMax;  // In one Check().
  static constexpr size_t kBatchSize = 50;
  static constexpr absl::Duration kBatchInterval = absl::Seconds(10);
  static constexpr absl::Duration kInterval = absl::Hours(24);
  static constexpr absl::Duration kIntervalWhileFailing = absl::Hours(1);
  // Between rounds that deliveries cause. It doubles while the failures stay the same.
  static constexpr absl::Duration kFirstRecheckAfter = absl::Seconds(5);

  struct Parts : NodeEnv {
    const NodeSettings& settings;
    RecordStore& record_store;
    TableStore& tables;
    const OutageStatus& outages;
    AttemptRunner& runner;
    const DomainWatch& domains;  // For DNS and the nodes' identities.
    PeerGate& gate;
  };
  explicit Readiness(Parts parts);
  ~Readiness() { Stop(); }

  // Sorted.
  std::vector<std::string> HostedNames() const;
  // A report for each of `domains` that is hosted. `after_change`: they were just added or changed,
  // so a failure is no new problem. Errors: kCancelled if the node is stopping.
  absl::StatusOr<std::vector<ReadinessReport>> Check(const std::vector<std::string>& domains,
                                                     const std::string& actor, bool after_change);
  // From the record, without waiting.
  std::vector<Problem> Problems() const;
  void Stop();

 private:
  // The leader's periodic check.
  struct Round {
    std::deque<std::string> left;
    bool has_all = false;
    readiness::Failures failures = {};  // With `has_all`.
    ConnectErrors ports = {};
    absl::Duration last_batch = {};  // Clock::SinceBoot().
  };

  std::function<bool()> IsStopping() const {
    return [this] { return stopping_.load(); };
  }
  MxCluster Cluster() const;
  // Domains that are not hosted get reports without findings. Adds to `ports`.
  absl::StatusOr<std::vector<ReadinessReport>> Look(const std::vector<std::string>& domains,
                                                    bool periodic, ConnectErrors* ports);
  NodeCalls AskNodes(const std::vector<NodeId>& nodes, const readiness::Question& question);
  void TestPorts(const MxCluster& cluster, const std::vector<MxCheck>& checks, bool periodic,
                 ConnectErrors* ports);
  bool IsInOutage(const std::string& primary) const;
  void OnQuestion(const std::string& bytes, const PeerAnswer& reply);
  readiness::Answer AnswerQuestion(const readiness::Question& question);

  readiness::Failures Stored() const;
  // Without domains that are no longer hosted.
  readiness::Failures Current() const;
  void Remember(const std::vector<ReadinessReport>& reports, CheckOccasion occasion,
                const std::string& actor);
  absl::Status Store(RecordEdit edit, const readiness::Failures& failures,
                     const std::string& actor);
  // Whether a delivery calls for a round now.
  bool HasNewerDelivery(const readiness::Failures& failures, absl::Time now);
  void BeginRoundIfDue();
  void ContinueRound(const DutyPass& pass);

  const Parts parts_;
  std::atomic<bool> stopping_{false};
  // Of `rounds_`.
  std::optional<Round> round_;
  absl::Time next_round_at_;
  absl::Time last_round_at_ = absl::InfinitePast();
  std::string rechecked_keys_;
  absl::Duration recheck_after_ = kFirstRecheckAfter;
  ThreadContext rounds_;
  // These answer the questions of any node's rounds and operators, and never wait for other nodes.
  ThreadContext periodic_answers_;
  ThreadContext answers_;
};

}  // namespace holdfast::node
