// node/runtime/history/mail_events.h
// MailEventMaker converts what a queue group applied into the events that history stores and
// streams. They are the same on every node. An entry's events are numbered from 0, and their order
// must never change, because event ids contain these numbers.
// Threads: thread-compatible. Pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <vector>

#include "node/runtime/dispatch/applied_batch.h"
#include "proto/history_rows.pb.h"

namespace holdfast::node {

class MailEventMaker {
 public:
  // The event is valid only during the call.
  using Visitor = std::function<void(const history::LoggedEvent&)>;

  // Leaves out entries up to `after`. `previous`: the entry with events before the first one, 0 if
  // that is not known; raised to the last one.
  void Make(const AppliedBatch& batch, uint64_t after, uint64_t* previous, const Visitor& visit);

 private:
  // The events of one entry. They are reused to avoid allocations.
  std::vector<history::LoggedEvent> events_;
};

// Accepts any time, because a timestamp out of range must not crash a thread.
void SetTime(absl::Time time, google::protobuf::Timestamp* to);

}  // namespace holdfast::node
