#include "smtp/reports/failure.h"

#include <algorithm>

#include "base/ascii.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/phrases.h"
#include "smtp/reports/text_bounce.h"

namespace holdfast::smtp {
namespace {

// No DSN field has the command that was refused, but mail systems name it in their text.
ReplyStage ReportedStage(const Report& report, std::string_view diagnostic) {
  const std::string text =
      ToLowerAscii(ReportLine(WithoutReturnedMessage(report.explanation), kReportPartBytesMax));
  const auto says = [&text](std::string_view words) { return !FindPhrase(text, words).empty(); };
  if (says("{in reply to,after,after pipelined,>>>,like our,smtp command} mail from|sender was "
           "rejected")) {
    return ReplyStage::kMail;
  }
  if (says("after initial connection|refused to talk to me|greeting failed|my name was rejected")) {
    return ReplyStage::kConnect;
  }
  // "550 : User unknown" is "550 <address>: User unknown" without a current recipient.
  if (!FindPhrase(diagnostic, "550{:,} : ").empty()) return ReplyStage::kContent;
  // With pipelining, Sendmail's transcript has the replies to RCPT after ">>> DATA".
  if (says("{in reply to,after} end of data|>>> data|after i sent the message|our final data|smtp "
           "command data") &&
      !says("no valid recipients|<<< 503")) {
    return ReplyStage::kContent;
  }
  return ReplyStage::kUnknown;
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
      const bool is_quoted = at > 0 && (joined[at - 1] == ':' || joined[at - 1] == '>');
      if (!is_quoted) joined.erase(at + 1, prefix.size() - 1);
      ++at;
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
  return ReportLine(rest);
}

}  // namespace

ReportedFailure ClassifyFailure(const Report& report, const ReportedRecipient& recipient,
                                ReplyRules rules) {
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
  // Many servers write 5.0.0 into Status whatever the reply said.
  failure.enhanced =
      ParseEnhancedCode(text.substr(text.starts_with('#') ? 1 : 0)).value_or(recipient.status);
  if (failure.enhanced.subject == 0 && recipient.status.subject != 0) {
    failure.enhanced = recipient.status;
  }
  failure.text = JoinedLines(text, failure.code);
  if (recipient.diagnostic.empty()) {
    failure.text = recipient.status_comment.empty()
                       ? ReasonInExplanation(report, recipient.final_recipient)
                       : recipient.status_comment;
  }
  const ReplyStage stage = ReportedStage(report, recipient.diagnostic);
  failure.meaning = ClassifyReply(
      {failure.code, failure.enhanced, failure.text, stage, recipient.remote_mta}, rules);
  if (failure.meaning.cause != ReplyCause::kNoSuchRecipient) return failure;
  const bool permanent =
      failure.kind == ReportedFailure::Kind::kFailed && recipient.status.class_digit != 4;
  // Some systems quote "User unknown", and explain that the mailbox is only disabled.
  const bool may_exist =
      failure.enhanced.subject != 1 && !failure.meaning.rule &&
      !FindPhrase(ToLowerAscii(report.explanation), "{account,mailbox} is disabled").empty();
  if (!permanent || may_exist) failure.meaning.certain = failure.meaning.doubtful = false;
  return failure;
}

}  // namespace holdfast::smtp
