// node/admin/core/wait_views.h
// Adds the reasons for delays to admin responses. The state and other fields keep their stored
// values, but the next attempt is moved to the end of the delay.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <set>
#include <string>
#include <string_view>

#include "node/admin/explain/wait_text.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

// The delays of some messages, as far as this node knows them.
struct MessageWaits {
  // Messages without a running attempt, in groups that this node leads. Delays of others are
  // unknown here.
  std::set<queue::QueueId> messages;
  Waits waits;  // By WaitName().
  // For a group that another node leads: what delays such mail here, and so probably there.
  Waits local_waits;
  Waits outages;           // By destination. Any node knows them.
  bool by_mailer = false;  // The route may depend on the sender or user.
};

// The key in `waits` for a message's recipients at the destination.
std::string WaitName(const queue::MessageView& view, std::string_view destination, bool by_mailer);

// These amend the results of FillEntry() and FillShow().
void TellWait(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
              admin::QueueEntry* entry);
void TellWait(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
              admin::QueueShowResponse* response);
void TellWait(const WaitText& wait, admin::QueueSummaryRow* row);
void TellWait(const WaitText& wait, admin::DestinationUse* usage);

}  // namespace holdfast::node
