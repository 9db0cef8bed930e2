#include "queue/dsn/explain.h"

#include <array>
#include <optional>

#include "base/text.h"

namespace holdfast::queue {
namespace {

struct Explanation {
  ReplyTopic topic = ReplyTopic::kUnknown;
  // Subject and detail of an enhanced status code. Empty: the general sentence of the topic.
  std::string_view detail;
  std::string_view permanent;
  std::string_view temporary = {};  // Empty: the same as `permanent`.
};

// {} is the recipient's domain. The reply may have come from a smarthost, so sentences about this
// relay's account and sending rate do not name the domain.
constexpr std::array kExplanations = std::to_array<Explanation>({
    {ReplyTopic::kNoSuchRecipient, "", "There is no mailbox with this name at {}.",
     "{} could not verify that a mailbox with this name exists."},
    {ReplyTopic::kNoSuchRecipient, "1.2", "There is no mail domain called {}.",
     "The domain {} could not be looked up."},
    {ReplyTopic::kNoSuchRecipient, "1.3", "{} reports that the address is malformed."},
    {ReplyTopic::kNoSuchRecipient, "1.6", "The mailbox is no longer at {}."},
    {ReplyTopic::kNoSuchRecipient, "1.10", "The domain {} does not accept any mail."},
    {ReplyTopic::kNoSuchRecipient, "2.1", "The mailbox at {} is disabled.",
     "The mailbox at {} is temporarily disabled."},
    {ReplyTopic::kMailboxFull, "", "The recipient's mailbox is full."},
    {ReplyTopic::kRecipientBusy, "", "The recipient is receiving more mail than {} allows."},
    {ReplyTopic::kPolicy, "", "{} refused the message for policy reasons.",
     "{} deferred the message for policy reasons."},
    {ReplyTopic::kPolicy, "1.7", "{} reports that the sender's address is malformed."},
    {ReplyTopic::kPolicy, "1.8", "{} does not accept mail from the sender's domain.",
     "{} could not verify the sender's domain."},
    {ReplyTopic::kPolicy, "2.3", "The message is larger than the recipient's mailbox accepts."},
    {ReplyTopic::kPolicy, "3.4", "The message is larger than {} accepts."},
    {ReplyTopic::kPolicy, "5.3", "The message has too many recipients for {}."},
    {ReplyTopic::kPolicy, "6.3",
     "The message has content that the mail server of {} cannot receive."},
    {ReplyTopic::kPolicy, "6.7", "The mail server of {} cannot receive international addresses."},
    {ReplyTopic::kReputation, "",
     "{} refused the message because of the reputation of the sender or of this mail system.",
     "{} deferred the message because of the reputation of the sender or of this mail system."},
    {ReplyTopic::kSenderDomain, "",
     "{} refused the message because the sender's domain failed a DKIM, DMARC or reputation check.",
     "{} deferred the message because the sender's domain failed a DKIM, DMARC or reputation "
     "check."},
    {ReplyTopic::kSpf, "",
     "{} refused the message because the sender's domain could not be authenticated (SPF).",
     "{} deferred the message because the sender's domain could not be authenticated (SPF)."},
    {ReplyTopic::kRelayAddress, "",
     "{} does not accept mail from the IP address of this mail system. The recipient's address is "
     "not at fault."},
    {ReplyTopic::kUnencrypted, "", "{} accepts mail only over an encrypted connection (TLS)."},
    {ReplyTopic::kRelayAccount, "",
     "The next mail server requires authentication, encryption or an account setting that this "
     "mail system lacks. The recipient's address is not at fault."},
    {ReplyTopic::kRate, "",
     "This mail system has reached a rate limit or sending quota of the next mail server. The "
     "recipient's address is not at fault."},
    {ReplyTopic::kGreylisting, "",
     "{} delays mail from senders that it does not know yet (greylisting)."},
    {ReplyTopic::kServer, "", "The mail system of {} has a problem."},
    {ReplyTopic::kServer, "3.1", "The mail system of {} is out of disk space."},
    {ReplyTopic::kServer, "3.2", "The mail system of {} accepts no mail.",
     "The mail system of {} accepts no mail at the moment."},
    {ReplyTopic::kUnknown, "", "{} refused the message.", "{} deferred the message."},
    {ReplyTopic::kUnknown, "2.0", "The mailbox cannot receive mail.",
     "The mailbox cannot receive mail at the moment."},
    {ReplyTopic::kUnknown, "4.1", "No mail server of {} answered."},
    {ReplyTopic::kUnknown, "4.2", "The connection to the mail server of {} was lost."},
    {ReplyTopic::kUnknown, "4.3", "The DNS lookup for {} failed."},
    {ReplyTopic::kUnknown, "4.4", "No mail server was found for {}."},
    {ReplyTopic::kUnknown, "4.5", "The mail server of {} is too busy."},
    {ReplyTopic::kUnknown, "4.6", "The message is in a mail loop."},
    {ReplyTopic::kUnknown, "4.7", "The message could not be delivered to {} in time.",
     "The message could not yet be delivered to {}."},
    {ReplyTopic::kUnknown, "5.0", "A protocol error occurred with the mail server of {}."},
});

// For this relay's own findings, where the sentence above would attribute them to the remote.
constexpr std::array kOwnExplanations = std::to_array<Explanation>({
    {ReplyTopic::kUnknown, "", "The message could not be passed on to {}.",
     "The message could not yet be passed on to {}."},
    {ReplyTopic::kUnknown, "1.1", "There is no mailbox with this name at {}."},
    {ReplyTopic::kUnknown, "1.3", "The address is malformed."},
    {ReplyTopic::kUnknown, "1.7", "The sender's address is malformed."},
    {ReplyTopic::kUnknown, "3.0", "This mail system could not pass the message on to {}.",
     "This mail system cannot pass the message on to {} at the moment."},
    {ReplyTopic::kUnknown, "7.0",
     "This mail system does not send the message to {}, for policy reasons.",
     "This mail system has deferred the message to {}, for policy reasons."},
    {ReplyTopic::kUnknown, "7.4",
     "The message requires an encrypted connection (TLS), which the mail server of {} does not "
     "offer."},
});

// The topic decides. The status code only selects a more specific sentence within the topic, since
// providers give codes their own meanings. It decides alone where there is no topic.
const Explanation& FindForReply(ReplyTopic topic, std::string_view detail) {
  const Explanation* general = &kExplanations.front();
  for (const Explanation& explanation : kExplanations) {
    if (explanation.detail.empty()) {
      if (explanation.topic == topic) general = &explanation;
    } else if (explanation.detail == detail &&
               (explanation.topic == topic || topic == ReplyTopic::kUnknown)) {
      return explanation;
    }
  }
  return *general;
}

const Explanation& FindForOwnStatus(std::string_view detail) {
  for (const Explanation& explanation : kOwnExplanations) {
    if (explanation.detail == detail) return explanation;
  }
  const Explanation& found = FindForReply(ReplyTopic::kUnknown, detail);
  return found.detail.empty() ? kOwnExplanations.front() : found;
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

// Class and the rest of "5.1.1"; nullopt when it is not a status code (RFC 3463 2).
struct Status {
  char status_class = '5';
  std::string_view detail;
};
std::optional<Status> ParseStatus(std::string_view text) {
  if (text.size() < 5 || text.size() > 9 || text[1] != '.') return std::nullopt;
  if (text[0] != '2' && text[0] != '4' && text[0] != '5') return std::nullopt;
  const std::string_view detail = text.substr(2);
  const size_t dot = detail.find('.');
  if (dot == std::string_view::npos || dot == 0 || dot > 3) return std::nullopt;
  if (dot + 1 == detail.size() || detail.size() - dot - 1 > 3) return std::nullopt;
  for (size_t i = 0; i < detail.size(); ++i) {
    if (i != dot && !IsDigit(detail[i])) return std::nullopt;
  }
  return Status{text[0], detail};
}

}  // namespace

std::string CleanEnhanced(std::string_view enhanced, uint32_t code, bool failed) {
  if (ParseStatus(enhanced)) return std::string(enhanced);
  if (code >= 200 && code < 300) return "2.0.0";
  if (code >= 400 && code < 500) return "4.0.0";
  if (code >= 500 && code < 600) return "5.0.0";
  return failed ? "5.0.0" : "4.0.0";
}

bool BeginsWithStatus(std::string_view text) {
  return ParseStatus(text.substr(0, text.find(' '))).has_value();
}

std::string RecordedReplyText(uint32_t code, std::string_view enhanced, std::string_view text) {
  std::string line = code == 0 ? "" : format("{} ", code);
  const bool is_placeholder = code != 0 && enhanced.ends_with(".0.0");
  if (!is_placeholder && !text.starts_with(enhanced) && !BeginsWithStatus(text))
    line.append(enhanced).push_back(' ');
  return line.append(text);
}

std::string ReplyAsReceived(std::string stored) {
  if (!stored.starts_with('4') && !stored.starts_with('5')) return stored;
  const size_t ours = stored.find(' ') + 1;
  const size_t theirs = stored.find(' ', ours) + 1;
  if (theirs > ours && BeginsWithStatus(stored.substr(ours)) &&
      (BeginsWithStatus(stored.substr(theirs)) || stored[ours] != stored[0])) {
    stored.erase(ours, theirs - ours);
  }
  return stored;
}

std::string ExplainStatus(std::string_view enhanced, uint32_t code, ReplyTopic topic,
                          std::string_view domain) {
  const std::string clean = CleanEnhanced(enhanced, code, true);
  const std::optional<Status> status = ParseStatus(clean);
  const bool permanent = status && status->status_class == '5';
  const std::string_view detail = status ? status->detail : "";
  const Explanation& found = code == 0 ? FindForOwnStatus(detail) : FindForReply(topic, detail);
  const std::string_view sentence =
      permanent || found.temporary.empty() ? found.permanent : found.temporary;
  return fmt::format(fmt::runtime(sentence), domain);
}

}  // namespace holdfast::queue
