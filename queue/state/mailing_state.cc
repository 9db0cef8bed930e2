// The transitions of a mailing's state, and what follows from it for scheduling.
#include <algorithm>

#include "queue/state/apply_step.h"
#include "queue/state/mailing_entry.h"
#include "queue/state/mailing_gate.h"

namespace holdfast::queue {
namespace {

using command::ChangeMailing;
using command::MailingState;

// node/bulk/mailing names a mailing's owner "user:NAME".
bool IsOperatorActor(std::string_view actor) {
  return !actor.empty() && actor != kQueueActor && !actor.starts_with("user:");
}

// These return false if the state is as requested already.
absl::StatusOr<bool> StartMailing(const ChangeMailing& change, int64_t now_us,
                                  MailingState& state) {
  if (state.batches() > 0) {
    if (state.batches() == change.batches()) return false;
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the mailing was already started with {} batches", state.batches());
  }
  if (state.phase() != MailingState::DRAFT) {
    return absl::FailedPreconditionError("only a draft can be started");
  }
  if (change.batches() == 0 || change.batches() > kBatchesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "a mailing has 1 to {} batches",
                      kBatchesMax);
  }
  state.set_start_us(std::max(change.start_us(), now_us));
  if (change.not_after_us() != 0 && change.not_after_us() <= state.start_us()) {
    return absl::FailedPreconditionError("the mailing's deadline is not after its start");
  }
  state.set_phase(MailingState::RUNNING);
  state.set_batches(change.batches());
  state.set_not_after_us(change.not_after_us());
  return true;
}

absl::StatusOr<bool> PauseMailing(const ChangeMailing& change, int64_t now_us,
                                  MailingState& state) {
  if (state.phase() == MailingState::PAUSED) {
    // The owner can end its own pause and an automatic one, so an operator's must replace them.
    return IsOperatorActor(change.actor()) && !IsOperatorActor(state.actor());
  }
  if (state.phase() == MailingState::DRAFT) {
    return absl::FailedPreconditionError("a draft cannot be paused");
  }
  if (state.phase() == MailingState::CANCELLED) {
    return absl::FailedPreconditionError("a cancelled mailing cannot be paused");
  }
  if (state.finished_us() != 0) return absl::FailedPreconditionError("the mailing has finished");
  if (state.pauses_size() == kMailingPausesMax) {
    // The time between the two oldest counts as paused, so that no mail expires early.
    state.mutable_pauses(1)->set_from_us(state.pauses(0).from_us());
    state.mutable_pauses()->DeleteSubrange(0, 1);
  }
  state.add_pauses()->set_from_us(now_us);
  state.set_phase(MailingState::PAUSED);
  if (change.has_judged()) *state.mutable_judged() = change.judged();
  return true;
}

void EndMailingPause(int64_t now_us, MailingState& state) {
  if (state.phase() != MailingState::PAUSED) return;
  state.set_phase(MailingState::RUNNING);
  if (state.pauses().empty()) return;
  MailingState::Pause& pause = *state.mutable_pauses()->rbegin();
  pause.set_until_us(std::max(now_us, pause.from_us()));
}

absl::StatusOr<bool> ResumeMailing(const ChangeMailing& change, int64_t now_us,
                                   MailingState& state) {
  if (state.phase() == MailingState::RUNNING) return false;
  if (state.phase() == MailingState::DRAFT) {
    return absl::FailedPreconditionError("a draft cannot be resumed; start it");
  }
  if (state.phase() == MailingState::CANCELLED) {
    return absl::FailedPreconditionError("a cancelled mailing cannot be resumed");
  }
  if (change.has_judged()) *state.mutable_judged() = change.judged();
  EndMailingPause(now_us, state);
  return true;
}

absl::StatusOr<bool> CancelMailing(int64_t now_us, MailingState& state) {
  if (state.phase() == MailingState::CANCELLED) return false;
  if (state.finished_us() != 0) return absl::FailedPreconditionError("the mailing has finished");
  EndMailingPause(now_us, state);
  state.set_phase(MailingState::CANCELLED);
  return true;
}

absl::StatusOr<bool> FinishMailing(bool is_campaign, int64_t now_us, MailingState& state) {
  if (state.finished_us() != 0) return false;
  if (is_campaign || state.phase() == MailingState::DRAFT) {
    return absl::FailedPreconditionError("a campaign or draft does not finish");
  }
  EndMailingPause(now_us, state);
  state.set_finished_us(now_us);
  return true;
}

}  // namespace

absl::StatusOr<MailingState> ChangedState(MailingState state, bool is_campaign,
                                          const ChangeMailing& change, int64_t now_us) {
  if (change.has_expected_version() && change.expected_version() != state.version()) {
    return absl::FailedPreconditionError("the mailing's state has changed");
  }
  absl::StatusOr<bool> changed = absl::InvalidArgumentError("the command has no verb");
  const ChangeMailing::Verb verb = change.verb();
  if (verb == ChangeMailing::START) changed = StartMailing(change, now_us, state);
  if (verb == ChangeMailing::PAUSE) changed = PauseMailing(change, now_us, state);
  if (verb == ChangeMailing::RESUME) changed = ResumeMailing(change, now_us, state);
  if (verb == ChangeMailing::CANCEL) changed = CancelMailing(now_us, state);
  if (verb == ChangeMailing::FINISH) changed = FinishMailing(is_campaign, now_us, state);
  if (!changed.ok()) return changed.status();
  if (!*changed) return state;
  state.set_version(state.version() + 1);
  if (verb == ChangeMailing::FINISH) return state;
  state.set_changed_us(now_us);
  state.set_actor(BoundedText(change.actor(), 256));
  state.set_reason(BoundedText(change.reason(), 512));
  return state;
}

command::MailingRates RatesOf(const rows::MailingStatsRow& stats) {
  command::MailingRates rates;
  rates.set_outcomes(stats.counts().delivered() + stats.counts().bounced());
  rates.set_complaints(stats.complaints());
  rates.set_unknown_users(stats.unknown_users() + stats.late_unknown_users());
  return rates;
}

bool MayExpand(const MailingState& state, absl::Time now) {
  const int64_t now_us = absl::ToUnixMicros(now);
  if (state.phase() == MailingState::RUNNING) return now_us >= state.start_us();
  return state.phase() == MailingState::PAUSED && state.not_after_us() != 0 &&
         now_us >= state.not_after_us();
}

MailingGate ReadMailingGate(const TablesReader& reader, std::string_view mailing) {
  MailingGate gate;
  const std::optional<QueueId> id = QueueId::Parse(mailing);
  if (!id) return gate;
  const absl::StatusOr<MailingState> state = ReadMailingState(reader, *id);
  if (!state.ok()) return gate;
  if (!IsCampaign(*id)) gate = ReadMailingGate(reader, state->campaign());
  if (state->not_after_us() != 0) {
    gate.closed_from = std::min(gate.closed_from, absl::FromUnixMicros(state->not_after_us()));
  }
  if (state->phase() != MailingState::RUNNING) gate.closed_from = absl::InfinitePast();
  for (const MailingState::Pause& pause : state->pauses()) {
    gate.pauses.push_back(
        {absl::FromUnixMicros(pause.from_us()),
         pause.until_us() == 0 ? absl::InfiniteFuture() : absl::FromUnixMicros(pause.until_us())});
  }
  std::sort(gate.pauses.begin(), gate.pauses.end(),
            [](const MailingPause& a, const MailingPause& b) { return a.until < b.until; });
  return gate;
}

}  // namespace holdfast::queue
