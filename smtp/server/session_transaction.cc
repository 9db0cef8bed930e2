// MAIL and RCPT: from the words of the client to an envelope (RFC 5321 4.1.1.2, 4.1.1.3).
#include <algorithm>
#include "base/text.h"
#include "smtp/mime/trace_header.h"
#include "smtp/server/future_release.h"
#include "smtp/server/session_core.h"

namespace holdfast::smtp {
namespace {

Reply PathReply(PathError error, bool recipient) {
  const int detail = recipient ? 3 : 7;  // RFC 3463 3.2: bad destination, bad sender's syntax.
  switch (error) {
    case PathError::kNeedsSmtpUtf8:
      return Reply(553, {5, 6, 7}, RefusalReason::kSyntax, "This address needs SMTPUTF8");
    case PathError::kInvalidUtf8:
      return Reply(553, {5, 6, 7}, RefusalReason::kSyntax, "This address is not valid UTF-8");
    case PathError::kTooLong:
      return Reply(501, {5, 1, detail}, "Address too long");
    case PathError::kDomainSyntax:
      return Reply(501, {5, 1, detail}, "Bad domain syntax");
    default:
      return Reply(501, {5, 1, detail}, "Bad address syntax");
  }
}

// What a recipient adds to its envelope, framing and numbers included.
size_t BytesOf(const Path& to, const std::optional<std::string>& orcpt) {
  constexpr size_t kFramingBytes = 32;
  return to.local_part.size() + to.domain.size() + to.domain_key.size() +
         (orcpt ? orcpt->size() : 0) + kFramingBytes;
}

// The local part of an SRS address contains a whole sender, after a hash and a date.
void MakeRoomForSrs(std::string_view path, AddressLimits* limits) {
  constexpr size_t kSrsFieldBytesMax = 64;
  path.remove_prefix(std::min(path.find_first_not_of("<\""), path.size()));
  if (EqualsIgnoreCase(path.substr(0, 4), "SRS0") || EqualsIgnoreCase(path.substr(0, 4), "SRS1"))
    limits->local_part_bytes_max += limits->domain_bytes_max + kSrsFieldBytesMax;
}

}  // namespace

void SessionCore::OnMail(std::string_view arguments) {
  if (client_.ehlo_name.empty()) return Fail(Reply(503, {5, 5, 1}, "Send EHLO or HELO first"));
  if (transaction_) return Fail(Reply(503, {5, 5, 1}, "Nested MAIL command"));
  MailCommand mail;
  if (!ReadMail(arguments, mail)) return;

  const uint64_t bytes_max = options_.limits.message_bytes_max;
  if (mail.parameters.size_bytes.value_or(0) > bytes_max) {
    transaction_ = Transaction();  // Only for the observer.
    transaction_->mail = std::move(mail);
    Refuse(Reply(552, {5, 3, 4}, RefusalReason::kTooLarge,
                 format("Message size exceeds the limit of {}", bytes_max)));
    return transaction_.reset();
  }
  if (const auto refusal = ReadFutureRelease(policy_, client_, mail)) return Fail(*refusal);
  MailDecision decision = policy_.OnMail(client_, mail);
  if (decision.refusal) {
    Transaction refused;  // Only for the observer, which wants to know who it was.
    refused.mail = std::move(mail);
    transaction_ = std::move(refused);
    Refuse(WithLoginAdvice(*decision.refusal));
    transaction_.reset();
    // RFC 5321, 3.8: 421 to any command announces the end of the session.
    if (decision.refusal->code() == 421) phase_ = Phase::kClosed;
    return;
  }
  transaction_ = Transaction();
  transaction_->rules.names = std::move(decision.rules);
  if (decision.sender && *decision.sender != mail.reverse_path) {
    transaction_->rules.original_sender = mail.reverse_path.mailbox();
    mail.replaced_path = std::exchange(mail.reverse_path, *decision.sender);
  }
  transaction_->mail = std::move(mail);
  transaction_->decision = std::move(decision);
  if (checks_ == nullptr) return Say(Reply(250, {2, 1, 0}, "Ok"));
  NewQuestion(CheckStage::kMail);
  Ask();
}

PathRules SessionCore::RulesOfPaths() const {
  PathRules rules;
  rules.limits = options_.limits.address;
  ClientStanding standing = policy_.StandingOf(client_);
  rules.loose = standing.trusted;
  if (standing.trusted) rules.bare_name_domain = std::move(standing.mail_domain);
  return rules;
}

bool SessionCore::ReadMail(std::string_view arguments, MailCommand& mail) {
  const std::optional<std::string_view> text = PathArgument(arguments, "FROM:");
  if (!text) {
    Fail(Reply(501, {5, 5, 4}, "Syntax: MAIL FROM:<address>"));
    return false;
  }
  // Whether UTF-8 is allowed stands behind the path, so the path is read with UTF-8 allowed first.
  PathRules rules = RulesOfPaths();
  rules.allow_null = true;
  rules.allow_utf8 = true;
  PathResult result = ParsePath(*text, rules);
  if (!result.path) {
    Fail(PathReply(result.error, /*recipient=*/false));
    return false;
  }
  const ParameterResult read = ParseMailParameters(text->substr(result.consumed), mail.parameters);
  if (read.error != ParameterError::kNone) {
    FailParameters(read);
    return false;
  }
  const bool is_smtp = options_.protocol.empty();
  if (mail.parameters.smtputf8 && is_smtp && !policy_.StandingOf(client_).smtputf8) {
    Fail(Reply(555, {5, 5, 4}, "SMTPUTF8 is not offered here"));
    return false;
  }
  if (result.path->needs_smtputf8() && !mail.parameters.smtputf8) {
    Fail(PathReply(PathError::kNeedsSmtpUtf8, /*recipient=*/false));
    return false;
  }
  mail.reverse_path = *std::move(result.path);
  return true;
}

void SessionCore::OnRcpt(std::string_view arguments) {
  if (!transaction_) return Fail(Reply(503, {5, 5, 1}, "Send MAIL first"));
  if (transaction_->chunking) return Fail(Reply(503, {5, 5, 1}, "BDAT in progress"));
  RcptCommand rcpt;
  if (!ReadRcpt(arguments, rcpt)) return;

  const Path& to = rcpt.recipient;
  rcpt.accepted = transaction_->recipients.size();
  const RcptDecision& decision = rcpt_decision_ = policy_.OnRcpt(client_, transaction_->mail, rcpt);
  if (decision.refusal && (checks_ == nullptr || !decision.unknown_domain)) {
    const bool is_by_rule = !decision.rules.empty();
    return RefuseRecipient(is_by_rule ? *decision.refusal : WithLoginAdvice(*decision.refusal), to);
  }
  if (rcpt.accepted >= options_.limits.recipients_max) return RefuseTooMany(to);
  if (checks_ == nullptr) return AcceptRecipient(rcpt, nullptr);
  CheckQuestion& question = NewQuestion(CheckStage::kRcpt);
  question.rcpt = std::move(rcpt);
  question.redirected = decision.redirect || !decision.targets.empty();
  question.relay_denied = decision.refusal.has_value();
  Ask();
}

void SessionCore::RefuseTooMany(const Path& recipient) {
  Refuse(Reply(452, {4, 5, 3}, RefusalReason::kLimits,
               "Too many recipients; send the rest in another transaction"),
         Printable(recipient.mailbox(), 1024));
}

bool SessionCore::ReadRcpt(std::string_view arguments, RcptCommand& rcpt) {
  const std::optional<std::string_view> text = PathArgument(arguments, "TO:");
  if (!text) {
    Fail(Reply(501, {5, 5, 4}, "Syntax: RCPT TO:<address>"));
    return false;
  }
  const bool smtputf8 = transaction_->mail.parameters.smtputf8;
  PathRules rules = RulesOfPaths();
  rules.allow_bare_postmaster = true;
  rules.allow_utf8 = smtputf8;
  MakeRoomForSrs(*text, &rules.limits);
  PathResult result = ParsePath(*text, rules);
  if (!result.path) {
    Fail(PathReply(result.error, /*recipient=*/true));
    return false;
  }
  const ParameterResult read =
      ParseRcptParameters(text->substr(result.consumed), smtputf8, rcpt.parameters);
  if (read.error != ParameterError::kNone) {
    FailParameters(read);
    return false;
  }
  rcpt.recipient = *std::move(result.path);
  return true;
}

void SessionCore::FailParameters(const ParameterResult& result) {
  switch (result.error) {
    case ParameterError::kUnknown:
      return Fail(Reply(555, {5, 5, 4}, "Parameter not recognized or not implemented"));
    case ParameterError::kValueNotImplemented:
      return Fail(Reply(504, {5, 5, 4}, format("Value of {} not implemented", result.name)));
    default:
      return Fail(Reply(501, {5, 5, 4},
                        result.name.empty() ? std::string("Bad parameter syntax")
                                            : format("Bad value of {}", result.name)));
  }
}

// Whoever guesses addresses gets tired of us before we of him (backscatter and harvesting).
void SessionCore::RefuseRecipient(const Reply& reply, const Path& recipient) {
  std::string to = Printable(recipient.mailbox(), 1024);
  const bool counts = !transaction_->decision.trusted && reply.permanent();
  if (!counts || ++refused_recipients_ <= options_.limits.refused_recipients_max) {
    return Refuse(reply, std::move(to));
  }
  Report(reply, std::move(to));  // One reply to one command.
  CloseWith421({4, 7, 0}, RefusalReason::kLimits, "Too many refused recipients");
}

void SessionCore::NoteRules(const Path& recipient) {
  RuleEffects& effects = transaction_->rules;
  for (const std::string& name : rcpt_decision_.rules) {
    if (std::ranges::count(effects.names, name) == 0) effects.names.push_back(name);
  }
  for (const Path& to : rcpt_decision_.targets) {
    if (effects.redirects.emplace(recipient.mailbox(), to.mailbox()).second)
      transaction_->envelope_bytes += BytesOf(to, recipient.mailbox());
  }
  for (const Path& to : rcpt_decision_.copies) {
    if (std::ranges::count(effects.copies, to) > 0) continue;
    effects.copies.push_back(to);
    transaction_->envelope_bytes += BytesOf(to, std::nullopt);
  }
}

// The same mailbox twice is one recipient, with the parameters that it first had.
void SessionCore::AcceptRecipient(const RcptCommand& rcpt, const CheckQuestion* checked) {
  const bool is_alias = checked != nullptr && !checked->targets.empty();
  std::span<const Path> targets = is_alias ? checked->targets : rcpt_decision_.targets;
  std::optional<std::string> orcpt = rcpt.parameters.orcpt;
  if (targets.empty()) {
    targets = {rcpt_decision_.redirect ? &*rcpt_decision_.redirect : &rcpt.recipient, 1};
  } else if (!orcpt) {
    orcpt = OrcptFor(rcpt.recipient.mailbox());
  }
  size_t bytes = transaction_->envelope_bytes;
  for (const Path& to : targets) bytes += BytesOf(to, orcpt);
  // The first recipient may expand beyond recipients_max, or it could never be accepted.
  const size_t accepted = transaction_->recipients.size();
  if (bytes > options_.limits.envelope_bytes_max ||
      (accepted > 0 && accepted + targets.size() > options_.limits.recipients_max)) {
    return RefuseTooMany(rcpt.recipient);
  }
  std::optional<NotifySet> notify = rcpt.parameters.notify;
  for (const Path& to : targets) {
    const bool is_new = transaction_->known.insert(to.local_part + "@" + to.domain_key).second;
    if (!is_new && checks_ == nullptr) continue;
    EnvelopeRecipient& recipient =
        (is_new ? transaction_->recipients : transaction_->duplicates).emplace_back();
    recipient.mailbox = rcpt.recipient.mailbox();
    recipient.local_part = to.local_part;
    recipient.domain = to.domain;
    recipient.destination = to.domain_key;
    recipient.notify = notify;
    if (is_new) notify = WithoutSuccess(notify);  // RFC 3461 5.2.7.3: one success DSN for an alias.
    recipient.orcpt = orcpt;
    recipient.is_redirected = !rcpt_decision_.targets.empty();
    recipient.is_checked = checked != nullptr && !checked->redirected;
    if (is_alias && !checked->forwarding_aliases.empty()) {
      recipient.alias = checked->forwarding_aliases.front();
      recipient.is_forwarded = checked->forwarded_domains.contains(to.domain_key);
      transaction_->envelope_bytes += recipient.alias.size();
    }
    transaction_->envelope_bytes += BytesOf(to, orcpt);
  }
  for (size_t i = 0; is_alias && i < checked->forwarding_aliases.size(); ++i) {
    // The hop limit ends a loop through any further alias.
    if (transaction_->forwarding_aliases.size() == kForwardingMarksMax) break;
    transaction_->forwarding_aliases.insert(checked->forwarding_aliases[i]);
  }
  NoteRules(rcpt.recipient);
  Say(Reply(250, {2, 1, 5}, "Ok"));
}

std::string SessionCore::ProtocolName() const {
  if (!options_.protocol.empty()) return options_.protocol;
  ProtocolFacts facts;
  facts.esmtp = client_.esmtp;
  facts.tls = client_.tls.active;
  facts.authenticated = !client_.auth_user.empty();
  facts.smtputf8 = transaction_->mail.parameters.smtputf8;
  return std::string(TransmissionType(facts));
}

std::shared_ptr<const Envelope> SessionCore::TakeEnvelope(absl::Time now) {
  auto envelope = std::make_shared<Envelope>();
  const MailCommand& mail = transaction_->mail;
  envelope->client = client_;
  envelope->trusted = transaction_->decision.trusted;
  envelope->policy_client = transaction_->decision.policy_client;
  envelope->protocol = ProtocolName();
  envelope->received = now;
  envelope->reverse_path = mail.reverse_path.mailbox();
  envelope->reverse_path_key = mail.reverse_path.domain_key;
  envelope->ret = mail.parameters.ret;
  envelope->envid = mail.parameters.envid;
  envelope->body = mail.parameters.body;
  envelope->smtputf8 = mail.parameters.smtputf8;
  envelope->declared_bytes = mail.parameters.size_bytes;
  envelope->release_at = mail.release_at;
  envelope->recipients = transaction_->recipients;
  envelope->duplicates = transaction_->duplicates;
  envelope->rules = transaction_->rules;
  envelope->forwarding_aliases = transaction_->forwarding_aliases;
  envelope->sender_spf = transaction_->sender_spf;
  envelope->hold_reason = transaction_->hold_reason;
  envelope_ = envelope;
  return envelope;
}

}  // namespace holdfast::smtp
