// The conversation up to the point where mail can be sent: greeting, EHLO, STARTTLS, AUTH.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ascii.h"
#include "base/check.h"
#include "base/redaction.h"
#include "base/text.h"
#include "smtp/client/answer.h"
#include "smtp/client/client_core.h"

namespace holdfast::smtp {
namespace {

// RFC 5321 4.2.4: the command is not known, or not implemented.
constexpr int kUnknownCommand = 500;
constexpr int kNotImplemented = 502;

// RFC 4954 4: a mechanism that the server does not do, or does not do here.
constexpr int kNotThisMechanism = 504;
// RFC 5321 4.5.3.1.4, with CRLF. A longer response goes out when it is asked for.
constexpr size_t kCommandBytesMax = 512;

}  // namespace

bool ClientCore::RequiresTls() const {
  using enum TlsPolicy;
  return options_.tls == kEncrypt || options_.tls == kVerify || options_.implicit_tls;
}

ClientStep ClientCore::Await(Expect expect, std::string send) {
  pending_.push_back({expect});
  return {std::move(send), ClientStep::Next::kReply};
}

SessionLacks ClientCore::lacks() const {
  SessionLacks lacks;
  lacks.tls = !tls_active_ && (options_.no_tls || tls_refused_);
  lacks.esmtp = !capabilities_.esmtp && (options_.helo_only || ehlo_refused_);
  return lacks;
}

ClientStep ClientCore::FailSession(const Refusal& why, Answer answer) {
  failure_.outcome = why.outcome;
  failure_.phase = phase_;
  failure_.answer = std::move(answer);
  if (why.outcome == OutcomeClass::kTemporary) failure_.answer.MakeTemporary();
  failure_.about = why.about;
  pending_.clear();
  ready_ = false;
  return {"", ClientStep::Next::kFailed};
}

ClientStep ClientCore::FailSession(const ReceivedReply& reply) {
  if (reply.code == kServiceClosing) listens_ = false;
  Answer answer = RemoteRefusal(phase_, reply);
  const Refusal why = JudgeRefusal(phase_, answer, lacks());
  return FailSession(why, std::move(answer));
}

ClientStep ClientCore::Begin() {
  HOLDFAST_CHECK(pending_.empty() && !ready_);
  if (options_.implicit_tls) {
    HOLDFAST_CHECK(options_.tls != TlsPolicy::kNone);
    phase_ = Phase::kStartTls;
    return {"", ClientStep::Next::kHandshake};
  }
  phase_ = Phase::kGreeting;
  return Await(Expect::kGreeting, "");
}

ClientStep ClientCore::OnGreeting(const ReceivedReply& reply) {
  if (reply.positive()) return SayHello();
  return FailSession(reply);
}

ClientStep ClientCore::SayHello() {
  phase_ = Phase::kEhlo;
  capabilities_ = Capabilities{};
  if (options_.lmtp) return Await(Expect::kEhlo, format("LHLO {}\r\n", options_.ehlo_name));
  if (options_.helo_only && !tls_active_) {
    return Await(Expect::kHelo, format("HELO {}\r\n", options_.ehlo_name));
  }
  return Await(Expect::kEhlo, format("EHLO {}\r\n", options_.ehlo_name));
}

ClientStep ClientCore::OnHello(const ReceivedReply& reply, bool ehlo) {
  if (reply.positive()) {
    if (ehlo) capabilities_ = ParseCapabilities(reply);
    return AfterHello();
  }
  // RFC 5321 3.2: an old server knows only HELO. Which 5yz it chose to say so does not matter.
  if (ehlo && reply.permanent() && !RequiresTls() && !options_.lmtp) {
    ehlo_refused_ = reply.code != kUnknownCommand && reply.code != kNotImplemented;
    return Await(Expect::kHelo, format("HELO {}\r\n", options_.ehlo_name));
  }
  return FailSession(reply);
}

ClientStep ClientCore::AfterHello() {
  const bool may_start = options_.tls != TlsPolicy::kNone && !options_.no_tls && !tls_refused_;
  if (!tls_active_ && may_start) {
    if (capabilities_.starttls) {
      phase_ = Phase::kStartTls;
      return Await(Expect::kStartTls, "STARTTLS\r\n");
    }
  }
  if (!tls_active_ && RequiresTls()) {
    phase_ = Phase::kStartTls;
    return FailSession({}, OwnAnswer(451, {4, 7, 4}, "TLS is required, but was not offered"));
  }
  if (options_.credentials && !authenticated_) return LogIn();
  ready_ = true;
  phase_ = Phase::kMail;
  return {"", ClientStep::Next::kReady};
}

ClientStep ClientCore::OnStartTls(const ReceivedReply& reply) {
  if (reply.positive()) return {"", ClientStep::Next::kHandshake};
  // 454 "TLS not available due to temporary reason" (RFC 3207 section 4), or whatever else: the
  // session goes on in clear if the policy allows it.
  if (RequiresTls() || reply.intermediate()) return FailSession(reply);
  tls_refused_ = true;
  return AfterHello();
}

ClientStep ClientCore::OnTls() {
  HOLDFAST_CHECK(phase_ == Phase::kStartTls && pending_.empty() && !tls_active_);
  tls_active_ = true;
  if (options_.implicit_tls) {
    phase_ = Phase::kGreeting;
    return Await(Expect::kGreeting, "");
  }
  // RFC 3207 4.2: whatever was learnt before the handshake is forgotten.
  return SayHello();
}

ClientStep ClientCore::LogIn() {
  phase_ = Phase::kAuth;
  if (!tls_active_) {
    return FailSession({}, OwnAnswer(451, {4, 7, 4}, "no password is sent without TLS"));
  }
  const ClientCredentials& mine = *options_.credentials;
  const std::vector<std::string>& offered = capabilities_.auth_mechanisms;
  const std::vector<std::string_view> known = LoginMechanisms(mine);
  while (next_mechanism_ < known.size()) {
    const std::string_view mechanism = known[next_mechanism_++];
    if (std::find(offered.begin(), offered.end(), mechanism) == offered.end()) continue;
    LoginBegun begun = BeginLogin(mechanism, mine);
    login_ = std::move(begun.dialogue);
    login_first_.reset();
    login_asked_ = false;
    std::string command = format("AUTH {}", mechanism);
    if (begun.first) {
      std::string first = Base64(*begun.first);
      if (command.size() + first.size() + 3 <= kCommandBytesMax) {
        command += " " + first;
      } else {
        login_first_ = std::move(first);
      }
    }
    return Await(Expect::kAuth, command + "\r\n");
  }
  if (login_refusal_) return FailSession({}, *std::move(login_refusal_));
  std::string names;
  for (const std::string_view name : known) {
    names += format("{}{}", names.empty() ? "" : name == known.back() ? " or " : ", ", name);
  }
  return FailSession(
      {},
      OwnAnswer(451, {4, 7, 4},
                offered.empty() ? "the server does not offer SMTP AUTH"
                                : format("the server does not offer SMTP AUTH with {}", names)));
}

std::string ClientCore::Redacted(std::string text) const {
  if (!options_.credentials || phase() < Phase::kAuth) return text;
  const ClientCredentials& mine = *options_.credentials;
  text = WithoutCredential(WithoutCredential(text, mine.password), mine.token);
  // The sender knows the envelope, and the address that a reply quotes shows whom it concerns.
  const auto has_user = [&mine](const std::string& address) {
    return address.find(mine.user) != std::string::npos;
  };
  std::string redacted = WithoutCredential(text, mine.user);
  if (redacted != text &&
      (has_user(transaction_.reverse_path) ||
       std::ranges::any_of(transaction_.recipients, has_user, &TransactionRecipient::mailbox)))
    return text;
  return redacted;
}

ReceivedReply ClientCore::Redacted(ReceivedReply reply) const {
  // A challenge is input for the mechanism, and is never shown.
  if (!options_.credentials || (phase() == Phase::kAuth && reply.intermediate())) return reply;
  for (std::string& line : reply.lines) line = Redacted(std::move(line));
  return reply;
}

ClientStep ClientCore::OnChallenge(const ReceivedReply& reply) {
  if (login_first_) {
    const std::string first = *std::exchange(login_first_, std::nullopt);
    return Await(Expect::kAuth, first + "\r\n");
  }
  login_asked_ = true;
  std::string challenge;
  if (!reply.lines.empty()) absl::Base64Unescape(ToAbsl(reply.lines.front()), &challenge);
  const std::optional<std::string> answer = login_->Answer(challenge);
  if (!answer) {
    return FailSession({},
                       OwnAnswer(451, {4, 7, 0}, "the server sent an unexpected AUTH challenge"));
  }
  return Await(Expect::kAuth, Base64(*answer) + "\r\n");
}

ClientStep ClientCore::OnAuth(const ReceivedReply& reply) {
  if (reply.intermediate()) return OnChallenge(reply);
  const std::unique_ptr<LoginDialogue> login = std::move(login_);
  if (reply.code == kNotThisMechanism) return LogIn();
  if (!reply.positive()) {
    // A connection limit says nothing about the credentials.
    if (reply.temporary() && RemoteRefusal(phase_, reply).meaning.cause == ReplyCause::kRate) {
      return FailSession(reply);
    }
    // Wrong credentials are our configuration's fault and must not bounce anybody's mail. Who is
    // refused by SCRAM before a question was asked may have no keys for it at this server, and get
    // in by the password itself.
    const bool may_lack_keys = !login->IsContent() && !login_asked_ && reply.permanent();
    if (!may_lack_keys) return FailSession({}, RemoteAnswer(reply));
    login_refusal_ = RemoteAnswer(reply);
    return LogIn();
  }
  if (!login->IsContent()) {
    return FailSession(
        {}, OwnAnswer(451, {4, 7, 0}, "the server did not prove that it knows the password"));
  }
  authenticated_ = true;
  return AfterHello();
}

}  // namespace holdfast::smtp
