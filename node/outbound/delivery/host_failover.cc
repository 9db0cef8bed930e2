#include "node/outbound/delivery/host_failover.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/delivery/failure_classes.h"

namespace holdfast::node {
namespace {

using smtp::About;
using smtp::OutcomeClass;
using smtp::Phase;

// Whether `answer` is more informative than `kept`.
bool GotFurther(const smtp::RecipientOutcome& answer, const smtp::RecipientOutcome& kept) {
  if (kept.outcome == OutcomeClass::kNotAttempted) return true;
  if (RefusesAddress(answer) && IsFailureOfHost(kept)) return true;
  if (RefusesAddress(kept) && IsFailureOfHost(answer)) return false;
  if (DeniesRelaying(kept) && answer.phase < Phase::kMail) return false;
  const bool final = answer.outcome == OutcomeClass::kPermanent;
  if (final != (kept.outcome == OutcomeClass::kPermanent)) return !final;
  // A host that only defers this mail works, so the destination needs no backoff.
  if (answer.phase == kept.phase && answer.about == About::kHost &&
      (kept.about == About::kRecipient || kept.about == About::kMessage))
    return false;
  return answer.phase >= kept.phase;
}

std::string WordOf(const smtp::RecipientOutcome& outcome) {
  return format("{} (about {})", outcome.answer.ToString(), smtp::ToString(outcome.about));
}

}  // namespace

HostFailover::HostFailover(size_t recipients, absl::Time started, const FailoverLimits& limits)
    : limits_(limits),
      started_(started),
      states_(recipients, State::kDue),
      deferred_(recipients),
      outcomes_(recipients),
      remotes_(recipients) {}

std::vector<size_t> HostFailover::PositionsIn(State state) const {
  std::vector<size_t> positions;
  for (size_t i = 0; i < states_.size(); ++i) {
    if (states_[i] == state) positions.push_back(i);
  }
  return positions;
}

void HostFailover::Keep(size_t position, const std::string& remote,
                        const smtp::RecipientOutcome& outcome) {
  outcomes_[position] = outcome;
  remotes_[position] = remote;
}

void HostFailover::KeepIfBetter(size_t position, const std::string& remote,
                                const smtp::RecipientOutcome& outcome) {
  if (outcome.outcome == OutcomeClass::kTemporary) deferred_[position] = true;
  if (states_[position] == State::kDecided || GotFurther(outcome, outcomes_[position]))
    Keep(position, remote, outcome);
}

void HostFailover::OnNoSession(const std::string& remote, const smtp::SessionFailure& failure) {
  smtp::RecipientOutcome outcome;
  outcome.outcome = failure.outcome;
  outcome.phase = failure.phase;
  outcome.answer = failure.answer;
  outcome.about = failure.about;
  outcome.elsewhere = true;
  if (failure.about == About::kPace) ++slowed_;
  last_word_ = WordOf(outcome);
  for (size_t i = 0; i < states_.size(); ++i) {
    if (states_[i] >= State::kPostponed) continue;
    states_[i] = State::kAsked;
    KeepIfBetter(i, remote, outcome);
  }
}

void HostFailover::OnTransaction(const std::string& remote, const std::vector<size_t>& positions,
                                 const smtp::TransactionResult& result) {
  bool slowed = false;
  bool refused_content = false;
  for (size_t i = 0; i < positions.size() && i < result.recipients.size(); ++i) {
    const size_t position = positions[i];
    const smtp::RecipientOutcome& outcome = result.recipients[i];
    if (outcome.outcome == OutcomeClass::kNotAttempted) {  // Still due.
      if (outcomes_[position].outcome == OutcomeClass::kNotAttempted) {
        Keep(position, remote, outcome);
      }
      continue;
    }
    if (outcome.elsewhere) last_word_ = WordOf(outcome);
    slowed |= outcome.about == About::kPace && outcome.elsewhere;
    refused_content |= outcome.phase == Phase::kFinalDot && outcome.elsewhere;
    states_[position] = outcome.elsewhere ? State::kAsked : State::kDecided;
    KeepIfBetter(position, remote, outcome);
  }
  if (slowed) ++slowed_;
  if (refused_content) ++contents_refused_;
}

void HostFailover::OnNoRoute(const smtp::RecipientOutcome& outcome) {
  for (size_t i = 0; i < states_.size(); ++i) {
    if (states_[i] >= State::kPostponed) continue;
    states_[i] = State::kAsked;
    KeepIfBetter(i, "", outcome);
  }
}

bool HostFailover::WantsNextHost(absl::Time now) const {
  if (std::find(states_.begin(), states_.end(), State::kAsked) == states_.end()) return false;
  if (slowed_ >= limits_.slowed_max || contents_refused_ >= limits_.contents_max) return false;
  return hosts_ == 0 || now - started_ < limits_.time_max;
}

void HostFailover::NextHost() {
  ++hosts_;
  std::replace(states_.begin(), states_.end(), State::kAsked, State::kDue);
}

std::vector<bool> HostFailover::OpenElsewhere(bool skipped_hosts) const {
  std::vector<bool> open(states_.size());
  for (size_t i = 0; i < states_.size(); ++i)
    open[i] = states_[i] != State::kDecided && (skipped_hosts || deferred_[i]) &&
              !DeniesRelaying(outcomes_[i]);
  return open;
}

void HostFailover::PostponeDue() {
  for (const size_t position : Due()) {
    states_[position] = State::kPostponed;
    Keep(position, "", {});
  }
}

void HostFailover::Interrupt() {
  for (size_t i = 0; i < states_.size(); ++i) {
    if (states_[i] != State::kDecided) outcomes_[i].outcome = OutcomeClass::kNotAttempted;
  }
}

const std::string& HostFailover::remote() const {
  static const std::string kNobody;
  if (remotes_.empty()) return kNobody;
  size_t best = 0;
  for (size_t i = 1; i < outcomes_.size(); ++i) {
    const bool delivered = outcomes_[i].outcome == OutcomeClass::kDelivered;
    if (remotes_[best].empty() || outcomes_[i].phase > outcomes_[best].phase ||
        (delivered && outcomes_[best].outcome != OutcomeClass::kDelivered)) {
      best = i;
    }
  }
  return remotes_.at(best);
}

bool HostFailover::untouched() const {
  return std::all_of(outcomes_.begin(), outcomes_.end(), [](const auto& outcome) {
    return outcome.outcome == OutcomeClass::kNotAttempted;
  });
}

bool HostFailover::open() const {
  return std::any_of(states_.begin(), states_.end(),
                     [](State state) { return state != State::kDecided; });
}

bool HostFailover::hosts_failed() const {
  const auto failed = std::ranges::count_if(outcomes_, [](const auto& outcome) {
    if (outcome.outcome != OutcomeClass::kTemporary) return false;
    return outcome.phase < Phase::kMail || outcome.about == About::kHost ||
           outcome.about == About::kPace;
  });
  return failed + std::ranges::count(states_, State::kPostponed) == std::ssize(outcomes_);
}

}  // namespace holdfast::node
