#include "node/security/auth/logins.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <gsasl.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"
#include "base/log.h"
#include "base/text.h"
#include "node/config/trust_settings.h"
#include "node/replication/records/record_store.h"
#include "node/security/auth/password.h"
#include "node/security/auth/user_keys.h"
#include "node/security/auth/users.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kSaltBytes = 16;
constexpr size_t kUnknownUserHashBytes = 20;
// The guide's filter for fail2ban matches it.
constexpr std::string_view kWrongPassword = "wrong user or password";

// What a client of PLAIN or LOGIN has sent.
struct CleartextLogin {
  std::string acts_for;
  std::string user;
  std::string password;
};

std::string TextOf(const char* text) { return text == nullptr ? std::string() : text; }

// The value of "p=..." and the like in a SCRAM message.
std::string_view Attribute(std::string_view message, std::string_view name) {
  const size_t at = message.rfind(name);
  return at == std::string_view::npos ? "" : message.substr(at + name.size());
}

// Whether the first message of SCRAM asks for a type of channel binding that we do not have.
bool AsksForOtherBinding(std::string_view first, const smtp::ChannelBindings& bindings) {
  if (first.starts_with("p=tls-exporter,")) return bindings.tls_exporter.empty();
  if (first.starts_with("p=tls-unique,")) return bindings.tls_unique.empty();
  return first.starts_with("p=");
}

bool IsAllowedNetwork(const record::User& user, const smtp::IpAddress& client) {
  return user.networks().empty() ||
         std::any_of(user.networks().begin(), user.networks().end(), [&](const std::string& text) {
           const std::optional<Network> network = Network::Parse(text);
           return network && Covers(*network, client);
         });
}

// For the log. An unknown name may be a mistyped password, so this repeats only stored text: the
// name of a user who may send as that address.
std::string DescribeUnknownName(const RecordSnapshot& records, const std::string& name) {
  const size_t at = name.rfind('@');
  if (at == std::string::npos) return "no such user";
  const std::string local_part = name.substr(0, at);
  const std::optional<record::User> user = FindUser(records, local_part);
  const auto allows = [&](const std::string& one) { return one == name || one == name.substr(at); };
  if (!user || std::ranges::none_of(user->senders(), allows))
    return "no such user; the name has a domain";
  return format("no such user; the name is an address of the user {}", local_part);
}

}  // namespace

// The password with which a session has authenticated; see LoginStep::is_valid.
class Logins::Credential {
 public:
  Credential(const Logins& logins, const AuthThrottle::Try& login, record::PasswordKeys password,
             std::string dn, std::string imported_hash)
      : logins_(&logins),
        login_(login),
        password_(std::move(password)),
        dn_(std::move(dn)),
        imported_hash_(std::move(imported_hash)) {}

  bool operator()() {
    const std::shared_ptr<const RecordSnapshot> records = logins_->records_.Current();
    const RecordRow* const row = records->Find(kUserKind, login_.user);
    if (row == nullptr) return true;  // Admission refuses its mail, and says why.
    if (row->version != login_.version && !Follow(*records, *row)) return false;
    login_.version = row->version;
    return password_.ends_us() == 0 ||
           logins_->clock_.Now() < absl::FromUnixMicros(password_.ends_us());
  }

 private:
  // False if the changed user has no longer this password or this network.
  bool Follow(const RecordSnapshot& records, const RecordRow& row) {
    const std::optional<record::User> user = FindUser(records, login_.user);
    if (!user || !IsAllowedNetwork(*user, login_.client) || user->directory_dn() != dn_)
      return false;
    if (!user->directory().empty()) return true;
    const absl::StatusOr<std::string> secret = RecordStore::Secret(row, logins_->keys_);
    record::UserKeys keys;
    if (!secret.ok() || !keys.ParseFromString(*secret)) return false;
    if (!imported_hash_.empty() && keys.imported_hash() == imported_hash_) return true;
    for (const record::PasswordKeys& one : keys.passwords()) {
      if (one.stored_key() != password_.stored_key()) continue;
      password_ = one;
      return true;
    }
    return false;
  }

  const Logins* logins_;
  AuthThrottle::Try login_;
  record::PasswordKeys password_;
  std::string dn_;             // Of a directory user.
  std::string imported_hash_;  // Valid until it is replaced, normally by `password_`.
};

// One SASL exchange. libgsasl runs the mechanism and calls On() for the properties that it needs.
class Logins::Exchange final : public smtp::LoginExchange {
 public:
  Exchange(Logins& logins, std::string_view mechanism, const smtp::ClientFacts& client,
           const smtp::ChannelBindings& bindings)
      : logins_(logins),
        mechanism_(mechanism),
        bindings_(bindings),
        records_(logins.records_.Current()) {
    const int begun = gsasl_server_start(logins.sasl_, mechanism_.c_str(), &session_);
    HOLDFAST_CHECK(begun == GSASL_OK) << mechanism_ << ": " << gsasl_strerror(begun);
    gsasl_session_hook_set(session_, this);
    try_.client = client.address;
    try_.unnamed = client.unnamed;
  }
  ~Exchange() override { gsasl_finish(session_); }

  smtp::LoginStep Next(std::optional<std::string_view> response) override;
  int On(Gsasl_property wanted);

 private:
  // Looks up the user. False: the client is throttled for this user.
  bool Learn(const std::string& user);
  bool CheckPassword();
  // If `input` completes the credentials of a user who needs SlowLogins.
  std::optional<CleartextLogin> SlowLoginOf(const std::string& input) const;
  smtp::LoginStep StartSlowCheck(CleartextLogin login);
  smtp::LoginStep FinishSlowCheck();
  // Why the user may not log in, whatever the password. Empty: there is no such reason.
  std::string_view Obstacle(const std::string& acts_for) const;
  int Step(const std::string& input, std::string* output);
  // SCRAM: the keys that the client's proof was made with; the newest ones if none fit.
  const record::PasswordKeys& ProvenKeys() const;
  smtp::LoginStep Finish(bool proven);
  smtp::LoginStep Fail(std::string_view why);
  // The reply of Fail(), without a failure in the throttle.
  smtp::LoginStep RefuseAsWrong(std::string_view why);
  smtp::LoginStep DeclineBinding() const;
  smtp::LoginStep Refuse(std::string_view why, const smtp::Reply& reply) const;

  Logins& logins_;
  const std::string mechanism_;
  const smtp::ChannelBindings bindings_;
  const std::shared_ptr<const RecordSnapshot> records_;
  Gsasl_session* session_ = nullptr;
  std::vector<std::string> messages_;  // From both sides, in order; no empty ones.
  bool accepted_ = false;              // The server's signature is still to be sent.

  // Set once the client has sent the user name.
  AuthThrottle::Try try_;
  absl::Duration wait_;
  std::string name_;          // Empty: no such user.
  std::string unknown_name_;  // See DescribeUnknownName().
  std::optional<record::User> user_;
  record::UserKeys keys_;
  std::optional<record::PasswordKeys> matched_;  // By a password in the clear.
  absl::Status unreadable_;

  absl::Duration answered_;  // Clock::SinceBoot() at the client's last response.
  // What a pending step waits for: a check, or the time to send a refusal.
  std::shared_ptr<SlowLogins::Check> slow_check_;
  std::optional<smtp::LoginStep> delayed_;
};

smtp::LoginStep Logins::Exchange::Next(std::optional<std::string_view> response) {
  if (delayed_) return *std::exchange(delayed_, std::nullopt);
  if (slow_check_ != nullptr) return FinishSlowCheck();
  if (accepted_) return Finish(true);
  answered_ = logins_.clock_.SinceBoot();
  const std::string input(response.value_or(""));
  if (std::optional<CleartextLogin> login = SlowLoginOf(input))
    return StartSlowCheck(*std::move(login));
  // libgsasl would ask for it again and again.
  if (response && input.empty() && mechanism_ == "PLAIN") return Fail("an empty login");
  if (mechanism_.ends_with("-PLUS") && messages_.empty() && AsksForOtherBinding(input, bindings_)) {
    return DeclineBinding();
  }
  std::string challenge;
  // Some clients send the user name as the initial response, but libgsasl prompts first.
  if (mechanism_ == "LOGIN" && messages_.empty() && !input.empty()) Step("", &challenge);
  if (!input.empty()) messages_.push_back(input);
  const int code = Step(input, &challenge);
  const bool may_go_on = code == GSASL_OK || code == GSASL_NEEDS_MORE;
  if (!may_go_on || wait_ > absl::ZeroDuration()) return Finish(false);
  // A 235 reply cannot carry additional data (RFC 4954 section 4), so it is sent as a challenge.
  accepted_ = code == GSASL_OK;
  if (accepted_ && challenge.empty()) return Finish(true);
  // Some devices expect these exact prompts.
  if (mechanism_ == "LOGIN") {
    challenge = challenge.starts_with("User") ? "Username:" : "Password:";
  }
  if (!challenge.empty()) messages_.push_back(challenge);
  smtp::LoginStep step;
  step.challenge = std::move(challenge);
  return step;
}

int Logins::Exchange::Step(const std::string& input, std::string* output) {
  char* bytes = nullptr;
  size_t count = 0;
  const int code = gsasl_step(session_, input.data(), input.size(), &bytes, &count);
  *output = bytes == nullptr ? "" : std::string_view(bytes, count);
  gsasl_free(bytes);
  return code;
}

int Logins::Exchange::On(Gsasl_property wanted) {
  const auto set = [this](Gsasl_property property, const std::string& value) {
    return gsasl_property_set(session_, property, value.c_str());
  };
  switch (wanted) {
    case GSASL_VALIDATE_SIMPLE:
      return CheckPassword() ? GSASL_OK : GSASL_AUTHENTICATION_ERROR;
    case GSASL_SCRAM_ITER:
    case GSASL_SCRAM_SALT:
      if (!Learn(TextOf(gsasl_property_fast(session_, GSASL_AUTHID)))) {
        return GSASL_AUTHENTICATION_ERROR;
      }
      set(GSASL_SCRAM_ITER, std::to_string(keys_.iterations()));
      return set(GSASL_SCRAM_SALT, Base64(keys_.salt()));
    case GSASL_SCRAM_STOREDKEY:
    case GSASL_SCRAM_SERVERKEY: {
      const record::PasswordKeys& proven = ProvenKeys();
      set(GSASL_SCRAM_STOREDKEY, Base64(proven.stored_key()));
      return set(GSASL_SCRAM_SERVERKEY, Base64(proven.server_key()));
    }
    case GSASL_CB_TLS_EXPORTER:
      if (bindings_.tls_exporter.empty()) return GSASL_NO_CALLBACK;
      return set(wanted, Base64(bindings_.tls_exporter));
    case GSASL_CB_TLS_UNIQUE:
      if (bindings_.tls_unique.empty()) return GSASL_NO_CALLBACK;
      return set(wanted, Base64(bindings_.tls_unique));
    default:
      return GSASL_NO_CALLBACK;
  }
}

// An unknown user takes the same code path, with random keys that no password matches.
bool Logins::Exchange::Learn(const std::string& user) {
  const std::string name = UserName(user);
  user_ = FindUser(*records_, name);
  if (user_) {
    name_ = name;
    try_.user = name;
    const RecordRow& row = *records_->Find(kUserKind, name);
    try_.version = row.version;
    const absl::StatusOr<std::string> secret =
        user_->directory().empty() ? RecordStore::Secret(row, logins_.keys_) : std::string();
    unreadable_ = secret.status();
    if (secret.ok() && keys_.ParseFromString(*secret)) {
      DropEndedPasswords(logins_.clock_.Now(), &keys_);
    }
  }
  if (keys_.salt().empty()) {
    const RecordRow* const row = records_->Find(kSaltsKind, kSaltsName);
    const absl::StatusOr<std::string> salts =
        row == nullptr ? logins_.own_salts_ : RecordStore::Secret(*row, logins_.keys_);
    keys_.set_salt(HmacSha256(salts.ok() ? *salts : logins_.own_salts_, name.empty() ? user : name)
                       .substr(0, kSaltBytes));
    keys_.set_iterations(kScramIterations);
  }
  if (name_.empty()) {
    unknown_name_ = DescribeUnknownName(*records_, name);
    try_.user = kNobodysMark + absl::BytesToHexString(ToAbsl(HmacSha256(keys_.salt(), "guard")))
                                   .substr(0, kUnknownUserHashBytes);
  }
  if (keys_.passwords().empty()) {
    record::PasswordKeys& decoy = *keys_.add_passwords();
    decoy.set_stored_key(RandomBytes(32));
    decoy.set_server_key(RandomBytes(32));
  }
  wait_ = logins_.throttle_.WaitOf(try_, logins_.clock_.Now());
  return wait_ == absl::ZeroDuration();
}

bool Logins::Exchange::CheckPassword() {
  const std::string user = TextOf(gsasl_property_fast(session_, GSASL_AUTHID));
  if (!Learn(user)) return false;
  const absl::StatusOr<std::string> password =
      PreparedPassword(TextOf(gsasl_property_fast(session_, GSASL_PASSWORD)));
  const ScramKeys keys = KeysOf(password.value_or("-"), keys_.salt(), keys_.iterations());
  for (const record::PasswordKeys& one : keys_.passwords()) {
    if (SameBytes(one.stored_key(), keys.stored_key)) matched_ = one;
  }
  return matched_ && password.ok();
}

// libgsasl would normalize or refuse the password, but a directory or hash needs its exact bytes.
// What is not recognized here goes to libgsasl, and matches no key of such a user.
std::optional<CleartextLogin> Logins::Exchange::SlowLoginOf(const std::string& input) const {
  const std::vector<std::string> parts = absl::StrSplit(input, '\0');
  CleartextLogin login;
  if (mechanism_ == "PLAIN" && parts.size() == 3) {
    login = {parts[0], parts[1], parts[2]};
  } else if (mechanism_ == "LOGIN" && parts.size() == 1 && messages_.size() >= 2 &&
             messages_.back() == "Password:") {
    login = {"", messages_[messages_.size() - 2], input};
  }
  // A bind without a password can succeed as anonymous (RFC 4513 section 5.1.2).
  if (login.password.empty() || login.password.size() > kPasswordBytesMax) return std::nullopt;
  const std::optional<record::User> user = FindUser(*records_, UserName(login.user));
  if (!user || !NeedsCleartext(*user)) return std::nullopt;
  return login;
}

smtp::LoginStep Logins::Exchange::StartSlowCheck(CleartextLogin login) {
  if (!Learn(login.user) || logins_.is_removed_() || !unreadable_.ok()) return Finish(false);
  // Before the bind, so that a client who cannot log in cannot lock the account either.
  if (const std::string_view why = Obstacle(login.acts_for); !why.empty()) return Fail(why);
  slow_check_ = std::make_shared<SlowLogins::Check>(SlowLogins::Check{
      try_, *user_, keys_, RecordStore::AuthorOf(*records_->Find(kUserKind, name_)),
      std::move(login.password)});
  smtp::LoginStep step;
  step.pending = smtp::PendingLogin{
      SlowLogins::kTimeout,
      [this](const std::function<void()>& wake) { logins_.slow_.Start(slow_check_, wake); }};
  return step;
}

smtp::LoginStep Logins::Exchange::FinishSlowCheck() {
  const SlowLogins::Verdict verdict = std::exchange(slow_check_, nullptr)
                                          ->verdict.Wait(absl::ZeroDuration())
                                          .value_or(SlowLogins::Verdict{absl::DeadlineExceededError(
                                              "the password was not checked in time")});
  wait_ = verdict.wait;
  matched_ = verdict.keys;
  if (verdict.status.ok() || wait_ > absl::ZeroDuration()) return Finish(verdict.status.ok());
  if (absl::IsUnauthenticated(verdict.status)) return RefuseAsWrong(kWrongPassword);
  if (absl::IsPermissionDenied(verdict.status)) return Fail(Message(verdict.status));
  return Refuse(Message(verdict.status),
                {454,
                 {4, 7, 0},
                 smtp::RefusalReason::kBadLogin,
                 "Temporary authentication failure: the password cannot be checked now"});
}

std::string_view Logins::Exchange::Obstacle(const std::string& acts_for) const {
  if (!acts_for.empty() && UserName(acts_for) != name_)
    return "authorization identity differs from the user";
  if (!IsAllowedNetwork(*user_, try_.client)) return "not from this network";
  return user_->absent_from_directory() ? "the directory no longer lists the user" : "";
}

const record::PasswordKeys& Logins::Exchange::ProvenKeys() const {
  if (keys_.passwords_size() > 1 && messages_.size() == 3) {
    // RFC 5802 section 3: client-first-message-bare, server-first-message, the final one without
    // its proof.
    std::string_view first = messages_[0];
    for (int i = 0; i < 2; ++i) first.remove_prefix(std::min(first.find(',') + 1, first.size()));
    const std::string_view last = messages_[2];
    const std::string said =
        format("{},{},{}", first, messages_[1], last.substr(0, last.rfind(",p=")));
    std::string proof;
    absl::Base64Unescape(ToAbsl(Attribute(last, ",p=")), &proof);
    for (const record::PasswordKeys& one : keys_.passwords()) {
      if (ProofFits(proof, said, one.stored_key())) return one;
    }
  }
  return keys_.passwords(0);
}

smtp::LoginStep Logins::Exchange::Finish(bool proven) {
  if (wait_ > absl::ZeroDuration()) {
    const int64_t minutes = absl::ToInt64Minutes(wait_ + absl::Seconds(59));
    return Refuse("too many failures", {454,
                                        {4, 7, 0},
                                        smtp::RefusalReason::kBadLogin,
                                        format("Too many failed logins from your address; try "
                                               "again in {} minute{}",
                                               minutes, minutes == 1 ? "" : "s")});
  }
  if (logins_.is_removed_()) {
    return Refuse("this node was removed",
                  {454,
                   {4, 7, 0},
                   smtp::RefusalReason::kBadLogin,
                   "Temporary authentication failure: this node was removed"});
  }
  if (!name_.empty() && !unreadable_.ok()) {
    return Refuse(Message(unreadable_),
                  {454,
                   {4, 7, 0},
                   smtp::RefusalReason::kBadLogin,
                   "Temporary authentication failure: this node cannot verify passwords"});
  }
  if (user_ && NeedsCleartext(*user_) && mechanism_.starts_with("SCRAM"))
    return RefuseAsWrong("the user needs PLAIN or LOGIN");
  if (!proven || !user_) return Fail(kWrongPassword);
  const std::string acts_for = TextOf(gsasl_property_fast(session_, GSASL_AUTHZID));
  // Only the log gives the reason: a thief must not learn that the password is correct.
  if (const std::string_view why = Obstacle(acts_for); !why.empty()) return Fail(why);
  if (user_->stopped()) {
    return Refuse("the user is stopped", {454,
                                          {4, 7, 0},
                                          smtp::RefusalReason::kBadLogin,
                                          format("{} is stopped; contact your postmaster", name_)});
  }
  ++logins_.accepted_;
  logins_.throttle_.OnSuccess(try_, logins_.clock_.Now());
  smtp::LoginStep step;
  step.user = name_;
  step.is_valid = Credential(logins_, try_, matched_.value_or(ProvenKeys()), user_->directory_dn(),
                             keys_.imported_hash());
  return step;
}

smtp::LoginStep Logins::Exchange::Fail(std::string_view why) {
  logins_.throttle_.OnFailure(try_, logins_.clock_.Now());
  return RefuseAsWrong(why);
}

smtp::LoginStep Logins::Exchange::RefuseAsWrong(std::string_view why) {
  smtp::LoginStep refusal = Refuse(why, {535,
                                         {5, 7, 8},
                                         smtp::RefusalReason::kBadLogin,
                                         "Authentication failed: user or password is wrong"});
  if (mechanism_.starts_with("SCRAM")) return refusal;  // It takes the same time for every name.
  const absl::Duration delay =
      logins_.slow_.RefusalDelay(records_) - (logins_.clock_.SinceBoot() - answered_);
  if (delay <= absl::ZeroDuration()) return refusal;
  delayed_ = std::move(refusal);
  smtp::LoginStep step;
  step.pending = smtp::PendingLogin{delay};
  return step;
}

// SMTP cannot advertise binding types, so clients try theirs and then fall back to another
// mechanism. No password was checked: this is not a failed login (RFC 5802 section 7).
smtp::LoginStep Logins::Exchange::DeclineBinding() const {
  Log(LogLevel::kInfo, "login_binding_unsupported",
      {{try_.unnamed ? "proxy" : "client", try_.client.ToString()}, {"mechanism", mechanism_}});
  smtp::LoginStep step;
  step.refusal =
      smtp::Reply(504, {5, 5, 4}, smtp::RefusalReason::kSyntax,
                  "Unsupported channel binding type; use tls-exporter or another mechanism");
  return step;
}

// Unknown user names are not logged, because they may be mistyped passwords. A load balancer is
// logged as `proxy`, so that fail2ban does not ban it.
smtp::LoginStep Logins::Exchange::Refuse(std::string_view why, const smtp::Reply& reply) const {
  ++logins_.refused_;
  Log(LogLevel::kWarn, "login_failed",
      {{try_.unnamed ? "proxy" : "client", try_.client.ToString()},
       {"user", name_},
       {"mechanism", mechanism_},
       {"reason", why},
       {"detail", unknown_name_}});
  smtp::LoginStep step;
  step.refusal = reply;
  step.failed_user = name_;
  return step;
}

Logins::Logins(const RecordHolder& records, SecretKeys& keys, const Clock& clock,
               std::function<bool()> is_removed, SlowLogins::Directories directories)
    : records_(records),
      keys_(keys),
      clock_(clock),
      is_removed_(std::move(is_removed)),
      own_salts_(RandomBytes(32)),
      slow_(std::move(directories), throttle_, clock) {
  HOLDFAST_CHECK(gsasl_init(&sasl_) == GSASL_OK) << "libgsasl doesn't start";
  gsasl_callback_set(sasl_, [](Gsasl*, Gsasl_session* session, Gsasl_property wanted) {
    auto* const exchange = static_cast<Exchange*>(gsasl_session_hook_get(session));
    return exchange == nullptr ? static_cast<int>(GSASL_NO_CALLBACK) : exchange->On(wanted);
  });
}

Logins::~Logins() { gsasl_done(sasl_); }

std::vector<std::string> Logins::Mechanisms(bool bound) const {
  if (records_.Current()->All(kUserKind).empty()) return {};
  std::vector<std::string> mechanisms;
  for (const std::string_view name : kAuthMechanisms) {
    if (bound || !name.ends_with("-PLUS")) mechanisms.emplace_back(name);
  }
  return mechanisms;
}

std::unique_ptr<smtp::LoginExchange> Logins::Begin(std::string_view mechanism,
                                                   const smtp::ClientFacts& client,
                                                   const smtp::ChannelBindings& bindings) {
  return std::make_unique<Exchange>(*this, mechanism, client, bindings);
}

}  // namespace holdfast::node
