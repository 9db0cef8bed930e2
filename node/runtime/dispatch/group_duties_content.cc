// The part of GroupDuties that deals with units whose content cannot be read.
#include <utility>

#include "node/outbound/bounce/expiry.h"
#include "node/runtime/dispatch/group_duties.h"

namespace holdfast::node {

UnreadableUnits::Parts GroupDuties::UnreadableParts() {
  return {parts_.apply,
          parts_.clock,
          [this](const raft::BodyRef& ref, std::function<bool()> wanted,
                 std::function<void(const absl::Status&)> done) {
            parts_.host.MendBody(ref, std::move(wanted), std::move(done));
          },
          [this](const queue::UnitKey& key) { return StateOf(key); },
          [this](const queue::UnitKey& key, const std::string& reason) {
            holds_.Propose(key.queue_id, "store", "its content is lost: " + reason);
          },
          [this](const queue::UnitKey& key, uint64_t attempt) { PutOffUnreadable(key, attempt); },
          [this](const queue::UnitKey& key, uint64_t attempt) {
            EndGrant(key, attempt, queue::AttemptEnded::Kind::kGone, "");
          }};
}

UnreadableUnits::State GroupDuties::StateOf(const queue::UnitKey& key) const {
  const UnitViews::View view = Show(key);
  if (view == nullptr || key.unit >= view->units.size() || view->units[key.unit].ended) {
    return UnreadableUnits::State::kGone;
  }
  return view->units[key.unit].row.held() ? UnreadableUnits::State::kHeld
                                          : UnreadableUnits::State::kWaits;
}

void GroupDuties::PutOffUnreadable(const queue::UnitKey& key, uint64_t attempt_id) {
  const auto end = [this, key, attempt_id] {
    EndGrant(key, attempt_id, queue::AttemptEnded::Kind::kGone, "");
  };
  const UnitViews::View view =
      views_.ShowAll(GroupReader(*rows_), key.queue_id, parts_.clock.Now());
  if (view == nullptr || StateOf(key) != UnreadableUnits::State::kWaits) return end();
  AttemptReport report;
  report.started = parts_.clock.Now();
  report.ended = report.started;
  // Past its expiry the failure would be final: a bounce for what is not the message's fault.
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (report.ended >=
      ExpiryOf(*view, view->units[key.unit].row.destination(), *policy, parts_.next_hops)) {
    holds_.Propose(key.queue_id, "store",
                   "its content can't be read here, and the nodes that may have it don't answer");
    return end();
  }
  std::vector<AttemptRecipient> recipients;
  for (const queue::rows::RecipientRow& row : view->units[key.unit].row.recipients()) {
    if (row.end() != queue::rows::RecipientRow::OPEN) continue;
    recipients.push_back({row.recipient(), {}});
    smtp::RecipientOutcome& outcome = report.outcomes.emplace_back();
    outcome.outcome = smtp::OutcomeClass::kTemporary;
    outcome.phase = smtp::Phase::kContent;
    outcome.answer.enhanced = {4, 3, 0};
    outcome.answer.lines = {"The stored message cannot be read at the moment"};
  }
  if (recipients.empty()) return end();
  // Without a number: that of the attempt is used up if it had made its intent early.
  recorder_->Outcome(
      outcomes_.Make(*view, key.unit, KeyOf(0), recipients, report, *policy, random_.Next()), end);
}

}  // namespace holdfast::node
