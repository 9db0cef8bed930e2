#include "node/inbound/replay/open_outcomes.h"

namespace holdfast::node {

void OpenOutcomes::Add(const SeenMessage& message, absl::Duration slow_at) {
  entries_.insert_or_assign(message.queue_id, Entry{message.group, State::kProposed, slow_at});
}

void OpenOutcomes::TimedOut(const std::string& queue_id, absl::Duration give_up) {
  const auto entry = entries_.find(queue_id);
  if (entry != entries_.end()) entry->second = {entry->second.group, State::kToAbandon, give_up};
}

void OpenOutcomes::AbandonAgain(const std::string& queue_id) {
  const auto entry = entries_.find(queue_id);
  if (entry != entries_.end()) entry->second.state = State::kToAbandon;
}

OpenOutcomes::Due OpenOutcomes::Take(absl::Duration now) {
  Due due;
  for (auto& [queue_id, entry] : entries_) {
    if (entry.state == State::kProposed) {
      due.slow = due.slow || entry.due <= now;
    } else if (entry.due <= now) {
      due.given_up.push_back(queue_id);
    } else if (entry.state == State::kToAbandon) {
      entry.state = State::kAbandoning;
      due.abandon.push_back({entry.group, queue_id});
    }
  }
  for (const std::string& queue_id : due.given_up) entries_.erase(queue_id);
  return due;
}

}  // namespace holdfast::node
