#include "node/outbound/delivery/attempt_finding.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "node/outbound/delivery/failure_classes.h"
#include "smtp/protocol/reply_summary.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kOwnReplyMark = "; the last reply to this message was: ";

// Empty if the recipient has had none.
std::string OwnReplyOf(const queue::rows::RecipientRow& row) {
  if (row.code() != 0) return format("{} {}", row.code(), row.text());
  const size_t mark = row.text().find(kOwnReplyMark);
  return mark == std::string::npos ? "" : row.text().substr(mark + kOwnReplyMark.size());
}

}  // namespace

std::string SharedFailureText(const smtp::Answer& answer) {
  const std::string text = answer.ToString();
  return answer.from_remote ? text : text.substr(text.find(' ') + 1);
}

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
  if (telling != report.outcomes.end()) found.text = SharedFailureText(telling->answer);
  return found;
}

AttemptReport ReportWithoutAttempt(size_t recipients, const std::string& why, absl::Time now,
                                   smtp::ReplyRules rules) {
  const std::string text = smtp::PublicReason(why, rules);
  AttemptReport report;
  report.started = now;
  report.ended = now;
  report.destination_failed = true;
  for (size_t i = 0; i < recipients; ++i) {
    smtp::RecipientOutcome& outcome = report.outcomes.emplace_back();
    outcome.outcome = smtp::OutcomeClass::kTemporary;
    outcome.phase = smtp::Phase::kConnect;
    outcome.answer.enhanced = {4, 4, 1};
    outcome.answer.lines = {text};
  }
  return report;
}

void AddOwnReplies(const std::vector<AttemptRecipient>& recipients,
                   const queue::rows::UnitRow& unit, AttemptReport* report) {
  std::map<uint32_t, std::string> replies;
  for (const queue::rows::RecipientRow& row : unit.recipients())
    replies[row.recipient()] = OwnReplyOf(row);
  for (size_t i = 0; i < recipients.size(); ++i) {
    std::string& text = report->outcomes[i].answer.lines.front();
    const std::string& reply = replies[recipients[i].index];
    if (!reply.empty() && smtp::HasReplySummary(text)) text.append(kOwnReplyMark).append(reply);
  }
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
