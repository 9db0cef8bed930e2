#include "node/runtime/dispatch/in_doubt.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "node/runtime/dispatch/keep_stamp.h"
#include "queue/state/dead_letters.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// How often nodes are asked about the attempts behind open intents, and how long their answer
// counts.
constexpr absl::Duration kQuestionInterval = absl::Seconds(2);
constexpr absl::Duration kQuestionTimeout = absl::Seconds(2);
constexpr absl::Duration kClaimLifetime = absl::Seconds(10);

}  // namespace

InDoubt::InDoubt(GroupId group, const AttemptMaker& self, const Parts& parts,
                 absl::Duration election_min, NodeMutation mutation)
    : group_(group),
      self_(self),
      parts_(parts),
      election_min_(election_min),
      mutation_(mutation),
      claims_(NodeId{self.node_id}, kClaimLifetime) {}

void InDoubt::OnLeaderChange() {
  ++leadership_;
  leading_since_ = parts_.clock.SinceBoot();
  claims_.Clear();
  next_question_ = absl::ZeroDuration();
  settling_.clear();
}

void InDoubt::Sweep(const queue::TablesReader& rows) {
  if (parts_.recorder.stuck()) return;
  const absl::StatusOr<queue::InDoubtPage> page = queue::ListInDoubt(rows, kUnitsPerSweep);
  HOLDFAST_CHECK(page.ok()) << "queue rows: " << page.status();
  const absl::Duration now = parts_.clock.SinceBoot();
  AskMakers(page->units, now);
  for (const queue::InDoubtUnit& unit : page->units) {
    if (Waits(unit, now)) continue;
    const absl::StatusOr<queue::MessageView> view =
        queue::ShowMessage(rows, unit.key.queue_id, parts_.clock.Now());
    if (view.ok()) Settle(unit, *view);
  }
}

void InDoubt::AskMakers(const std::vector<queue::InDoubtUnit>& units, absl::Duration now) {
  claims_.Keep(units);
  if (now < next_question_) return;
  next_question_ = now + kQuestionInterval;
  for (auto& [maker, attempts] : claims_.Questions(units)) {
    peer_call::Request question;
    peer_call::UnderWay& asked = *question.mutable_under_way();
    asked.set_group(group_.value());
    asked.set_boot_id(maker.boot_id);
    asked.mutable_attempt_ids()->Add(attempts.begin(), attempts.end());
    parts_.peers.Call(
        NodeId{maker.node_id}, std::move(question), kQuestionTimeout,
        [this, &apply = parts_.apply, maker = maker, attempts = std::move(attempts),
         leadership = leadership_](const absl::StatusOr<peer_call::Answer>& answer) {
          // The node is unreachable, so its intents stay unclaimed.
          std::vector<uint64_t> under_way;
          if (answer.ok()) {
            const auto& ids = answer->under_way().attempt_ids();
            under_way.assign(ids.begin(), ids.end());
          }
          apply.Post([this, maker, attempts, leadership, under_way = std::move(under_way)] {
            if (leadership != leadership_) return;
            claims_.OnAnswer(maker, attempts, under_way, parts_.clock.SinceBoot());
          });
        });
  }
}

bool InDoubt::Waits(const queue::InDoubtUnit& unit, absl::Duration now) const {
  const bool ours = unit.attempt.boot_id == self_.boot_id && unit.attempt.node_id == self_.node_id;
  if (ours && parts_.under_way.Contains(unit.attempt.attempt_id)) return true;
  if (settling_.contains(unit.attempt)) return true;
  if (mutation_ == NodeMutation::kSettleAtOnce) return false;
  const bool lease_may_hold = now < leading_since_ + election_min_;
  if (lease_may_hold && mutation_ != NodeMutation::kSettleWithinLease) return true;
  // Intents of this term are younger than the leadership; only their timestamps give their age.
  const absl::Duration age = parts_.clock.Now() - unit.since;
  const absl::Duration known_since = std::max(leading_since_, now - age);
  return claims_.WaitFrom(unit.attempt, known_since, now) +
             parts_.policy.Current()->settings().in_doubt_wait >
         now;
}

void InDoubt::Settle(const queue::InDoubtUnit& unit, const queue::MessageView& view) {
  // The following steps read the message to build DSNs.
  if (parts_.notes.Of(unit.key) == Suspicion::kQuarantine) {
    parts_.holds.Quarantine(unit.key, view);
    return;
  }
  Log(LogLevel::kWarn, "in_doubt",
      {{"group", group_.value()},
       {"queue_id", unit.key.queue_id.text()},
       {"destination", unit.destination},
       {"attempt_node", unit.attempt.node_id}});
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  // Hold first, and record the outcome once a later sweep finds the message held. In the other
  // order, a lost hold would let the unit be sent again.
  if (policy->settings().in_doubt_policy == InDoubtPolicy::kHold &&
      !view.units[unit.key.unit].row.held()) {
    parts_.holds.Propose(unit.key.queue_id, "policy", "the outcome of an attempt is not known");
    return;
  }
  settling_.insert(unit.attempt);
  // End the crash note now that the message has been read: a later crash has another cause. Nothing
  // was sent, so the message is not cleared of suspicion either.
  const bool has_note = parts_.under_way.Has(unit.key);
  if (!has_note) parts_.notes.Begin(unit.key);
  MadeOutcome made = parts_.outcomes.MakeUnknown(view, unit, *policy, parts_.clock.Now());
  StampDeadLetters(view.row.envelope(), AttemptReport(), *policy, nullptr, &made.outcome);
  parts_.recorder.Outcome(std::move(made),
                          [this, attempt = unit.attempt] { settling_.erase(attempt); });
  if (!has_note) parts_.notes.Interrupt(unit.key);
}

}  // namespace holdfast::node
