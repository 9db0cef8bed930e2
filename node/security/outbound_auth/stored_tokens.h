// node/security/outbound_auth/stored_tokens.h
// Connects Tokens to an HTTPS client and to the secrets in the cluster's record store.
// Threads:  thread-safe.
// Lifetime: `records` is created before the first login and destroyed after Stop(). Call Stop()
//           before the Raft log stops.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "base/clock.h"
#include "node/common/https_client.h"
#include "node/replication/records/record_store.h"
#include "node/security/outbound_auth/tokens.h"

namespace holdfast::node {

class StoredTokens {
 public:
  StoredTokens(const Clock& clock, const std::unique_ptr<RecordStore>& records,
               std::function<size_t()> nodes);

  TokenSource& source() { return tokens_; }
  void Stop();

 private:
  HttpsClient https_;
  Tokens tokens_;
};

}  // namespace holdfast::node
