// node/security/outbound_auth/token_life.h
// TokenLife decides when an OAuth token is fetched, and whether a login may use the cached one:
//
//   step = life.OnWanted(now, {.secrets = "12 7"});
//   if (step.fetch) ...;                  // then OnFetched() or OnNotFetched()
//   switch (step.answer) { kUse: ...; kWait: until it is fetched; kWhyNot: ... }
//
// A token is renewed after three quarters of its lifetime; logins keep using it meanwhile. A token
// that an SMTP server rejected is replaced once; a second rejection has another cause. After a
// failed fetch, the node backs off for kPause times the number of nodes, so that the cluster
// retries about once per kPause. A changed secret or an operator's test ends the backoff.
//
// Threads: a value; times are Clock::SinceBoot().
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>

namespace holdfast::node {

class TokenLife {
 public:
  static constexpr absl::Duration kPause = absl::Minutes(1);

  struct Want {
    std::string secrets = {};  // Changes whenever the credentials change.
    uint64_t refused = 0;      // Number of the token rejected for this login.
    bool by_person = false;    // An operator's test, which always fetches.
  };
  struct Step {
    enum class Answer { kUse, kWait, kWhyNot };
    Answer answer = Answer::kWhyNot;
    bool fetch = false;
  };

  Step OnWanted(absl::Duration now, const Want& want);
  void OnFetched(absl::Duration now, absl::Duration lifetime);
  void OnNotFetched(absl::Duration now, size_t nodes);

  // Whether a new token is worth trying after this one was rejected.
  bool IsOld(absl::Duration now, uint64_t number) const;
  // The cached token's number, from 1; 0 if there is no valid token.
  uint64_t Number(absl::Duration now) const { return now < ends_ ? number_ : 0; }
  // Identifies the credentials of the last fetch, successful or not.
  const std::string& secrets() const { return secrets_; }

 private:
  bool fetching_ = false;
  std::string secrets_;
  uint64_t number_ = 0;
  absl::Duration fetched_;
  absl::Duration renew_;
  absl::Duration ends_ = -absl::InfiniteDuration();
  absl::Duration backoff_until_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
