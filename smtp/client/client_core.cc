#include "smtp/client/client_core.h"

#include <fmt/compile.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/status.h"
#include "base/text.h"
#include "smtp/client/answer.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/data_framing.h"

namespace holdfast::smtp {
namespace {

// Of MAIL, one RCPT and DATA.
constexpr size_t kGroupBytesExpected = 160;

// About the mail itself: no other host is asked.
constexpr Refusal kUnusable{About::kMessage, OutcomeClass::kPermanent, false};

// No byte that would end a command or a parameter. All of these strings were parsed when the
// message came in; a line break here would be a second command in somebody else's name.
bool IsSafeText(std::string_view text, bool spaces_allowed) {
  return std::none_of(text.begin(), text.end(), [&](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return byte < 0x20 || byte == 0x7f || (byte == ' ' && !spaces_allowed);
  });
}

// The mailbox for a next hop without SMTPUTF8, if it has such a form.
std::optional<std::string> ToAscii(const std::string& mailbox) {
  if (IsAscii(mailbox)) return mailbox;
  PathRules rules;
  rules.allow_utf8 = true;
  const PathResult parsed = ParseMailbox(mailbox, rules);
  if (!parsed.path) return std::nullopt;
  return AsciiMailbox(*parsed.path);
}

bool HasUtf8Address(const Transaction& mail) {
  return !IsAscii(mail.reverse_path) ||
         std::any_of(mail.recipients.begin(), mail.recipients.end(),
                     [](const auto& recipient) { return !IsAscii(recipient.mailbox); });
}

}  // namespace

ClientCore::ClientCore(const ClientCoreOptions& options) : options_(options) {
  HOLDFAST_CHECK(!options_.ehlo_name.empty() && IsSafeText(options_.ehlo_name, false));
  HOLDFAST_CHECK(options_.pipelined_commands_max > 0 && options_.recipients_max > 0);
}

Phase ClientCore::phase() const {
  if (pending_.empty()) return phase_;
  switch (pending_.front().expect) {
    case Expect::kReset:
    case Expect::kMail:
      return Phase::kMail;
    case Expect::kRcpt:
      return Phase::kRcpt;
    case Expect::kData:
      return Phase::kData;
    case Expect::kDot:
      return Phase::kFinalDot;
    default:
      return phase_;
  }
}

ClientStep ClientCore::OnReply(const ReceivedReply& reply) {
  HOLDFAST_CHECK(!pending_.empty()) << "a reply to nothing";
  phase_ = phase();
  const Pending pending = pending_.front();
  if (reply.code == kServiceClosing && !in_transaction_) return FailSession(reply);
  pending_.pop_front();
  switch (pending.expect) {
    case Expect::kGreeting:
      return OnGreeting(reply);
    case Expect::kEhlo:
      return OnHello(reply, /*ehlo=*/true);
    case Expect::kHelo:
      return OnHello(reply, /*ehlo=*/false);
    case Expect::kStartTls:
      return OnStartTls(reply);
    case Expect::kAuth:
      return OnAuth(reply);
    case Expect::kReset:
    case Expect::kMail:
    case Expect::kRcpt:
    case Expect::kData:
    case Expect::kDot:
      return OnTransactionReply(pending, reply);
  }
  return OnLost("unexpected reply");
}

// --- what this remote can be given ---

ClientStep ClientCore::Start(Transaction transaction) {
  return StartTransaction(std::move(transaction), /*verifying=*/false);
}

ClientStep ClientCore::StartVerification(Transaction transaction) {
  return StartTransaction(std::move(transaction), /*verifying=*/true);
}

ClientStep ClientCore::StartTransaction(Transaction transaction, bool verifying) {
  HOLDFAST_CHECK(ready_ && !in_transaction_ && pending_.empty());
  HOLDFAST_CHECK(!transaction.recipients.empty());
  transaction_ = std::move(transaction);
  const size_t count = transaction_.recipients.size();
  result_ = TransactionResult{};
  result_.recipients.resize(count);
  decided_.assign(count, false);
  rcpt_to_.assign(count, std::string());
  in_transaction_ = true;
  verifying_ = verifying;
  mail_sent_ = mail_refused_ = rcpt_limit_hit_ = data_sent_ = answered_ = dot_sent_ = false;
  next_rcpt_ = accepted_ = 0;
  ++messages_;
  phase_ = Phase::kMail;
  CheckAgainstOffers();
  if (std::find(decided_.begin(), decided_.end(), false) == decided_.end()) return Finish(true);
  return SendCommands();
}

size_t ClientCore::RecipientsMax() const {
  const uint64_t offered = capabilities_.recipients_max.value_or(options_.recipients_max);
  return static_cast<size_t>(std::min<uint64_t>(offered, options_.recipients_max));
}

void ClientCore::CheckAgainstOffers() {
  const Transaction& mail = transaction_;
  if (capabilities_.size_bytes_max && mail.content_bytes > *capabilities_.size_bytes_max) {
    DecideOpen(kUnusable,
               OwnAnswer(552, {5, 3, 4},
                         format("the message has {} bytes, the next hop accepts at most {}",
                                mail.content_bytes, *capabilities_.size_bytes_max)));
    return;
  }
  const bool international = mail.smtputf8 && mail.utf8_headers;
  if (mail.needs_8bit && !capabilities_.eight_bit_mime && !international) {
    std::string text = "the next hop does not accept 8-bit content (8BITMIME)";
    if (!mail.conversion_obstacle.empty()) {
      text += format(", and this message cannot be converted: {}", mail.conversion_obstacle);
    }
    DecideOpen(JudgeMissingOffer(lacks()), OwnAnswer(554, {5, 6, 3}, text));
    return;
  }
  // Our own notices to an internationalised address need it too, whatever their content is.
  send_smtputf8_ = capabilities_.smtputf8 && (mail.smtputf8 || HasUtf8Address(mail));
  std::optional<std::string> mail_from = mail.reverse_path;
  if (!send_smtputf8_) mail_from = ToAscii(mail.reverse_path);
  // RFC 6531 3.2: without SMTPUTF8 at the next hop, mail that needs it comes back. What needs it
  // is seen by looking, for clients ask for SMTPUTF8 also when all is ASCII.
  if (!mail_from || (!send_smtputf8_ && mail.smtputf8 && mail.utf8_headers)) {
    DecideOpen(JudgeMissingOffer(lacks()),
               OwnAnswer(553, {5, 6, 7},
                         "the next hop does not accept internationalised mail (SMTPUTF8)"));
    return;
  }
  if (!IsSafeText(*mail_from, /*spaces_allowed=*/true)) {
    DecideOpen(kUnusable, OwnAnswer(553, {5, 1, 7}, "unusable sender address"));
    return;
  }
  mail_from_ = *std::move(mail_from);
  size_t left = 0;
  for (size_t i = 0; i < mail.recipients.size(); ++i) {
    PrepareRecipient(i);
    if (!open(i) || ++left <= RecipientsMax()) continue;
    Postpone(i, OwnAnswer(452, {4, 5, 3}, "left for another transaction"));
  }
}

void ClientCore::PrepareRecipient(size_t index) {
  const std::string& mailbox = transaction_.recipients[index].mailbox;
  if (mailbox.empty() || !IsSafeText(mailbox, /*spaces_allowed=*/true)) {
    Decide(index, kUnusable, OwnAnswer(553, {5, 1, 3}, "unusable recipient address"));
    return;
  }
  std::optional<std::string> rcpt_to = mailbox;
  if (!send_smtputf8_) rcpt_to = ToAscii(mailbox);
  if (!rcpt_to) {
    Decide(index, JudgeMissingOffer(lacks()),
           OwnAnswer(553, {5, 6, 7},
                     "the next hop does not accept an internationalised address (SMTPUTF8)"));
    return;
  }
  rcpt_to_[index] = *std::move(rcpt_to);
}

// --- commands ---

std::string ClientCore::MailCommand() const {
  const Transaction& mail = transaction_;
  std::string command = fmt::format(FMT_COMPILE("MAIL FROM:<{}>"), mail_from_);
  if (capabilities_.size && !verifying_)
    command += fmt::format(FMT_COMPILE(" SIZE={}"), mail.content_bytes);
  // Whatever the client declared: some servers that offer 8BITMIME refuse it all the same, and then
  // at least what needs none of it passes.
  if (capabilities_.eight_bit_mime && mail.needs_8bit) command += " BODY=8BITMIME";
  if (send_smtputf8_) command += " SMTPUTF8";
  if (capabilities_.dsn) {
    if (mail.ret) command += *mail.ret == DsnReturn::kFull ? " RET=FULL" : " RET=HDRS";
    if (mail.envid && IsAscii(*mail.envid) && IsSafeText(*mail.envid, false)) {
      command += format(" ENVID={}", *mail.envid);
    }
  }
  command += "\r\n";
  return command;
}

std::string ClientCore::RcptCommand(size_t index) const {
  const TransactionRecipient& recipient = transaction_.recipients[index];
  std::string command = fmt::format(FMT_COMPILE("RCPT TO:<{}>"), rcpt_to_[index]);
  if (capabilities_.dsn) {
    if (recipient.notify) command += format(" NOTIFY={}", recipient.notify->ToString());
    const std::optional<std::string>& orcpt = recipient.orcpt;
    // A UTF-8 original recipient has an ASCII form only if it was given in that form (RFC 6533 3).
    if (orcpt && IsSafeText(*orcpt, false) && (send_smtputf8_ || IsAscii(*orcpt))) {
      command += format(" ORCPT={}", *orcpt);
    }
  }
  command += "\r\n";
  return command;
}

void ClientCore::SkipDecided() {
  while (next_rcpt_ < decided_.size() && !open(next_rcpt_)) ++next_rcpt_;
}

// Sends the next group: everything up to DATA if pipelining was offered and the bound allows, else
// one command. Called when no reply is outstanding.
ClientStep ClientCore::SendCommands() {
  const size_t group_max = capabilities_.pipelining ? options_.pipelined_commands_max : 1;
  ClientStep step;
  step.send.reserve(kGroupBytesExpected);
  if (needs_reset_) {
    needs_reset_ = false;
    AppendCommand(step, {Expect::kReset}, "RSET\r\n");
  }
  if (!mail_sent_ && pending_.size() < group_max) {
    mail_sent_ = true;
    AppendCommand(step, {Expect::kMail}, MailCommand());
  }
  SkipDecided();
  while (mail_sent_ && next_rcpt_ < decided_.size() && pending_.size() < group_max) {
    AppendCommand(step, {Expect::kRcpt, next_rcpt_}, RcptCommand(next_rcpt_));
    ++next_rcpt_;
    SkipDecided();
  }
  const bool all_sent = mail_sent_ && next_rcpt_ == decided_.size();
  if (all_sent && pending_.empty() && (accepted_ == 0 || verifying_)) {
    needs_reset_ = true;  // MAIL stands open at the remote.
    return Finish(true);
  }
  if (all_sent && !verifying_ && pending_.size() < group_max) {
    data_sent_ = true;
    AppendCommand(step, {Expect::kData}, "DATA\r\n");
  }
  return step;
}

// --- replies ---

ClientStep ClientCore::OnTransactionReply(Pending pending, const ReceivedReply& reply) {
  if (options_.lmtp && pending.expect == Expect::kDot) return OnLmtpDot(reply);
  const bool first = !answered_;
  const bool refused_reset = pending.expect == Expect::kReset && !reply.positive();
  if (reply.code == kServiceClosing || refused_reset) {
    listens_ = reply.code != kServiceClosing;
    // On a reused connection the first answer may say no more than "I was just leaving".
    if (first && messages_ > 1) {
      PostponeOpen(RemoteAnswer(reply));
    } else if (refused_reset) {
      DecideOpen(JudgeLoss(), RemoteAnswer(reply));  // Whatever it says, it is not about this mail.
    } else {
      RefuseOpen(reply);
    }
    return Finish(false);
  }
  answered_ = true;
  if (reply.intermediate() && pending.expect != Expect::kData) {
    return OnLost(format("unexpected reply: {}", reply.ToString()));
  }
  switch (pending.expect) {
    case Expect::kMail:
      OnMail(reply);
      break;
    case Expect::kRcpt:
      OnRcpt(pending.recipient, reply);
      break;
    case Expect::kData:
      return OnData(reply);
    case Expect::kDot:
      return OnDot(reply);
    default:  // RSET was accepted.
      break;
  }
  if (!pending_.empty()) return {};
  if (mail_refused_) {
    needs_reset_ = true;  // Harmless if the remote agrees that there is nothing to reset.
    return Finish(true);
  }
  return SendCommands();
}

void ClientCore::OnMail(const ReceivedReply& reply) {
  if (reply.positive()) return;
  mail_refused_ = true;
  RefuseOpen(reply);
}

void ClientCore::OnRcpt(size_t index, const ReceivedReply& reply) {
  if (mail_refused_) return;  // Its answer repeats, in one way or another, that of MAIL.
  if (reply.positive()) {
    ++accepted_;
    if (verifying_) {
      Decide(index, {About::kRecipient, OutcomeClass::kNotAttempted, false}, RemoteAnswer(reply));
    }
    return;
  }
  // RFC 5321 4.5.3.1.10: 452 behind accepted recipients means "send those, then come again", and
  // so does 552 from old servers.
  if ((reply.code == 452 || reply.code == 552) && accepted_ > 0) {
    rcpt_limit_hit_ = true;
    Postpone(index, RemoteAnswer(reply));
    for (size_t i = next_rcpt_; i < decided_.size(); ++i) {  // Those not even sent yet.
      if (open(i)) Postpone(i, RemoteAnswer(reply));
    }
    return;
  }
  Refuse(index, reply);
}

ClientStep ClientCore::OnData(const ReceivedReply& reply) {
  if (reply.intermediate()) {
    if (accepted_ > 0) {
      phase_ = Phase::kContent;
      return {"", ClientStep::Next::kContent};
    }
    if (options_.lmtp) {
      // RFC 2033 4.2 forbids this reply. Nobody knows how many replies a dot would get now.
      listens_ = false;
      return Finish(false);
    }
    // RFC 2920 3.1: DATA went out before its recipients were refused, and was accepted all the
    // same. An empty message ends it; there is nobody to whom it could be delivered.
    phase_ = Phase::kFinalDot;
    return Await(Expect::kDot, std::string(DataEncoder::kFinalDot));
  }
  if (reply.positive()) return OnLost(format("unexpected reply: {}", reply.ToString()));
  RefuseOpen(reply);
  needs_reset_ = true;
  return Finish(true);
}

ClientStep ClientCore::OnContentSent() {
  HOLDFAST_CHECK(in_transaction_ && phase_ == Phase::kContent && accepted_ > 0);
  phase_ = Phase::kFinalDot;
  dot_sent_ = true;
  return Await(Expect::kDot, std::string(DataEncoder::kFinalDot));
}

ClientStep ClientCore::OnEarlyReply(const ReceivedReply& reply) {
  HOLDFAST_CHECK(in_transaction_ && phase_ == Phase::kContent);
  // A server should read on to the dot, but some say "552 too big" and hang up. It is an answer,
  // unless it claims success for half a message.
  if (!reply.temporary() && !reply.permanent()) {
    return OnLost(format("unexpected reply: {}", reply.ToString()));
  }
  RefuseOpen(reply);
  listens_ = false;  // To content that will not come, if at all.
  return Finish(false);
}

ClientStep ClientCore::OnDot(const ReceivedReply& reply) {
  if (reply.positive()) {
    DecideOpen({About::kMessage, OutcomeClass::kDelivered, false}, RemoteAnswer(reply));
  } else {
    RefuseOpen(reply);
  }
  return Finish(true);
}

// RFC 2033 4.2: one reply for each accepted RCPT, in their order. These are the open recipients.
ClientStep ClientCore::OnLmtpDot(const ReceivedReply& reply) {
  if (reply.intermediate()) return OnLost(format("unexpected reply: {}", reply.ToString()));
  const auto index =
      static_cast<size_t>(std::find(decided_.begin(), decided_.end(), false) - decided_.begin());
  if (reply.positive()) {
    Decide(index, {About::kMessage, OutcomeClass::kDelivered, false}, RemoteAnswer(reply));
  } else {
    Refuse(index, reply);
  }
  if (reply.code == kServiceClosing) return OnLost(format("closed with {}", reply.ToString()));
  if (--accepted_ == 0) return Finish(true);
  return Await(Expect::kDot, "");
}

ClientStep ClientCore::OnNotSent(absl::Status why) {
  HOLDFAST_CHECK(in_transaction_ && !dot_sent_);
  phase_ = phase();
  DecideOpen({About::kMessage, OutcomeClass::kNotAttempted, false},
             OwnAnswer(451, {4, 3, 0}, format("ended before the final dot: {}", Message(why))));
  result_.own_failure = std::move(why);
  listens_ = false;
  return Finish(false);
}

ClientStep ClientCore::OnLost(std::string_view why) {
  phase_ = phase();
  listens_ = false;
  Answer answer = OwnAnswer(451, {4, 4, 2}, format("{}: {}", ToString(phase_), why));
  if (!in_transaction_) {
    const bool may = options_.tls == TlsPolicy::kMay && !options_.implicit_tls;
    failure_.retry_without_tls = may && (phase_ == Phase::kStartTls || tls_active_);
    failure_.retry_with_helo = phase_ == Phase::kEhlo && !tls_active_ && !options_.helo_only &&
                               !options_.lmtp && (may || options_.tls == TlsPolicy::kNone);
    return FailSession(JudgeLoss(), std::move(answer));
  }
  if (IsRepliedByNobody()) {
    PostponeOpen(answer);
  } else if (dot_sent_) {
    DecideOpen({About::kSession, OutcomeClass::kInDoubt, false}, answer);
  } else {
    DecideOpen(JudgeLoss(), answer);
  }
  return Finish(false);
}

// --- results ---

void ClientCore::Decide(size_t index, const Refusal& why, Answer answer) {
  HOLDFAST_CHECK(open(index)) << "two outcomes for one recipient";
  decided_[index] = true;
  if (why.outcome == OutcomeClass::kTemporary) answer.MakeTemporary();
  result_.recipients[index] = {why.outcome, phase_,        std::move(answer),
                               why.about,   why.elsewhere, /*retry_now=*/false};
}

void ClientCore::DecideOpen(const Refusal& why, const Answer& answer) {
  for (size_t i = 0; i < decided_.size(); ++i) {
    if (open(i)) Decide(i, why, answer);
  }
}

void ClientCore::Refuse(size_t index, const ReceivedReply& reply) {
  Answer answer = RemoteRefusal(phase_, reply);
  const Refusal why = JudgeRefusal(phase_, answer, lacks());
  Decide(index, why, std::move(answer));
}

void ClientCore::RefuseOpen(const ReceivedReply& reply) {
  const Answer answer = RemoteRefusal(phase_, reply);
  DecideOpen(JudgeRefusal(phase_, answer, lacks()), answer);
}

void ClientCore::Postpone(size_t index, Answer answer) {
  Decide(index, {About::kSession, OutcomeClass::kNotAttempted, false}, std::move(answer));
  result_.recipients[index].retry_now = true;
}

void ClientCore::PostponeOpen(const Answer& answer) {
  for (size_t i = 0; i < decided_.size(); ++i) {
    if (open(i)) Postpone(i, answer);
  }
}

ClientStep ClientCore::Finish(bool reusable) {
  const uint64_t offered = capabilities_.messages_max.value_or(options_.messages_max);
  result_.reusable = reusable && messages_ < std::min<uint64_t>(offered, options_.messages_max);
  result_.phase = phase_;
  result_.dot_sent = dot_sent_;
  result_.dsn_passed_on = capabilities_.dsn;
  ready_ = result_.reusable;
  in_transaction_ = false;
  pending_.clear();
  return {"", ClientStep::Next::kDone};
}

TransactionResult ClientCore::TakeResult() {
  HOLDFAST_CHECK(!in_transaction_);
  return std::exchange(result_, TransactionResult{});
}

ClientStep ClientCore::Quit() {
  HOLDFAST_CHECK(may_quit());
  listens_ = false;
  ready_ = false;
  return {"QUIT\r\n", ClientStep::Next::kClosed};
}

}  // namespace holdfast::smtp
