// node/runtime/dispatch/unit_views.h
// UnitViews reads a message for the work on one of its units, at a cost that does not grow with the
// number of its other units.
// Threads: owned by the apply context.
// Errors:  rows that can't be parsed end the process.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <vector>

#include "queue/queue_view.h"
#include "queue/state/events.h"
#include "queue/state/message_cache.h"

namespace holdfast::node {

class UnitViews {
 public:
  using View = std::shared_ptr<const queue::MessageView>;

  // The unit and the message's row are current, except for `warned_us`. The other units and the
  // view's totals may be out of date. Null: no such message.
  View Show(const queue::TablesReader& rows, const queue::UnitKey& key, absl::Time now);
  // Everything is current.
  View ShowAll(const queue::TablesReader& rows, const queue::QueueId& id, absl::Time now);

  // To be called with the events of every batch that is applied.
  void OnEvents(const std::vector<queue::Event>& events);
  // To be called when the rows may have changed without events, as by a snapshot.
  void Clear() { cache_.Clear(); }

 private:
  queue::MessageCache<queue::MessageView> cache_;
};

}  // namespace holdfast::node
