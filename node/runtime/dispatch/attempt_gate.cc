#include "node/runtime/dispatch/attempt_gate.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "queue/schedule/permit_types.h"

namespace holdfast::node {

bool AttemptGate::DestinationHasRoom(const Waiting& one) const {
  const std::map<std::string, uint32_t>& counts = one.bulk ? bulk_at_destination_ : at_destination_;
  const auto there = counts.find(one.destination);
  return there == counts.end() || there->second < std::max(one.destination_max, 1u);
}

bool AttemptGate::crowded() const {
  return std::any_of(waiting_.begin(), waiting_.end(),
                     [this](const Waiting& one) { return DestinationHasRoom(one); });
}

size_t AttemptGate::BulkAttemptsLeft() const {
  const uint32_t bulk_max = attempts_max_ - attempts_max_ / queue::kBulkShareDivisor;
  return std::min(attempts_max_ - running_, bulk_max - bulk_running_);
}

size_t AttemptGate::bulk_room() const { return bulk_waiting_.empty() ? BulkAttemptsLeft() : 0; }

bool AttemptGate::TryStart(Waiting& one) {
  if (running_ >= attempts_max_ || !DestinationHasRoom(one)) return false;
  const uint64_t bytes = std::min(one.memory_bytes, memory_.bytes_max());
  if (one.bulk && bulk_running_ > 0) {
    const uint64_t reserve = memory_.bytes_max() / queue::kBulkShareDivisor;
    if (BulkAttemptsLeft() == 0) return false;
    if (memory_.used_bytes() + bytes + reserve > memory_.bytes_max()) return false;
  }
  auto memory = memory_.TryReserve(bytes);
  if (!memory) return false;
  ++running_;
  ++(one.bulk ? bulk_at_destination_ : at_destination_)[one.destination];
  if (one.bulk) ++bulk_running_;
  overtaken_ = one.bulk || bulk_waiting_.empty() ? 0 : overtaken_ + 1;
  one.start(*std::move(memory));
  return true;
}

void AttemptGate::Enter(const std::string& destination, uint32_t destination_max,
                        uint64_t memory_bytes, Start start, bool bulk) {
  Waiting one{destination, destination_max, memory_bytes, std::move(start), bulk};
  if (!TryStart(one)) (bulk ? bulk_waiting_ : waiting_).push_back(std::move(one));
}

// A destination at its limit doesn't hold up the others.
void AttemptGate::StartWaiting(std::deque<Waiting>& line, size_t starts_max) {
  if (line.empty()) return;
  std::deque<Waiting> still;
  std::swap(still, line);
  for (Waiting& one : still) {
    if (starts_max > 0 && TryStart(one)) {
      --starts_max;
    } else {
      line.push_back(std::move(one));
    }
  }
}

void AttemptGate::Leave(const std::string& destination, bool bulk) {
  std::map<std::string, uint32_t>& counts = bulk ? bulk_at_destination_ : at_destination_;
  const auto there = counts.find(destination);
  HOLDFAST_CHECK(there != counts.end() && running_ > 0);
  --running_;
  if (bulk) --bulk_running_;
  if (--there->second == 0) counts.erase(there);
  if (overtaken_ + 1 >= queue::kBulkShareDivisor) StartWaiting(bulk_waiting_, 1);
  StartWaiting(waiting_, waiting_.size());
  StartWaiting(bulk_waiting_, bulk_waiting_.size());
}

}  // namespace holdfast::node
