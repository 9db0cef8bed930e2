// node/runtime/dispatch/refusal_reports.h
// RefusalReports tells somebody about a 5xx that has not become a bounce (WithheldRefusals):
//
//   our own client's mail outside bulk streams,   a delay DSN with the reply, once for each
//   if NOTIFY and the policy allow it             sender and cause in an hour
//   other mail, unless it is refused as spam      a report to the postmaster, once for each
//                                                 cause in a day
//
// The leader of the message's group proposes that mail with an idempotency key, which enforces
// these limits in the whole cluster. The message's own rows do not change, so its ordinary delay
// warning is still sent.
//
// Threads:  owned by the apply context, except for ByCause().
// Lifetime: everything in Parts outlives it. Stop the apply context before destroying it.
// Limits:   the constants below, for each pass.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/outbound/bounce/notice_writer.h"
#include "node/outbound/bounce/withheld_refusals.h"
#include "node/outbound/limits/next_hops.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class RefusalReports {
 public:
  struct Parts : NodeEnv {
    const NextHops& next_hops;
    std::function<NoticeWriter(GroupId)> notices;
    std::function<std::string()> next_queue_id;
  };
  static constexpr absl::Duration kSenderInterval = WithheldRefusals::kReportUntil;
  static constexpr absl::Duration kPostmasterInterval = absl::Hours(24);
  static constexpr size_t kMessagesMax = 500;
  static constexpr size_t kProposalsMax = 50;

  // Adds its duty.
  explicit RefusalReports(const Parts& parts);

  void OnEvents(GroupId group, const std::vector<queue::Event>& events);
  void OnSnapshot(GroupId group) { unloaded_.insert(group); }
  // Thread-safe. As of the last pass.
  std::vector<RefusalCause> ByCause() const;

 private:
  struct Report;

  void Pass(const DutyPass& pass);
  // nullopt: nobody is to be told, or somebody has been.
  std::optional<Report> ReportFor(const std::vector<WithheldRefusal>& refusals) const;
  // Without its mail. nullopt: there was such a report within `interval`.
  std::optional<Report> Claim(const std::string& sender, smtp::ReplyCause cause,
                              absl::Duration interval) const;
  std::optional<Report> PostmasterReport(const WithheldRefusal& refusal) const;

  const Parts parts_;
  WithheldRefusals refusals_;
  std::set<GroupId> unloaded_;
  mutable Mutex mutex_;
  std::vector<RefusalCause> causes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
