#include "node/outbound/feedback/report_feedback.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/outbound/bounce/bounce_class.h"
#include "node/outbound/suppression/token_keys.h"
#include "smtp/protocol/address.h"
#include "smtp/reports/failure.h"
#include "smtp/reports/text_bounce.h"

namespace holdfast::node {
namespace {

using command::Feedback;

constexpr size_t kExcerptSubjectBytesMax = 120;
constexpr size_t kExcerptTextBytesMax = 400;

// Takes the letters and digits at the front of `text`. Folding may have added spaces.
void AddCandidate(std::string_view text, TokenPurpose purpose, std::vector<TokenCandidate>& to) {
  if (text.starts_with('<')) text.remove_prefix(1);
  std::string token;
  for (const char c : text) {
    if (c == ' ') continue;
    if (!absl::ascii_isalnum(c)) break;
    token.push_back(c);
  }
  if (token.size() < kReturnPathTokenSize || to.size() == kTokenCandidatesMax) return;
  to.push_back({std::move(token), purpose});
}

// After forwarding, a DSN may name only other addresses. Then its first failure counts.
const smtp::ReportedRecipient& ReportedFor(const Token& token, const smtp::Report& report) {
  for (const smtp::ReportedRecipient& one : report.recipients) {
    if (token.IsFor(one.final_recipient) || token.IsFor(one.original_recipient)) return one;
  }
  const auto failed = std::find_if(report.recipients.begin(), report.recipients.end(),
                                   [](const auto& one) { return one.action == "failed"; });
  return failed == report.recipients.end() ? report.recipients.front() : *failed;
}

// The DSN is about an address to which the recipient's mail was passed on (RFC 3464 2.3.1 and
// 2.3.2). So the recipient exists, and other targets of its alias may have got the message.
bool IsAboutAliasTarget(const Token& token, const smtp::ReportedRecipient& recipient) {
  std::string original = recipient.original_recipient;
  std::string target = recipient.final_recipient;
  if (original.empty() || target.empty() || token.IsFor(target)) return false;
  // Postfix quotes an unusual local part in only one of the two fields.
  std::erase(original, '"');
  std::erase(target, '"');
  return !smtp::EqualsIgnoreCase(original, target);
}

void ReadDsn(const Token& token, const smtp::Report& report, smtp::ReplyRules rules,
             Feedback& feedback) {
  const smtp::ReportedRecipient& recipient = ReportedFor(token, report);
  for (const std::string& address : {recipient.final_recipient, recipient.original_recipient}) {
    if (token.IsFor(address)) feedback.set_address(address);
  }
  const smtp::ReportedFailure failure = smtp::ClassifyFailure(report, recipient, rules);
  if (failure.kind == smtp::ReportedFailure::Kind::kNone) {
    feedback.set_text(format("DSN with the action `{}`", recipient.action));
    return;
  }
  feedback.set_code(static_cast<uint32_t>(failure.code));
  if (failure.enhanced.class_digit != 0) feedback.set_enhanced(failure.enhanced.ToString());
  feedback.set_text(failure.text);
  feedback.set_remote(recipient.remote_mta);
  if (failure.kind == smtp::ReportedFailure::Kind::kDelayed) {
    feedback.set_kind(Feedback::DELAY);
    return;
  }
  feedback.set_kind(Feedback::BOUNCE);
  feedback.set_bounce_class(std::string(BounceClass(failure.meaning)));
  feedback.set_suppress(failure.meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient));
  feedback.set_doubtful(failure.meaning.doubtful);
  const bool counts_against_recipient =
      feedback.suppress() || feedback.doubtful() || feedback.bounce_class() == "full";
  if (counts_against_recipient && IsAboutAliasTarget(token, recipient)) {
    feedback.set_bounce_class("other");
    feedback.set_suppress(false);
    feedback.set_doubtful(false);
  }
}

std::string DescriptionOf(const ReceivedReport& received) {
  const smtp::Report& report = received.report;
  switch (report.kind) {
    case smtp::ReportKind::kFeedback:
      return format("feedback report of type `{}` from <{}>", report.feedback_type,
                    received.sender);
    case smtp::ReportKind::kDeliveryStatus:
      return format("DSN from <{}> to the feedback address", received.sender);
    case smtp::ReportKind::kUnknown:
      break;
  }
  return format("mail from <{}> that is neither a DSN nor a feedback report", received.sender);
}

void AddExcerpt(const smtp::Report& report, Feedback& feedback) {
  if (report.kind != smtp::ReportKind::kUnknown) return;
  const std::string_view text = smtp::WithoutReturnedMessage(report.explanation);
  feedback.mutable_text()->append(format("{}{}; text: {}", kExcerptStart,
                                         smtp::ReportLine(report.subject, kExcerptSubjectBytesMax),
                                         smtp::ReportLine(text, kExcerptTextBytesMax)));
}

}  // namespace

std::vector<TokenCandidate> TokensIn(const smtp::Report& report) {
  std::vector<TokenCandidate> tokens;
  const std::string& header = report.original_header;
  for (const std::string& value : smtp::FieldValues(header, "CFBL-Feedback-ID")) {
    AddCandidate(value, TokenPurpose::kFeedback, tokens);
  }
  AddCandidate(report.original_mail_from, TokenPurpose::kReturnPath, tokens);
  for (const std::string& value : smtp::FieldValues(header, "List-Unsubscribe")) {
    const size_t path = value.rfind(kUnsubscribePath);
    if (path == std::string::npos) continue;
    AddCandidate(std::string_view(value).substr(path + kUnsubscribePath.size()),
                 TokenPurpose::kUnsubscribe, tokens);
  }
  for (const std::string& value : smtp::FieldValues(header, "Return-Path")) {
    AddCandidate(value, TokenPurpose::kReturnPath, tokens);
  }
  return tokens;
}

Feedback FeedbackOf(const ReceivedReport& received, smtp::ReplyRules rules) {
  Feedback feedback;
  feedback.set_text(DescriptionOf(received));
  if (!received.token) {
    feedback.set_queue_id(received.queue_id);
    feedback.mutable_text()->append(", without a valid token");
    AddExcerpt(received.report, feedback);
    return feedback;
  }
  const Token& token = received.token->token;
  feedback.set_queue_id(token.queue_id.ToString());
  feedback.set_address_hash(token.address_hash);
  feedback.set_address(token.address);
  feedback.set_user(received.token->origin.owner);
  feedback.set_stream(received.token->origin.stream);
  feedback.set_mailing(received.token->origin.mailing);
  if (smtp::IsComplaint(received.report)) {
    feedback.set_kind(Feedback::COMPLAINT);
    feedback.set_suppress(true);
  } else if (received.at_return_path && !received.report.recipients.empty()) {
    ReadDsn(token, received.report, rules, feedback);
  } else {
    AddExcerpt(received.report, feedback);
  }
  return feedback;
}

}  // namespace holdfast::node
