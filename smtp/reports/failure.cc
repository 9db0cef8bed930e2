#include "smtp/reports/failure.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/ascii.h"
#include "base/characters.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// How Postfix, Exim and Sendmail say that the reply was to MAIL. No DSN field has the command.
constexpr std::array kRepliesToMail = std::to_array<std::string_view>(
    {"in reply to mail from", "after mail from:", "after pipelined mail from:", ">>> mail from:"});

constexpr std::array kRepliesToContent =
    std::to_array<std::string_view>({"in reply to end of data", "after end of data:", ">>> data"});

// With pipelining, Sendmail's transcript has the replies to RCPT after ">>> DATA". These replies to
// DATA show that no content was sent.
constexpr std::array kDataRefusals =
    std::to_array<std::string_view>({"no valid recipients", "<<< 503"});

// Stricter than kDisabledWords, because an explanation may list possible causes.
constexpr std::array kDisabledStatements =
    std::to_array<std::string_view>({"account is disabled", "mailbox is disabled"});

constexpr std::array kDisabledWords =
    std::to_array<std::string_view>({"disabled", "inactive", "suspended"});

std::string OneLine(std::string_view text) {
  std::string line;
  for (const char c : text) {
    if (!IsBlankOrLineEnd(c)) {
      line.push_back(c);
    } else if (!line.empty() && !line.ends_with(' ')) {
      line.push_back(' ');
    }
  }
  return line;
}

bool Mentions(std::string_view lines, std::span<const std::string_view> phrases) {
  const std::string text = ToLowerAscii(OneLine(lines));
  return std::any_of(phrases.begin(), phrases.end(),
                     [&text](std::string_view words) { return ContainsPattern(text, words); });
}

// "550 : User unknown" is "550 <address>: User unknown" without a current recipient, so it is not a
// reply to RCPT. The reporting server may quote it after its own words.
bool LacksRecipient(std::string_view diagnostic) {
  return diagnostic.find("550 : ") != std::string_view::npos;
}

// A disabled mailbox may be enabled again. Some mobile carriers answer "unknown user" after the
// content when an existing user blocks the sender, but not with a status about the address (X.1).
bool MailboxMayExist(const Report& report, const ReportedFailure& failure) {
  if (failure.enhanced.subject == 1) return false;
  const std::string& explanation = report.explanation;
  return Mentions(failure.text, kDisabledWords) || Mentions(explanation, kDisabledStatements) ||
         (Mentions(explanation, kRepliesToContent) && !Mentions(explanation, kDataRefusals));
}

// Removes "550 " or "550-" from the front, and returns the code; 0 if there is none.
int TakeReplyCode(std::string_view& text) {
  const bool has_code = text.size() >= 3 && (text[0] == '4' || text[0] == '5') &&
                        absl::ascii_isdigit(text[1]) && absl::ascii_isdigit(text[2]) &&
                        (text.size() == 3 || text[3] == ' ' || text[3] == '-');
  if (!has_code) return 0;
  const int code = (text[0] - '0') * 100 + (text[1] - '0') * 10 + (text[2] - '0');
  text.remove_prefix(std::min<size_t>(4, text.size()));
  return code;
}

// Removes the codes that begin the further lines of a reply, so that phrases match across lines.
std::string JoinedLines(std::string_view text, int code) {
  std::string joined(text);
  if (code == 0) return joined;
  for (const char separator : {'-', ' '}) {
    const std::string prefix = format(" {}{}", code, separator);
    for (size_t at = 0; (at = joined.find(prefix, at)) != std::string::npos;) {
      joined.erase(at + 1, prefix.size() - 1);
    }
  }
  return joined;
}

// Without a Diagnostic-Code, as in Exim's own failures, the reason follows the address in the text.
std::string ReasonInExplanation(const Report& report, const std::string& address) {
  const size_t at = address.empty() ? std::string::npos : report.explanation.find(address);
  if (at == std::string::npos) return {};
  std::string_view rest = std::string_view(report.explanation).substr(at + address.size());
  rest = rest.substr(0, rest.find("\r\n\r\n"));
  for (const ReportedRecipient& other : report.recipients) {
    if (other.final_recipient.empty() || other.final_recipient == address) continue;
    rest = rest.substr(0, rest.find(other.final_recipient));
  }
  rest.remove_prefix(std::min(rest.find_first_not_of(">:. \t\r\n"), rest.size()));
  return Printable(Trimmed(OneLine(rest)), kReportFieldBytesMax);
}

}  // namespace

ReportedFailure ClassifyFailure(const Report& report, const ReportedRecipient& recipient) {
  ReportedFailure failure;
  if (recipient.action == "delayed") {
    failure.kind = ReportedFailure::Kind::kDelayed;
  } else if (recipient.action == "failed" || recipient.action == "expired" ||
             (recipient.action.empty() && recipient.status.class_digit == 5)) {
    failure.kind = ReportedFailure::Kind::kFailed;
  } else {
    return failure;
  }
  std::string_view text = recipient.diagnostic;
  failure.code = TakeReplyCode(text);
  if (text.starts_with('#')) text.remove_prefix(1);  // As qmail and its descendants write it.
  // Many servers write 5.0.0 into Status whatever the reply said.
  failure.enhanced = ParseEnhancedCode(text).value_or(recipient.status);
  if (failure.enhanced.subject == 0 && recipient.status.subject != 0) {
    failure.enhanced = recipient.status;
  }
  failure.text = JoinedLines(text, failure.code);
  if (recipient.diagnostic.empty()) {
    failure.text = recipient.status_comment.empty()
                       ? ReasonInExplanation(report, recipient.final_recipient)
                       : recipient.status_comment;
  }
  failure.cause = LookUpReply({failure.code, failure.enhanced, failure.text}).cause;
  // The reporting server's own lookup. In an SMTP reply, the same words may be about the sender.
  if (failure.cause == ReplyCause::kUnknown && failure.code == 0 &&
      ToLowerAscii(failure.text).starts_with("no such domain")) {
    failure.cause = ReplyCause::kNoSuchRecipient;
  }
  if (failure.cause == ReplyCause::kNoSuchRecipient &&
      Mentions(report.explanation, kRepliesToMail)) {
    failure.cause = ReplyCause::kPolicy;
  }
  const int reply_class = failure.code != 0 ? failure.code / 100 : failure.enhanced.class_digit;
  const bool permanent = failure.kind == ReportedFailure::Kind::kFailed && reply_class == 5 &&
                         recipient.status.class_digit != 4;
  failure.unknown_recipient = permanent && failure.cause == ReplyCause::kNoSuchRecipient &&
                              !LacksRecipient(recipient.diagnostic) &&
                              !MailboxMayExist(report, failure);
  return failure;
}

}  // namespace holdfast::smtp
