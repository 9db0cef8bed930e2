#include "node/runtime/dispatch/noted_attempts.h"

#include <algorithm>
#include <vector>

#include "base/log.h"
#include "base/text.h"
#include "node/runtime/dispatch/dot_notes.h"
#include "node/runtime/dispatch/keep_stamp.h"
#include "queue/queue_view.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kNotedReadTimeout = absl::Seconds(1);

bool WasClosedInDoubt(const queue::rows::UnitRow& unit, const queue::AttemptKey& attempt) {
  return std::any_of(unit.closed().begin(), unit.closed().end(), [&attempt](const auto& one) {
    return one.in_doubt() &&
           queue::AttemptKey{one.attempt_id(), one.node_id(), one.boot_id()} == attempt;
  });
}

smtp::RecipientOutcome NotedOutcomeOf(const DotNote& note, uint32_t recipient, bool in_doubt) {
  smtp::RecipientOutcome outcome;
  outcome.phase = smtp::Phase::kFinalDot;
  if (recipient < DotNote::kRecipientsMax && note.delivered[recipient]) {
    outcome.outcome = smtp::OutcomeClass::kDelivered;
    outcome.answer = {note.code, note.enhanced, {note.text}, /*from_remote=*/true};
  } else if (in_doubt) {
    outcome.outcome = smtp::OutcomeClass::kInDoubt;
    outcome.answer.lines = {"The node stopped before it had a reply to the final dot"};
  }
  return outcome;
}

}  // namespace

void NotedAttempts::Tick(const queue::TablesReader& rows) {
  if (notes_ == nullptr) return;
  if (notes_->HasInherited(group_)) {
    // Every intent of the previous process that will ever be committed is below the read index.
    if (!read_index_) return AskForReadIndex();
    if (parts_.groups.Applied(group_) < *read_index_) return;
    // The notes are removed first, so a message that crashes the process here does so only once.
    for (const DotNote& note : notes_->TakeInherited(group_)) Settle(note, rows);
  }
  notes_ = nullptr;
}

void NotedAttempts::AskForReadIndex() {
  if (std::exchange(asking_, true)) return;
  const auto answered = [this, &apply = parts_.apply](const FreshRows::PointOrWhy& index) {
    apply.Post([this, index] {
      asking_ = false;
      if (index.ok()) read_index_ = *index;
    });
  };
  FreshRowsOf(parts_).Ask(group_, kNotedReadTimeout, answered);
}

void NotedAttempts::Settle(const DotNote& note, const queue::TablesReader& rows) {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(note.queue_id);
  if (!id) return;
  const auto view = queue::ShowMessage(rows, *id, parts_.clock.Now());
  if (!view.ok() || note.unit >= view->units.size() || view->units[note.unit].ended) return;
  const queue::rows::UnitRow& unit = view->units[note.unit].row;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const bool is_open = queue::IntentOf(unit) == note.attempt;
  if (!is_open && (note.delivered.none() || !WasClosedInDoubt(unit, note.attempt))) return;
  const bool in_doubt = is_open && note.uncertain;
  if (in_doubt) {
    if (note.delivered.none() || policy->settings().in_doubt_policy != InDoubtPolicy::kRetry)
      return;
    Log(LogLevel::kWarn, "outcome_unknown", {{"group", group_.value()}, {"queue_id", id->text()}});
  }
  Log(LogLevel::kInfo, "attempt_recovered",
      {{"group", group_.value()},
       {"queue_id", id->text()},
       {"destination", unit.destination()},
       {"reason", format("recipients delivered: {}", note.delivered.count())}});
  MadeOutcome made = MakeOutcome(note, *view, in_doubt);
  StampKeepPeriods(view->row.envelope(), *policy, &made.outcome);
  parts_.recorder.Outcome(std::move(made), [] {});
}

// A refusal counts as not sent. The next attempt gets it again, with the context to classify it.
MadeOutcome NotedAttempts::MakeOutcome(const DotNote& note, const queue::MessageView& view,
                                       bool in_doubt) const {
  std::vector<AttemptRecipient> recipients;
  AttemptReport report;
  for (const queue::rows::RecipientRow& row : view.units[note.unit].row.recipients()) {
    if (row.end() != queue::rows::RecipientRow::OPEN) continue;
    recipients.emplace_back().index = row.recipient();
    report.outcomes.push_back(NotedOutcomeOf(note, row.recipient(), in_doubt));
  }
  if (note.delivered.none()) {
    return parts_.outcomes.MakeUntried(view, note.unit, note.attempt, recipients,
                                       parts_.clock.Now());
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  report.started = report.ended = absl::FromUnixMicros(note.answered_us);
  report.host = {note.remote, note.tls, ""};
  report.dsn_passed_on = note.dsn_passed_on;
  report.not_sent = true;
  report.postpones_expiry = true;
  if (in_doubt) report.wait = std::max(policy->settings().in_doubt_wait, absl::Seconds(1));
  return parts_.outcomes.Make(view, note.unit, note.attempt, recipients, report, *policy, 0);
}

}  // namespace holdfast::node
