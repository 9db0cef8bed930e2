#include "node/outbound/delivery/attempt_finding.h"

#include <algorithm>
#include "node/outbound/delivery/failure_classes.h"

namespace holdfast::node {

queue::AttemptEnded FindingOf(const queue::UnitKey& key, uint64_t attempt_id,
                              const AttemptReport& report) {
  using Kind = queue::AttemptEnded::Kind;
  queue::AttemptEnded found{key, attempt_id, Kind::kAnswered, "", report.begun};
  if (report.not_sent) {
    found.kind = Kind::kNotSent;
    return found;
  }
  auto telling = std::find_if(report.outcomes.begin(), report.outcomes.end(), [](const auto& one) {
    return one.outcome == smtp::OutcomeClass::kTemporary && one.about == smtp::About::kPace;
  });
  if (telling != report.outcomes.end()) {
    found.kind = Kind::kTooMany;
  } else if (report.destination_failed && !report.outcomes.empty()) {
    telling = report.outcomes.begin();
    found.kind = IsSpecificToDestination(*telling) ? Kind::kNoRoute : Kind::kUnreachable;
  }
  if (telling != report.outcomes.end()) found.text = telling->answer.ToString();
  return found;
}

AttemptReport ReportWithoutAttempt(size_t recipients, const std::string& why, absl::Time now) {
  AttemptReport report;
  report.started = now;
  report.ended = now;
  report.destination_failed = true;
  for (size_t i = 0; i < recipients; ++i) {
    smtp::RecipientOutcome& outcome = report.outcomes.emplace_back();
    outcome.outcome = smtp::OutcomeClass::kTemporary;
    outcome.phase = smtp::Phase::kConnect;
    outcome.answer.enhanced = {4, 4, 1};
    outcome.answer.lines = {why};
  }
  return report;
}

const smtp::RecipientOutcome* FindUnanswered(const AttemptReport& report) {
  using Code = smtp::EnhancedCode;
  for (const smtp::RecipientOutcome& one : report.outcomes) {
    if (one.outcome == smtp::OutcomeClass::kInDoubt) return &one;
    if (one.outcome != smtp::OutcomeClass::kTemporary || one.answer.from_remote ||
        one.phase == smtp::Phase::kRoute) {
      continue;
    }
    const Code& code = one.answer.enhanced;
    const bool is_handshake = one.phase == smtp::Phase::kStartTls && code == Code{4, 7, 5};
    if (is_handshake || code == Code{4, 4, 1} || code == Code{4, 4, 2}) return &one;
  }
  return nullptr;
}

bool MayBeFollowedAtOnce(const AttemptReport& report) {
  using Kind = queue::AttemptEnded::Kind;
  const Kind found = FindingOf({}, 0, report).kind;
  return found == Kind::kAnswered || found == Kind::kNotSent;
}

}  // namespace holdfast::node
