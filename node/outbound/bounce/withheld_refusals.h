// node/outbound/bounce/withheld_refusals.h
// WithheldRefusals lists the recipients that are still queued although their last reply was a 5xx.
// It follows the events of all queue groups, so every node has the list, and a new leader knows
// which refusals are due for a report.
//
// Threads: thread-compatible; pure.
// Limits:  kRecipientsMax recipients, of which mailings may have half. Load() reads
//          kLoadedUnitsMax units. Other recipients are added at a later refusal, if there is room.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "queue/state/events.h"
#include "queue/state/tables.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

struct WithheldRefusal {
  queue::QueueId queue_id = {};
  GroupId group = {};
  std::string address = {};
  std::string destination = {};
  std::string reply = {};  // With its code. Empty: a later failure was no 5xx.
  smtp::ReplyMeaning meaning = {};
  absl::Time since = {};  // The first refusal. If that is not known, the start of delivery.
  bool is_reported = false;
};

// All recipients that wait for one cause.
struct RefusalCause {
  WithheldRefusal oldest;
  uint64_t recipients = 0;
};

class WithheldRefusals {
 public:
  static constexpr size_t kRecipientsMax = 10'000;
  static constexpr size_t kLoadedUnitsMax = 2'000;
  // Most refusals are final by then. A smarthost's have caused their delay DSN after a minute.
  static constexpr absl::Duration kReportAfter = absl::Seconds(70);
  // A report is remembered for at least this long, so no leader can repeat it.
  static constexpr absl::Duration kReportUntil = absl::Hours(1);

  void OnEvents(GroupId group, const std::vector<queue::Event>& events, smtp::ReplyRules rules);
  // Replaces what is known of the group, after a start or a snapshot.
  void Load(GroupId group, const queue::TablesReader& rows, smtp::ReplyRules rules);

  // The refusals that are due for a report, by message.
  std::vector<std::vector<WithheldRefusal>> Due(absl::Time now,
                                                const std::function<bool(GroupId)>& leads,
                                                size_t messages_max) const;
  void SetReported(const std::vector<WithheldRefusal>& refusals);
  std::vector<RefusalCause> ByCause() const;

 private:
  void OnDeferred(WithheldRefusal first, const queue::Reply& reply, bool of_mailing,
                  smtp::ReplyRules rules);

  std::map<std::pair<queue::QueueId, std::string>, WithheldRefusal> all_;  // With the address.
};

}  // namespace holdfast::node
