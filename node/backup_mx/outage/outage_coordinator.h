// node/backup_mx/outage/outage_coordinator.h
// OutageCoordinator is what the control group's leader does for the primaries: it runs their state
// machines, replicates their state, probes them, writes the guard's pauses, and notifies contacts.
//
// A state is written with compare-and-set, and pauses and notices follow only from the replicated
// state. So a former leader's late write has no effect, and a new leader completes what is left.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   one write of states at a time; kProbesMax probes.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "node/backup_mx/outage/notice_sender.h"
#include "node/backup_mx/outage/outage_status.h"
#include "node/backup_mx/outage/primary_monitor.h"
#include "node/outbound/delivery/primary_probe.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/tables/table_store.h"

namespace holdfast::command {
class SetRecords;
}

namespace holdfast::node {

struct OutageParts : NodeEnv {
  TableStore& tables;
  OutageStatus& status;
  // AttemptRunner::ProbePrimary().
  std::function<void(PrimaryProbeTask, std::function<void(PrimaryProbeReport)>)> probe;
};

// This node's copy of kOutageTable.
struct OutageRows {
  struct Primary {
    std::shared_ptr<const PrimaryState> state;
    uint64_t version = 0;
  };
  std::map<std::string, Primary> primaries;
  std::map<std::string, absl::Time> ramps;  // By primary.
  std::map<std::string, absl::Time> etrn;   // By domain.
};

class OutageCoordinator {
 public:
  static constexpr size_t kProbesMax = 100;

  OutageCoordinator(const OutageParts& parts, const OutageRows& rows);

  // The other calls have no effect unless this node leads.
  void SetLeading(bool leading);
  bool leading() const { return leading_; }

  void OnOutcome(const HostedDomain& domain, const PrimaryOutcome& outcome);
  void OnEtrn(const HostedDomain& domain);
  // Mail has failed because the primary lacks an extension or has a lower size limit.
  void OnOffersMissed(const HostedDomain& domain);
  // Call at every tick.
  void SendNotices();
  // Call about twice a second, once the totals of waiting mail are complete.
  void Step();

 private:
  struct Watched {
    PrimaryMonitor monitor;
    PrimaryState stored;
    uint64_t version = 0;  // Of the row with `stored`; 0: there is none.
    bool writing = false;
  };

  Watched& WatchedOf(const std::string& name, const PrimaryDomains& primary);
  // Tells the monitors of pauses that were lifted, and writes the records that are missing.
  void FollowPauses(const PrimaryIndex& index);
  // Whether the pause is over. Otherwise proposes its record, if that is missing.
  bool IsLifted(const PrimaryDomains& primary, const std::string& domain, const GuardPause& pause);
  void Advance(const PrimaryDomains& primary, bool suspects_network, PrimaryMonitor& monitor);
  // Calls `done` in the apply context, if the primary is still watched.
  using ProbeDone = std::function<void(PrimaryMonitor&, const PrimaryProbeReport&, absl::Time now)>;
  void Probe(const PrimaryDomains& primary, PrimaryProbeTask task, ProbeDone done);
  void ProbeMailboxes(const PrimaryDomains& primary, const PrimaryState& state,
                      const MailboxQuestion& question);
  void ProbeOffers(const PrimaryIndex& index);
  void DeleteOldRows(const PrimaryIndex& index, TableBatch* batch) const;
  void Write(const PrimaryIndex& index);

  const OutageParts& parts_;
  const OutageRows& rows_;
  NoticeSender notices_;
  std::map<std::string, Watched> watched_;  // The primaries that have or will have a row.
  std::shared_ptr<const Pauses> pauses_;    // At the last FollowPauses().
  std::string offers_after_;                // The last primary that ProbeOffers() has looked at.
  uint64_t leadership_ = 0;
  size_t probes_ = 0;
  bool leading_ = false;
  bool writing_ = false;
  PauseStore pause_store_{parts_};
  bool suspected_ = false;
};

}  // namespace holdfast::node
