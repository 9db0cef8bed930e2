#include "smtp/server/session_core.h"

#include <fmt/ranges.h>
#include "base/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "smtp/protocol/esmtp_params.h"
#include "smtp/server/future_release.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kEhloNameBytesMax = 255;

// Bytes beyond ASCII are left to the command's grammar.
bool HasControls(std::string_view line) {
  for (char c : line) {
    if (IsAsciiControl(c) && c != '\t') return true;
  }
  return false;
}

// Bytes behind such a command may be no commands, so that it must be judged by its own rules: those
// behind BDAT are content, and who speaks another protocol is cut off.
bool ChoosesWhatFollows(Verb verb) {
  return verb == Verb::kBdat || verb == Verb::kProxy || verb == Verb::kForeign;
}

}  // namespace

SessionCore::SessionCore(const SessionOptions& options, ClientFacts client, AdmissionPolicy& policy,
                         SessionObserver& observer, bool tls_available, Authenticator* logins)
    : options_(options),
      client_(std::move(client)),
      policy_(policy),
      observer_(observer),
      tls_available_(tls_available),
      logins_(logins),
      lines_(options.limits.command_line_bytes_max) {}

void SessionCore::Greet() {
  if (checks_ == nullptr) return SayGreeting();
  NewQuestion(CheckStage::kConnect);
  Ask();
}

void SessionCore::SayGreeting() {
  Say(Reply::Plain(220, format("{} ESMTP Holdfast", options_.hostname)));
}

SessionCore::Wants SessionCore::Advance(std::string_view bytes, size_t* used) {
  *used = 0;
  for (;;) {
    if (abandon_) {
      abandon_ = false;
      return Wants::kAbandon;
    }
    if (output_.size() > options_.limits.output_bytes_max) return Wants::kFlush;
    const std::string_view rest = bytes.substr(*used);
    switch (phase_) {
      case Phase::kCommand:
        if (stopping_ && !transaction_) {
          CloseWith421({4, 3, 2}, RefusalReason::kNotReady, "Service is shutting down");
          break;
        }
        if (lines_.state() != LineAssembler::State::kMore) lines_.Next();
        *used += lines_.Feed(rest);
        if (lines_.state() == LineAssembler::State::kMore) return Wants::kInput;
        OnLine();
        break;
      case Phase::kData:
      case Phase::kChunk:
        if (ended_) return gathered_.empty() ? Wants::kCommit : Wants::kWrite;
        if (WantsWrite()) return Wants::kWrite;
        if (rest.empty() && !(phase_ == Phase::kChunk && chunk_.done())) return Wants::kInput;
        *used += phase_ == Phase::kData ? OnContent(rest) : OnPayload(rest);
        break;
      case Phase::kChecking:
        return Wants::kCheck;
      case Phase::kLoggingIn:
        return Wants::kLogin;
      case Phase::kBeginning:
        return Wants::kBegin;
      case Phase::kHandshake:
        return Wants::kStartTls;
      case Phase::kClosed:
        *used = bytes.size();
        return Wants::kClose;
    }
  }
}

// A line that is no command may be a password or content that the client sent out of turn.
void SessionCore::TranscribeLine() const {
  const CommandLine command = ParseCommandLine(lines_.line());
  std::string shown(lines_.line());
  if (login_ != nullptr) {
    shown = "[credentials]";
  } else if (lines_.state() == LineAssembler::State::kTooLong) {
    shown = "[line too long]";
  } else if (command.verb == Verb::kUnknown || command.verb == Verb::kForeign) {
    shown = format("[unrecognized command, {} bytes]", lines_.line().size());
  } else if (command.verb == Verb::kAuth) {
    shown = "AUTH [credentials]";
    const std::string_view asked = command.arguments.substr(0, command.arguments.find(' '));
    for (const std::string& mechanism : Mechanisms()) {
      if (!EqualsIgnoreCase(mechanism, asked)) continue;
      shown = format("AUTH {}{}", mechanism, asked == command.arguments ? "" : " [credentials]");
    }
  }
  transcript_->Add(Transcript::Kind::kCommand, shown);
}

void SessionCore::Note(std::string_view note) const {
  if (transcript_ != nullptr) transcript_->Add(Transcript::Kind::kNote, note);
}

void SessionCore::Say(const Reply& reply) {
  reply.AppendTo(output_);
  if (transcript_ == nullptr) return;
  transcript_->AddLines(Transcript::Kind::kReply,
                        reply.code() == 334 ? "334 [challenge]\r\n" : reply.Format());
}

void SessionCore::OnLine() {
  verb_ = "";
  if (transcript_ != nullptr) TranscribeLine();
  if (lines_.bare_lf() && !policy_.StandingOf(client_).trusted) {
    Refuse(Reply(500, {5, 5, 2}, RefusalReason::kSyntax,
                 "Lines must end in CRLF; closing connection"));
    phase_ = Phase::kClosed;
    return;
  }
  if (login_ != nullptr) return OnAuthLine();
  if (lines_.state() == LineAssembler::State::kTooLong) {
    return Fail(Reply(500, {5, 5, 2}, "Line too long"));
  }
  const CommandLine command = ParseCommandLine(lines_.line());
  verb_ = VerbName(command.verb);
  if (HasControls(lines_.line())) {
    // RFC 5321 4.2.3: 500 is for a command that is none, 501 for arguments.
    if (command.verb == Verb::kUnknown) {
      return Fail(Reply(500, {5, 5, 2}, "Bad character in command"));
    }
    if (!ChoosesWhatFollows(command.verb)) {
      return Fail(Reply(501, {5, 5, 4}, "Bad character in argument"));
    }
  }
  Dispatch(command);
}

void SessionCore::Dispatch(const CommandLine& command) {
  const bool sends =
      command.verb == Verb::kMail || command.verb == Verb::kData || command.verb == Verb::kBdat;
  if (sends && login_is_valid_ && !login_is_valid_()) {
    return CloseWith421({4, 7, 0}, RefusalReason::kLimits,
                        "Your credentials have changed; authenticate again");
  }
  switch (command.verb) {
    case Verb::kEhlo:
    case Verb::kHelo:
      return OnHello(command);
    case Verb::kMail:
      return OnMail(command.arguments);
    case Verb::kRcpt:
      return OnRcpt(command.arguments);
    case Verb::kData:
      return OnData(command.arguments);
    case Verb::kBdat:
      return OnBdat(command.arguments);
    case Verb::kRset:
      if (!command.arguments.empty()) return Fail(Reply(501, {5, 5, 4}, "RSET takes no argument"));
      Forget();
      return Say(Reply(250, {2, 0, 0}, "Ok"));
    case Verb::kNoop:
      return Say(Reply(250, {2, 0, 0}, "Ok"));
    case Verb::kQuit:
      if (!command.arguments.empty()) return Fail(Reply(501, {5, 5, 4}, "QUIT takes no argument"));
      return Close(Reply(221, {2, 0, 0}, "Bye"));
    case Verb::kVrfy:
      return OnVrfy(command.arguments);
    case Verb::kHelp:
      return Say(Reply(214, {2, 0, 0}, "See RFC 5321"));
    case Verb::kStartTls:
      return OnStartTls(command.arguments);
    case Verb::kAuth:
      return OnAuth(command.arguments);
    case Verb::kEtrn:
      return OnEtrn(command.arguments);
    case Verb::kExpn:
    case Verb::kAtrn:
    case Verb::kTurn:
      return Fail(Reply(502, {5, 5, 1}, "Command not implemented"));
    case Verb::kProxy:  // To go on would be to take the client for the load balancer.
      Refuse(Reply(554, {5, 7, 0}, RefusalReason::kNotAllowed,
                   "PROXY is accepted only from addresses in proxy_from; closing connection"));
      phase_ = Phase::kClosed;
      return;
    case Verb::kForeign:
      Refuse(Reply(500, {5, 5, 1}, RefusalReason::kSyntax,
                   "This is an SMTP server; closing connection"));
      phase_ = Phase::kClosed;
      return;
    case Verb::kUnknown:
      return Fail(Reply(500, {5, 5, 1}, "Command unrecognized"));
  }
}

// Also in mid-session, where it means RSET (RFC 5321 4.1.4). No name is refused for what it claims.
void SessionCore::OnHello(const CommandLine& command) {
  if (command.arguments.empty()) {
    return Fail(Reply(501, {5, 5, 4}, format("{} needs your host name", verb_)));
  }
  Forget();
  std::string name = Printable(command.arguments, kEhloNameBytesMax);
  const bool esmtp = command.verb == Verb::kEhlo;
  if (checks_ == nullptr) return AcceptHello(std::move(name), esmtp);
  client_.ehlo_name.clear();  // After a refusal, MAIL needs another EHLO.
  CheckQuestion& question = NewQuestion(CheckStage::kHello);
  question.client.ehlo_name = std::move(name);
  question.client.esmtp = esmtp;
  Ask();
}

void SessionCore::AcceptHello(std::string name, bool esmtp) {
  client_.ehlo_name = std::move(name);
  client_.esmtp = esmtp;
  Say(client_.esmtp ? EhloReply() : Reply::Plain(250, options_.hostname));
}

Reply SessionCore::EhloReply() const {
  Reply reply = Reply::Plain(250, options_.hostname);
  reply.AddLine("PIPELINING");
  reply.AddLine(format("SIZE {}", options_.limits.message_bytes_max));
  if (tls_available_ && options_.starttls_offered && !client_.tls.active) reply.AddLine("STARTTLS");
  reply.AddLine("ENHANCEDSTATUSCODES");
  reply.AddLine("8BITMIME");
  reply.AddLine("DSN");
  if (policy_.StandingOf(client_).smtputf8) reply.AddLine("SMTPUTF8");
  reply.AddLine("CHUNKING");
  if (const std::optional<ReleaseOffer> offer = policy_.OfferFutureRelease(client_)) {
    reply.AddLine(FutureReleaseKeyword(*offer));
  }
  if (checks_ != nullptr && checks_->OffersEtrn()) reply.AddLine("ETRN");
  if (MayAuthenticate()) {
    std::string logins;
    for (const std::string& mechanism : Mechanisms()) logins += " " + mechanism;
    if (!logins.empty()) reply.AddLine("AUTH" + logins);
  }
  return reply;
}

void SessionCore::OnStartTls(std::string_view arguments) {
  if (client_.tls.active) return Fail(Reply(503, {5, 5, 1}, "TLS is already active"));
  if (!options_.starttls_offered) return Fail(Reply(502, {5, 5, 1}, "Command not implemented"));
  // RFC 3207 section 4.
  if (!tls_available_)
    return Fail(
        Reply(454, {4, 7, 0}, RefusalReason::kBadLogin, "No TLS certificate yet; try again later"));
  if (!arguments.empty()) return Fail(Reply(501, {5, 5, 4}, "STARTTLS takes no argument"));
  Say(Reply(220, {2, 0, 0}, "Ready to start TLS"));
  phase_ = Phase::kHandshake;
}

// Everything learnt in clear is forgotten, the EHLO too (RFC 3207 4.2). The caller dropped what it
// had received; here goes the unfinished line.
void SessionCore::OnTls(const SessionTls& tls, ChannelBindings bindings) {
  if (phase_ == Phase::kHandshake) phase_ = Phase::kCommand;
  Forget();
  lines_.Clear();
  client_.tls = tls;
  if (transcript_ != nullptr) Note(format("{} {}", tls.version, tls.cipher));
  client_.ehlo_name.clear();
  client_.esmtp = false;
  client_.auth_user.clear();
  login_is_valid_ = nullptr;
  bindings_ = std::move(bindings);
}

void SessionCore::OnVrfy(std::string_view arguments) {
  if (arguments.empty()) return Fail(Reply(501, {5, 5, 4}, "VRFY needs a name"));
  Say(Reply(252, {2, 0, 0}, "Cannot VRFY user; send mail to attempt delivery"));
}

void SessionCore::Fail(const Reply& reply) {
  if (++errors_ > options_.limits.errors_max) {
    return CloseWith421({4, 7, 0}, RefusalReason::kLimits, "Too many errors");
  }
  Refuse(reply.reason() == RefusalReason::kOther ? Reply(reply).SetReason(RefusalReason::kSyntax)
                                                 : reply);
}

void SessionCore::Refuse(const Reply& reply, std::string to) {
  Say(reply);
  Report(reply, std::move(to));
}

void SessionCore::Report(const Reply& reply, std::string to) {
  Rejection rejection;
  rejection.command = verb_;
  if (transaction_) rejection.from = Printable(transaction_->mail.original_path().mailbox(), 1024);
  rejection.to = std::move(to);
  rejection.queue_id = queue_id_;
  rejection.failed_user = failed_user_;
  // Other commands fail without ending the transaction.
  if (transaction_ && rejection.to.empty() &&
      (verb_ == "DATA" || verb_ == "BDAT" || reply.code() == 421)) {
    for (const EnvelopeRecipient& one : transaction_->recipients) {
      rejection.recipients.push_back(Printable(one.mailbox, 1024));
      const auto original = ParseOriginalRecipient(one.orcpt.value_or(""), /*smtputf8=*/true);
      if (original && !EqualsIgnoreCase(original->address, one.mailbox)) {
        rejection.recipients.push_back(Printable(original->address, 1024));
      }
    }
  }
  if (!queue_id_.empty()) {
    rejection.from_address = final_.from_address;
    rejection.subject = final_.subject;
    rejection.message_id = Printable(headers_.message_id(), 998);
  }
  observer_.OnRejected(client_, rejection, reply);
  const bool is_protocol_error =
      verb_ != "AUTH" &&
      (reply.code() == 500 || reply.enhanced() == EnhancedCode{5, 5, 1} ||
       (reply.enhanced() == EnhancedCode{4, 4, 2} && rejection.recipients.empty()));
  has_reported_ |= !is_protocol_error;
  if (is_protocol_error && first_protocol_error_.empty())
    first_protocol_error_ = format("{}{}{}", reply.ToString(), verb_.empty() ? "" : " to ", verb_);
}

void SessionCore::Close(const Reply& reply) {
  Forget();
  Say(reply);
  phase_ = Phase::kClosed;
}

void SessionCore::CloseWith421(EnhancedCode enhanced, RefusalReason reason, std::string_view text) {
  const Reply reply(421, enhanced, reason,
                    format("{} {}; closing connection", options_.hostname, text));
  Refuse(reply);
  Forget();
  phase_ = Phase::kClosed;
}

void SessionCore::Forget() {
  if (transaction_ && checks_ != nullptr) checks_->OnTransactionEnd();
  has_had_transaction_ |= transaction_.has_value();
  transaction_.reset();
  if (std::exchange(submission_open_, false)) abandon_ = true;
  queue_id_.clear();
  envelope_.reset();
  gathered_ = std::string();
}

void SessionCore::OnTimeout() {
  verb_ = "";
  CloseWith421({4, 4, 2}, RefusalReason::kSilent, "Timeout exceeded");
}

void SessionCore::OnShutdown() {
  verb_ = "";
  CloseWith421({4, 3, 2}, RefusalReason::kNotReady, "Service is shutting down");
}

std::string SessionCore::UnreportedFailure() const {
  if (has_reported_) return "";
  if (!first_protocol_error_.empty()) return "no mail followed the reply " + first_protocol_error_;
  if (client_.ehlo_name.empty()) return "";
  if (receiving_content())
    return "the connection ended during the content; a firewall or the path MTU may be the cause";
  if (transaction_)
    return format("the client disconnected after {}",
                  transaction_->recipients.empty() ? "MAIL" : "RCPT");
  if (login_ != nullptr) return "the client disconnected during AUTH";
  if (has_had_transaction_ || !client_.auth_user.empty()) return "";
  const bool has_tls = MayAuthenticate() || (tls_available_ && options_.starttls_offered);
  if (const std::vector<std::string> mechanisms = Mechanisms();
      client_.esmtp && has_tls && !mechanisms.empty()) {
    if (!MayAuthenticate())
      return "the client left after EHLO; it may need AUTH, which is offered only after STARTTLS";
    return format("the client left after EHLO; it may support none of the AUTH mechanisms {}",
                  fmt::join(mechanisms, ", "));
  }
  if (phase_ == Phase::kClosed) return "";  // By QUIT.
  return format("the client disconnected after {}; it may need {}, which this port does not offer",
                client_.esmtp ? "EHLO" : "HELO", has_tls ? "AUTH" : "STARTTLS or AUTH");
}

bool SessionCore::between_transactions() const {
  return phase_ == Phase::kCommand && !transaction_;
}

bool SessionCore::receiving_content() const {
  return phase_ == Phase::kData || phase_ == Phase::kChunk;
}

}  // namespace holdfast::smtp
