// node/security/outbound_auth/tokens.h
// Tokens fetches, caches and renews the OAuth tokens of routes. It is the I/O shell around
// TokenLife and token_request.h.
//
// Each node fetches its own tokens, about once an hour. Sharing them would require writing them to
// the Raft log, which keeps secrets on disk. Logins that differ only in their user share a token,
// unless it is issued for that user.
//
// When the server rotates a refresh token, the new one is committed to the cluster. Until then it
// is used from memory, because the old one may already be invalid.
//
// Threads:  thread-safe. Call Stop() before the Raft log stops; it completes all waiting calls.
// Lifetime: everything in Parts outlives it.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/common/https_client.h"
#include "node/replication/records/token_source.h"
#include "node/security/outbound_auth/token_life.h"
#include "node/security/outbound_auth/token_request.h"

namespace holdfast::node {

class Tokens final : public TokenSource {
 public:
  struct Parts {
    const Clock& clock;
    std::function<void(HttpsRequest, HttpsClient::Done)> fetch;
    ReadSecret read;
    // Replaces the secret and waits for the commit. kAborted if its version is no longer `version`.
    std::function<absl::Status(const std::string& name, uint64_t version, const std::string& value)>
        replace;
    std::function<size_t()> nodes;  // Number of nodes that share the retries.
  };
  explicit Tokens(Parts parts) : parts_(std::move(parts)) {}
  ~Tokens() override { Stop(); }

  void Ask(const LoginSettings& login, const Want& want, Done done) override;
  bool IsOld(const LoginSettings& login, uint64_t version) override;
  bool HasUpdates(const LoginSettings& login, uint64_t version) override;

  // Call after the HTTPS client has stopped.
  void Stop();

 private:
  struct Secrets {
    TokenSecrets values;
    std::string versions;
  };
  struct Token {
    TokenLife life;
    std::string value;
    std::string why;  // Why the last fetch failed.
    std::vector<Done> waiting;
    // The newest refresh token, which is used while the stored one is among its predecessors.
    std::string refresh;
    std::deque<std::string> predecessors;  // Oldest first, and limited in number.
    bool is_storing = false;
    // These stay among the predecessors: the secret's value, and the one that may replace it.
    std::string stored;
    std::string proposed;
  };

  absl::StatusOr<Secrets> Read(const OAuthSettings& oauth) const;
  void Fetch(const LoginSettings& login, const Secrets& secrets);
  void OnAnswer(const LoginSettings& login, const Secrets& secrets,
                const absl::StatusOr<TokenAnswer>& answer);
  // Runs until the newest refresh token of `key` is the value of the secret `name`.
  void Store(const std::string& key, const std::string& name);

  const Parts parts_;
  std::atomic<bool> stopping_{false};
  Mutex mutex_;
  std::map<std::string, Token> tokens_ ABSL_GUARDED_BY(mutex_);  // By KeyOf().
  // Stores refresh tokens. Created on first use.
  std::unique_ptr<ThreadContext> storing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
