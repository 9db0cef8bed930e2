// node/runtime/dispatch/attempt_gate.h
// AttemptGate keeps what all groups of this node share: the number of attempts in all, the number
// at one destination, and the memory for content. A group's scheduler grants within its own view;
// what doesn't fit here waits, in order, until something ends.
//
// Bulk mail leaves a tenth of the attempts and of the memory to other mail, and is counted
// separately at each destination. It waits behind other mail, but gets every tenth start.
// Threads: owned by the apply context.
// Limits:  waiting starts are bounded by the schedulers' attempts_max.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>

#include "base/byte_budget.h"

namespace holdfast::node {

class AttemptGate {
 public:
  using Start = std::function<void(ByteBudget::Reservation)>;

  AttemptGate(uint32_t attempts_max, uint64_t memory_bytes_max)
      : attempts_max_(attempts_max), memory_(memory_bytes_max) {}

  // Calls `start` now or later. `memory_bytes` above the whole budget counts as all of it.
  void Enter(const std::string& destination, uint32_t destination_max, uint64_t memory_bytes,
             Start start, bool bulk = false);
  // One attempt at `destination` ended; its reservation must have been released before.
  void Leave(const std::string& destination, bool bulk = false);

  uint32_t running() const { return running_; }
  size_t waiting() const { return waiting_.size() + bulk_waiting_.size(); }
  // How many more attempts of bulk mail could start now.
  size_t bulk_room() const;
  // There is room for attempts that only wait for a connection.
  bool roomy() const {
    return 2 * running_ < attempts_max_ && 2 * memory_.used_bytes() < memory_.bytes_max();
  }
  // Something waits that its destination would let start: only this node's own bounds hold it up.
  // Bulk mail does not count.
  bool crowded() const;

 private:
  struct Waiting {
    std::string destination;
    uint32_t destination_max = 0;
    uint64_t memory_bytes = 0;
    Start start;
    bool bulk = false;
  };
  bool DestinationHasRoom(const Waiting& one) const;
  bool TryStart(Waiting& one);
  // Starts at most `starts_max` of `line`, in order.
  void StartWaiting(std::deque<Waiting>& line, size_t starts_max);
  size_t BulkAttemptsLeft() const;

  const uint32_t attempts_max_;
  ByteBudget memory_;
  uint32_t running_ = 0;
  uint32_t bulk_running_ = 0;
  uint32_t overtaken_ = 0;  // Starts of other mail in a row while bulk mail waited.
  std::map<std::string, uint32_t> at_destination_;
  std::map<std::string, uint32_t> bulk_at_destination_;
  std::deque<Waiting> waiting_;
  std::deque<Waiting> bulk_waiting_;
};

}  // namespace holdfast::node
