// node/security/outbound_auth/provider_auth_gate.h
// ProviderAuthGate supplies the passwords and tokens for SMTP AUTH at providers, and keeps rejected
// credentials from being retried for every message: only the operator can fix them, and providers
// lock accounts after repeated failures.
//
//   gate.Enter(route, [](LoginPass pass) { ... });   // before connecting
//   gate.Leave(route, pass, LoginEnd::kRefused, "535 5.7.8 no");
//
// While a login is untested, or due for a retry, one attempt probes it and the others wait for the
// result. After a rejection, the login is paused for kPause times the number of nodes, so that the
// cluster as a whole retries about once per kPause. A new value of the secret ends the pause. A
// rejected token is first replaced, and the new one is tried.
//
// A rejection from an address of an IP pool pauses only that address, whatever the reply says, if
// another source may work: one that was accepted lately, or an untried one of that pool.
//
// Threads:  thread-safe. `done` runs once, on any thread, possibly inside Enter().
// Lifetime: the constructor's arguments outlive it. Close() completes all waiting calls.
// Limits:   logins are bounded by the policies, and waiters by the number of attempts.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/config/settings.h"
#include "node/replication/control/policy.h"
#include "node/replication/records/token_source.h"

namespace holdfast::node {

// Permission to authenticate, with the credentials.
struct LoginPass {
  // kUnavailable: the login is paused. The message tells the operator what to do.
  absl::Status status;
  LoginSecret secret;
  bool finds_out = false;  // This attempt is the probe that others wait for.
};

enum class LoginEnd {
  kAccepted,
  kRefused,     // The user or the password is wrong.
  kImpossible,  // No supported mechanism is offered, or the server cannot verify logins now.
  kUnknown,     // The attempt ended before authentication.
};

// Where an attempt authenticates from. Outside IP pools both members are empty.
struct LoginSource {
  std::string address;
  std::vector<std::string> pool;  // Its usable addresses.
};

// A paused login.
struct LoginPause {
  std::string login;     // LoginName().
  absl::Duration until;  // Since boot. A past time means that the pause has ended.
  std::string why;
};

// By LoginName() or LoginNameFrom(): why the login was refused, and what to do.
using RefusedLoginMap = std::map<std::string, std::string>;

class ProviderAuthGate {
 public:
  static constexpr absl::Duration kPause = absl::Minutes(1);
  // After rejections from so many addresses, and no acceptance, the credentials count as wrong.
  static constexpr size_t kRefusedAddressesMax = 4;

  // `nodes`: the number of nodes that share the retries. Both functions are called on any thread.
  // `tokens` may be null if no login uses OAuth.
  ProviderAuthGate(const Clock& clock, ReadSecret read, std::function<size_t()> nodes,
                   TokenSource* tokens = nullptr);

  // The route must have a login. `address`: as in LoginSource.
  void Enter(const RouteSettings& route, std::function<void(LoginPass)> done,
             const std::string& address = "");
  // For a test: ignores any pause, and passes on the underlying error instead of kUnavailable.
  void PassOf(const RouteSettings& route, std::function<void(LoginPass)> done,
              bool new_token = true);
  // Call once after each granted Enter(). `answer`: the server's reply, or why AUTH was not sent.
  void Leave(const RouteSettings& route, const LoginPass& pass, LoginEnd end,
             std::string_view answer, const LoginSource& source = {});
  // The pool addresses from which the route's login is paused, and why.
  std::map<std::string, std::string> PausedAddresses(const RouteSettings& route) const;

  // Whether the last use of the route's login failed.
  bool IsRefused(const RouteSettings& route) const;
  // Ends the pause of the route's login, which may work again.
  void Reopen(const RouteSettings& route);

  // Call often. Checks whether the secrets of rejected logins have changed.
  static constexpr absl::Duration kTickInterval = absl::Milliseconds(250);
  void Tick();
  // Pauses that began or ended since the last call.
  std::vector<LoginPause> TakeUpdates();
  // The logins of this policy whose last attempt was refused.
  RefusedLoginMap Refused(const PolicySnapshot& policy) const;
  // The distinct servers of those logins, as "smtp.example:587".
  std::set<std::string> RefusingServers(const PolicySnapshot& policy) const;
  // Cancels all waiting and future Enter() calls.
  void Close();

 private:
  struct Waiting {
    RouteSettings route;
    std::function<void(LoginPass)> done;
    std::string address;
  };
  struct RefusedAddress {
    absl::Duration until;
    std::string why;
  };
  struct Login {
    enum class State { kUnknown, kOpen, kRefused };
    State state = State::kUnknown;
    uint64_t version = 0;  // The version of the secret or token that `state` refers to; 0 if none.
    LoginSettings settings;  // Source of the secret or token.
    uint64_t refused = 0;    // The last token rejected since the last success.
    bool trying = false;     // A probe is in progress.
    absl::Duration until;    // The end of the pause, with kRefused.
    std::string why;
    std::vector<Waiting> waiting;
    // The last result from each LoginSource::address: a rejection, or the time of an acceptance.
    std::map<std::string, RefusedAddress> refused_from;
    std::map<std::string, absl::Duration> accepted_from;
  };

  // nullptr unless the login's last use was rejected.
  const Login* FindRefused(const RouteSettings& route) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The password, and the user name if that is a secret too.
  absl::StatusOr<LoginSecret> Read(const LoginSettings& login) const;
  void EnterWith(const RouteSettings& route, const absl::StatusOr<LoginSecret>& secret,
                 std::function<void(LoginPass)> done, const std::string& address);
  absl::Duration PauseEnd() const;
  // Returns whether another source may work, so that the login as a whole is not paused.
  bool RefuseAddress(const RouteSettings& route, const LoginSource& source, std::string_view answer,
                     Login* login) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool HasUpdates(const LoginSettings& settings, uint64_t version) const;
  LoginPass MakePass(const RouteSettings& route, Login* login,
                     const absl::StatusOr<LoginSecret>& secret)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Open(const std::string& name, Login* login) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Refuse(const std::string& name, Login* login, std::string why)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  const ReadSecret read_;
  const std::function<size_t()> nodes_;
  TokenSource* const tokens_;
  std::atomic<bool> has_updates_{false};
  mutable Mutex mutex_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::string, Login> logins_ ABSL_GUARDED_BY(mutex_);
  std::vector<LoginPause> updates_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
