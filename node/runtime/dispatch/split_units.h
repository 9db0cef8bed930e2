// node/runtime/dispatch/split_units.h
// Under a message_rate an attempt has one transaction, so a unit may need a round of attempts to
// offer each recipient once. SplitUnits remembers who was deferred in the current round: they wait
// for their retry time, and do not take the place of the others. Only the last attempt of a round
// uses a retry step. Forgetting a round is harmless: it starts again.
// Threads: owned by the apply context; pure. Limits: kUnitsMax.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "node/outbound/delivery/attempt.h"
#include "proto/command.pb.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

class SplitUnits {
 public:
  // Removes the recipients that have had their turn, or ends the round if all have.
  void SkipDeferred(const queue::UnitKey& key, std::vector<AttemptRecipient>* recipients) {
    const auto round = rounds_.find(key);
    if (round == rounds_.end()) return;
    const auto was_deferred = [&round](const AttemptRecipient& one) {
      return round->second.deferred.contains(one.index);
    };
    if (std::ranges::all_of(*recipients, was_deferred)) {
      rounds_.erase(round);
    } else {
      std::erase_if(*recipients, was_deferred);
    }
  }

  // Sets the outcome's next due time. `due_us` is the unit's current one.
  void Schedule(const queue::UnitKey& key, const AttemptReport& report, int64_t due_us,
                command::AttemptOutcome* outcome) {
    if (report.not_sent || (report.postponed.empty() && !rounds_.contains(key))) return;
    if (rounds_.size() >= kUnitsMax && !rounds_.contains(key)) rounds_.erase(rounds_.begin());
    Round& round = rounds_[key];
    for (const command::RecipientOutcome& one : outcome->recipients()) {
      if (one.result() == command::RESULT_DEFERRED) round.deferred.insert(one.recipient());
    }
    round.retry_us = std::max(round.retry_us, outcome->next_due_us());
    if (report.postponed.empty()) {
      outcome->set_next_due_us(round.retry_us);
    } else if (report.wait == absl::ZeroDuration() || outcome->next_due_us() == 0) {
      // The unit keeps its place in the queue, unless an outcome rule has set a wait.
      outcome->set_next_due_us(std::min(due_us, outcome->ended_us()));
    }
    if (report.postponed.empty() || round.deferred.empty()) rounds_.erase(key);
  }

 private:
  static constexpr size_t kUnitsMax = 10'000;
  struct Round {
    std::set<uint32_t> deferred;
    int64_t retry_us = 0;
  };
  std::map<queue::UnitKey, Round> rounds_;
};

}  // namespace holdfast::node
