#include "smtp/reports/text_bounce.h"

#include <algorithm>
#include <utility>

#include "base/ascii.h"
#include "base/characters.h"
#include "smtp/mime/subject_text.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/phrases.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kBounceTextBytesMax = 8192;

constexpr std::string_view kMailSystems =
    "mailer daemon|mailerdaemon|post{ ,}master|mail delivery|system administrator|<>";
constexpr std::string_view kBounceSubjects =
    "undeliver|returned mail|failure notice|delivery ~{fail,status,error,problem,report}|"
    "non delivery|not ~delivered|mail system error|failed delivery";
constexpr std::string_view kReplySubjects =
    "{re,aw,fw,fwd,auto}:|auto{matic,mated,}{ ,}{reply,respon}|out of ~office|vacation";
constexpr std::string_view kFailureStatements =
    "undeliver|{not,unable,couldn't,wasn't,cannot,failed} ~{deliver,reach,sent$}|"
    "delivery ~fail|{permanent,fatal} {error,failure}|returned mail|failure notice";
constexpr std::string_view kDelayStatements =
    "warning ~only|only a {warning,temporary}|just a warning|not yet been delivered|"
    "will {be retried,retry,continue,keep trying}|{is,been} delayed|(delay)|delayed {mail,message}|"
    "delivery delayed|not ~to resend";
constexpr std::string_view kExpiryStatements =
    "queue too long|retry time{out,} ~{exceeded,reached}|{message,envelope} expired";
constexpr std::string_view kReturnedMessageTitles =
    "--*{copy of,original message,original mail,returned message,unsent message,header}|"
    "{original message,message header}{s,} follow|original message{ headers,}:|"
    "{below,included} is a copy";

std::string_view TakeTextLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return Trimmed(line);
}

bool Says(std::string_view text, std::string_view phrases) {
  return !FindPhrase(ToLowerAscii(ReportLine(text, kBounceTextBytesMax)), phrases).empty();
}

// The address with which the line begins; empty if there is none.
std::string_view LeadingAddress(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of("<\"*> "), line.size()));
  std::string_view word = line.substr(0, line.find_first_of("<>\":) \t"));
  while (word.ends_with('.')) word.remove_suffix(1);
  return !word.contains('@') || word.starts_with('(') ? "" : word;
}

// The text from the first reply that it quotes to the end of that paragraph; empty without one.
std::string QuotedReply(std::string_view text) {
  std::string reply;
  while (!text.empty()) {
    const std::string line = std::string(TakeTextLine(text)).append(" ");
    if (!reply.empty() && line == " ") break;
    const size_t at = !reply.empty() || RecordedReply(line).code != 0 ? 0 : FindQuotedReply(line);
    if (at != std::string_view::npos) reply.append(line, at);
  }
  return reply;
}

struct RecipientText {
  std::string_view address;
  std::string text;
};

// A line that begins with another address starts that recipient's text. With a single recipient
// the reason may also precede the address.
std::vector<RecipientText> SplitByRecipient(std::string_view text) {
  std::vector<RecipientText> parts;
  bool in_reply = false;  // A wrapped reply may have an address at the start of a line.
  for (std::string_view rest = text; !rest.empty() && parts.size() < kReportRecipientsMax;) {
    const std::string_view line = TakeTextLine(rest);
    const std::string_view address = LeadingAddress(line);
    const bool is_title = !address.empty() && (!in_reply || line.size() <= address.size() + 3);
    if (is_title && (parts.empty() || parts.back().address != address)) {
      parts.push_back({address, ""});
    }
    in_reply = !line.empty() && !is_title && (in_reply || !QuotedReply(line).empty());
    if (!parts.empty()) parts.back().text.append(line).push_back('\n');
  }
  if (parts.empty()) parts.emplace_back();
  if (parts.size() == 1 && QuotedReply(parts[0].text).empty()) {
    const std::string own = ReportLine(parts[0].text);
    if (!QuotedReply(text).empty() || ClassifyReply({.text = own}).row == nullptr) {
      parts[0].text = text;
    }
  }
  return parts;
}

// Whether a sentence says that mail has failed, and not a parcel or a phone call.
bool StatesMailFailure(std::string_view text) {
  const std::string line = ReportLine(text, kBounceTextBytesMax);
  for (std::string_view rest = line; !rest.empty();) {
    const std::string_view sentence = rest.substr(0, rest.find(". "));
    rest.remove_prefix(std::min(sentence.size() + 2, rest.size()));
    const bool names_mail =
        sentence.contains('@') || Says(sentence, "message|{e,}mail|recipient|following address");
    if (names_mail && Says(sentence, kFailureStatements)) return true;
  }
  return false;
}

bool IsBounce(std::string_view header, std::string_view subject, std::string_view text,
              bool null_sender) {
  const auto has = [header](std::string_view name) { return !FieldValues(header, name).empty(); };
  // "Auto-Submitted: auto-replied" decides nothing, because bounces have it too. A bounce's subject
  // may end with the original one, after a colon.
  const std::string_view own = subject.substr(0, std::min(subject.find(':'), subject.size()) + 1);
  if (Says(own, kReplySubjects) || has("X-Autoreply") || has("X-Autorespond")) return false;
  if (has("X-Failed-Recipients")) return true;
  const std::vector<std::string> from = FieldValues(header, "From");
  const bool by_system = !from.empty() && Says(from.front(), kMailSystems);
  const bool by_subject = Says(own, kBounceSubjects);
  const std::string reply = QuotedReply(text);
  // A phone or house number may look like a reply code.
  const ReplyFacts quoted = RecordedReply(reply);
  const bool by_reply = quoted.enhanced.class_digit != 0 || !ClassifyReply(quoted).phrase.empty();
  if (by_system) return by_subject || by_reply || StatesMailFailure(text);
  if (!by_subject) return null_sender && by_reply;
  return by_reply || ((null_sender || has("Auto-Submitted")) && StatesMailFailure(text));
}

}  // namespace

std::string ReportLine(std::string_view text, size_t bytes_max) {
  std::string line;
  for (const char c : Trimmed(text)) {
    if (!IsBlankOrLineEnd(c)) {
      line.push_back(c);
    } else if (!line.ends_with(' ')) {
      line.push_back(' ');
    }
  }
  return Printable(line, bytes_max);
}

std::string_view WithoutReturnedMessage(std::string_view text) {
  text = text.substr(0, kBounceTextBytesMax);
  for (std::string_view rest = text; !rest.empty();) {
    const size_t start = text.size() - rest.size();
    const std::string line = ToLowerAscii(TakeTextLine(rest));
    if (line.starts_with("received:") || line.starts_with("return-path:") ||
        line.starts_with("dkim-signature:") || !FindPhrase(line, kReturnedMessageTitles).empty()) {
      return text.substr(0, start);
    }
  }
  return text;
}

std::vector<ReportedRecipient> ReadTextBounce(std::string_view header, std::string_view text,
                                              bool null_sender) {
  // The subject of the returned message may say anything.
  std::string notice;
  for (text = WithoutReturnedMessage(text); !text.empty();) {
    const std::string_view line = TakeTextLine(text);
    if (!EqualsIgnoreCase(line.substr(0, 8), "subject:")) notice.append(line).push_back('\n');
  }
  const std::string subject = SubjectText(header);
  if (!IsBounce(header, subject, notice, null_sender)) return {};
  const bool delayed = Says(notice, kDelayStatements) ||
                       (Says(notice, "action: delayed") && !Says(notice, "action: failed")) ||
                       Says(subject.substr(0, subject.find(':')), "warning|delay");
  std::vector<ReportedRecipient> recipients;
  for (const RecipientText& part : SplitByRecipient(notice)) {
    ReportedRecipient recipient;
    recipient.final_recipient = ReportLine(part.address);
    recipient.action = delayed ? "delayed" : "failed";
    recipient.status = {delayed || Says(part.text, kExpiryStatements) ? 4 : 5, 0, 0};
    const std::string reply = QuotedReply(part.text);
    recipient.diagnostic = ReportLine(reply.empty() ? part.text : reply);
    const bool has_reason =
        !reply.empty() || ClassifyReply({0, recipient.status, recipient.diagnostic}).row != nullptr;
    if (!has_reason && !delayed && !Says(notice, kFailureStatements)) continue;
    constexpr std::string_view kAlias = "generated from ";  // Exim.
    if (const size_t at = part.text.find(kAlias); at != std::string::npos) {
      recipient.original_recipient =
          ReportLine(LeadingAddress(std::string_view(part.text).substr(at + kAlias.size())));
    }
    recipients.push_back(std::move(recipient));
  }
  return recipients;
}

}  // namespace holdfast::smtp
