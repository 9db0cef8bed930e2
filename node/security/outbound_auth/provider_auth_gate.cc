#include "node/security/outbound_auth/provider_auth_gate.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/text.h"
#include "node/config/pool_settings.h"
#include "node/security/outbound_auth/login_name.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

// For so long an acceptance shows that the credentials are right.
constexpr absl::Duration kAcceptanceCountsFor = absl::Minutes(10);
// After a pause of the whole login, sources that were not refused get the first try.
constexpr absl::Duration kRefusedAddressDelay = absl::Seconds(5);

bool IsInAnyPool(const PolicySettings& policy, const std::string& address) {
  return policy.pools != nullptr &&
         std::ranges::any_of(policy.pools->by_name, [&](const auto& pool) {
           return std::ranges::any_of(pool.second.addresses, [&](const PoolAddress& one) {
             return one.ip.ToString() == address;
           });
         });
}

std::string RefusalAdvice(const LoginSettings& login, std::string_view answer) {
  if (login.oauth) return "check that the application may send as the login's user";
  const smtp::ReplyMeaning meaning = smtp::ClassifyReply(smtp::RecordedReply(answer));
  if (meaning.cause == smtp::ReplyCause::kAccount && meaning.explanation != nullptr)
    return std::string(meaning.explanation->advice);
  if (meaning.cause == smtp::ReplyCause::kClientAddress)
    return "allow this node's IP address there";
  return format("update the password with `holdfast secret set {}`", login.password_secret);
}

// Senders read this text in DSNs and events.
std::string InWords(const RouteSettings& route, LoginEnd end, std::string_view answer) {
  const LoginSettings& login = *route.login;
  if (end != LoginEnd::kRefused) {
    return format("cannot authenticate at {}:{} with the secret {}: {}", route.host, route.port,
                  login.secret_name(), answer);
  }
  return format("{}:{} rejected {} the secret {} ({}); {}", route.host, route.port,
                login.oauth ? "the OAuth token obtained with" : "SMTP AUTH with",
                login.secret_name(), answer, RefusalAdvice(login, answer));
}

}  // namespace

ProviderAuthGate::ProviderAuthGate(const Clock& clock, ReadSecret read,
                                   std::function<size_t()> nodes, TokenSource* tokens)
    : clock_(clock), read_(std::move(read)), nodes_(std::move(nodes)), tokens_(tokens) {}

absl::StatusOr<LoginSecret> ProviderAuthGate::Read(const LoginSettings& login) const {
  if (!read_) return absl::UnavailableError("this node has no secrets");
  HOLDFAST_ASSIGN_OR_RETURN(LoginSecret secret, read_(login.password_secret));
  if (login.user_secret.empty()) return secret;
  HOLDFAST_ASSIGN_OR_RETURN(LoginSecret user, read_(login.user_secret));
  secret.user = std::move(user.value);
  secret.version += user.version;  // Versions only grow, so the sum changes with either value.
  return secret;
}

absl::Duration ProviderAuthGate::PauseEnd() const {
  return clock_.SinceBoot() + kPause * static_cast<double>(std::max<size_t>(nodes_(), 1));
}

bool ProviderAuthGate::RefuseAddress(const RouteSettings& route, const LoginSource& source,
                                     std::string_view answer, Login* login) {
  login->accepted_from.erase(source.address);
  if (source.address.empty()) return false;
  RefusedAddress& refused = login->refused_from[source.address];
  const std::string why =
      format("{}:{} rejected SMTP AUTH from {} ({}); that address is not used there", route.host,
             route.port, source.address, answer);
  const bool is_new = refused.why != why;
  refused = {PauseEnd() + kRefusedAddressDelay, why};
  const auto is_recent = [now = clock_.SinceBoot()](const auto& one) {
    return now - one.second < kAcceptanceCountsFor;
  };
  const auto is_open = [login](const std::string& one) {
    return !login->refused_from.contains(one);
  };
  const bool has_other = std::ranges::any_of(login->accepted_from, is_recent) ||
                         (login->refused_from.size() < kRefusedAddressesMax &&
                          std::ranges::any_of(source.pool, is_open));
  if (has_other && is_new) Log(LogLevel::kWarn, "login_refused", {{"reason", why}});
  return has_other;
}

std::map<std::string, std::string> ProviderAuthGate::PausedAddresses(
    const RouteSettings& route) const {
  std::map<std::string, std::string> paused;
  MutexLock lock(mutex_);
  const auto found = logins_.find(LoginName(route));
  if (found == logins_.end()) return paused;
  for (const auto& [address, refused] : found->second.refused_from) {
    if (clock_.SinceBoot() < refused.until) paused[address] = refused.why;
  }
  return paused;
}

void ProviderAuthGate::Refuse(const std::string& name, Login* login, std::string why) {
  const absl::Duration now = clock_.SinceBoot();
  // Concurrent attempts report the same rejection.
  if (login->state == Login::State::kRefused && now < login->until) return;
  // Log only when the reason changes.
  if (login->why != why) Log(LogLevel::kWarn, "login_refused", {{"reason", why}});
  login->state = Login::State::kRefused;
  login->why = std::move(why);
  login->until = PauseEnd();
  updates_.push_back({name, login->until, login->why});
  has_updates_.store(true);
}

void ProviderAuthGate::Open(const std::string& name, Login* login) {
  if (login->state == Login::State::kRefused) {
    updates_.push_back({name, -absl::InfiniteDuration(), ""});
    has_updates_.store(true);
  }
  login->state = Login::State::kUnknown;
}

LoginPass ProviderAuthGate::MakePass(const RouteSettings& route, Login* login,
                                     const absl::StatusOr<LoginSecret>& secret) {
  const std::string name = LoginName(route);
  LoginPass pass;
  const uint64_t version = secret.ok() ? secret->version : 0;
  if (std::exchange(login->version, version) != version) {
    Open(name, login);
    // Tokens change by themselves, also after each rejection.
    if (!route.login->oauth) {
      login->refused_from.clear();
      login->accepted_from.clear();
    }
  }
  if (!secret.ok()) {
    Refuse(name, login, InWords(route, LoginEnd::kImpossible, Message(secret.status())));
    pass.status = absl::UnavailableError(ToAbsl(login->why));
    return pass;
  }
  if (login->state == Login::State::kRefused && clock_.SinceBoot() < login->until) {
    pass.status = absl::UnavailableError(ToAbsl(login->why));
    return pass;
  }
  pass.finds_out = login->state != Login::State::kOpen;
  pass.secret = *secret;
  return pass;
}

void ProviderAuthGate::Enter(const RouteSettings& route, std::function<void(LoginPass)> done,
                             const std::string& address) {
  if (!route.login->oauth) {
    return EnterWith(route, Read(*route.login), std::move(done), address);
  }
  HOLDFAST_CHECK(tokens_ != nullptr) << "an OAuth login requires a token source";
  LoginPass pass;
  TokenSource::Want want;
  {
    MutexLock lock(mutex_);
    const Login& login = logins_[LoginName(route)];
    want.refused = login.refused;
    // Do not fetch a token for a paused login.
    if (login.state == Login::State::kRefused && clock_.SinceBoot() < login.until) {
      pass.status = absl::UnavailableError(ToAbsl(login.why));
    }
  }
  if (!pass.status.ok()) return done(std::move(pass));
  tokens_->Ask(
      *route.login, want,
      [this, route, address, done = std::move(done)](const absl::StatusOr<LoginSecret>& token) {
        EnterWith(route, token, done, address);
      });
}

void ProviderAuthGate::EnterWith(const RouteSettings& route,
                                 const absl::StatusOr<LoginSecret>& secret,
                                 std::function<void(LoginPass)> done, const std::string& address) {
  LoginPass pass;
  {
    MutexLock lock(mutex_);
    Login& login = logins_[LoginName(route)];
    login.settings = *route.login;
    if (closed_ || absl::IsCancelled(secret.status())) {
      pass.status = absl::CancelledError("the node is stopping");
    } else {
      pass = MakePass(route, &login, secret);
    }
    const auto refused = login.refused_from.find(address);
    if (pass.status.ok() && refused != login.refused_from.end()) {
      pass.finds_out = clock_.SinceBoot() >= refused->second.until;
      if (!pass.finds_out) pass = {absl::UnavailableError(ToAbsl(refused->second.why)), {}, false};
    }
    if (pass.finds_out && std::exchange(login.trying, true)) {
      login.waiting.push_back({route, std::move(done), address});
      return;
    }
  }
  done(std::move(pass));
}

void ProviderAuthGate::PassOf(const RouteSettings& route, std::function<void(LoginPass)> done,
                              bool new_token) {
  const auto tell = [done = std::move(done)](const absl::StatusOr<LoginSecret>& secret) {
    LoginPass pass;
    pass.status = secret.status();
    if (secret.ok()) pass.secret = *secret;
    done(std::move(pass));
  };
  if (!route.login->oauth) return tell(Read(*route.login));
  HOLDFAST_CHECK(tokens_ != nullptr) << "an OAuth login requires a token source";
  tokens_->Ask(*route.login, {.refused = 0, .by_person = new_token}, tell);
}

void ProviderAuthGate::Leave(const RouteSettings& route, const LoginPass& pass, LoginEnd end,
                             std::string_view answer, const LoginSource& source) {
  std::vector<Waiting> waiting;
  {
    MutexLock lock(mutex_);
    const std::string name = LoginName(route);
    Login& login = logins_[name];
    if (pass.secret.version == login.version) {
      const bool by_token = route.login->oauth.has_value();
      if (end == LoginEnd::kAccepted) {
        login.refused = 0;
        login.refused_from.erase(source.address);
        login.accepted_from[source.address] = clock_.SinceBoot();
      }
      if (end == LoginEnd::kRefused && by_token) login.refused = login.version;
      if (end == LoginEnd::kRefused && by_token && tokens_->IsOld(*route.login, login.version)) {
        Open(name, &login);
      } else if (end == LoginEnd::kRefused || end == LoginEnd::kImpossible) {
        if (!RefuseAddress(route, source, answer, &login)) {
          Refuse(name, &login, InWords(route, end, answer));
        } else if (login.state == Login::State::kOpen) {
          login.state = Login::State::kUnknown;
        }
      } else if (end == LoginEnd::kAccepted || pass.finds_out) {
        // The host was unreachable, which is no reason to hold back other attempts here.
        Open(name, &login);
        login.state = Login::State::kOpen;
      }
      if (end == LoginEnd::kAccepted && !std::exchange(login.why, "").empty()) {
        Log(LogLevel::kInfo, "login_accepted",
            {{"user", route.login->secret_name()},
             {"remote", format("{}:{}", route.host, route.port)}});
      }
    }
    if (pass.finds_out) {
      login.trying = false;
      waiting.swap(login.waiting);
    }
  }
  for (Waiting& one : waiting) Enter(one.route, std::move(one.done), one.address);
}

bool ProviderAuthGate::IsRefused(const RouteSettings& route) const {
  MutexLock lock(mutex_);
  return FindRefused(route) != nullptr;
}

void ProviderAuthGate::Reopen(const RouteSettings& route) {
  MutexLock lock(mutex_);
  if (FindRefused(route) == nullptr) return;
  Login& login = logins_[LoginName(route)];
  Open(LoginName(route), &login);
  login.refused_from.clear();
}

bool ProviderAuthGate::HasUpdates(const LoginSettings& settings, uint64_t version) const {
  if (settings.oauth) return tokens_->HasUpdates(settings, version);
  const absl::StatusOr<LoginSecret> found = Read(settings);
  return version != (found.ok() ? found->version : 0);
}

void ProviderAuthGate::Tick() {
  struct Refused {
    std::string name;
    LoginSettings settings;
    uint64_t version;
  };
  std::vector<Refused> refused;
  {
    MutexLock lock(mutex_);
    for (const auto& [name, login] : logins_) {
      if (login.state != Login::State::kRefused) continue;
      refused.push_back({name, login.settings, login.version});
    }
  }
  for (const Refused& one : refused) {
    if (!HasUpdates(one.settings, one.version)) continue;
    MutexLock lock(mutex_);
    Login& login = logins_[one.name];
    if (login.version != one.version) continue;
    Open(one.name, &login);
    login.refused_from.clear();
  }
}

std::vector<LoginPause> ProviderAuthGate::TakeUpdates() {
  if (!has_updates_.exchange(false)) return {};
  MutexLock lock(mutex_);
  return std::exchange(updates_, {});
}

const ProviderAuthGate::Login* ProviderAuthGate::FindRefused(const RouteSettings& route) const {
  if (!route.login) return nullptr;
  const auto found = logins_.find(LoginName(route));
  const bool refused = found != logins_.end() && found->second.state == Login::State::kRefused;
  return refused ? &found->second : nullptr;
}

std::set<std::string> ProviderAuthGate::RefusingServers(const PolicySnapshot& policy) const {
  std::set<std::string> servers;
  MutexLock lock(mutex_);
  for (const auto& [key, route] : policy.settings().routes) {
    if (FindRefused(route) != nullptr) servers.insert(format("{}:{}", route.host, route.port));
  }
  return servers;
}

RefusedLoginMap ProviderAuthGate::Refused(const PolicySnapshot& policy) const {
  RefusedLoginMap refused;
  MutexLock lock(mutex_);
  for (const auto& [key, route] : policy.settings().routes) {
    const auto found = route.login ? logins_.find(LoginName(route)) : logins_.end();
    if (found == logins_.end()) continue;
    const auto& [name, login] = *found;
    if (login.state == Login::State::kRefused) {
      refused[name] = login.why;
      continue;
    }
    for (const auto& [address, one] : login.refused_from) {
      if (IsInAnyPool(policy.settings(), address)) refused[LoginNameFrom(route, address)] = one.why;
    }
  }
  return refused;
}

void ProviderAuthGate::Close() {
  std::vector<Waiting> waiting;
  {
    MutexLock lock(mutex_);
    closed_ = true;
    for (auto& [name, login] : logins_) {
      std::move(login.waiting.begin(), login.waiting.end(), std::back_inserter(waiting));
      login.waiting.clear();
    }
  }
  for (Waiting& one : waiting) one.done({absl::CancelledError("the node is stopping"), {}, false});
}

}  // namespace holdfast::node
