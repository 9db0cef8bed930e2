// node/outbound/suppression/suppression_frontend.h
// SuppressionFrontend holds the parts of suppression that a daemon has and the simulation lacks:
// the token keys, and the access to the table for operators, the HTTP API and feedback. On the
// control group's leader it creates the first token key as soon as a stream needs one.
//
// Threads:  thread-safe.
// Lifetime: everything in Parts outlives it; this object outlives the last attempt.
#pragma once

#include <absl/time/time.h>

#include <atomic>

#include "base/status.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

class PolicyHolder;
class RecordStore;
struct ChangeNote;

class SuppressionFrontend {
 public:
  struct Parts : NodeEnv {
    TableStore& tables;
    RecordStore& record_store;
    SecretKeys& secrets;
    // See Suppressions::Parts.
    std::function<absl::Status()> may_stamp;
    std::function<absl::Status()> may_grow;
  };
  explicit SuppressionFrontend(const Parts& parts);

  TokenKeys& keys() { return keys_; }
  Suppressions& suppressions() { return suppressions_; }
  const Parts& parts() const { return parts_; }

  // Blocks. Mail that is accepted from now on gets its tokens from the new key.
  absl::Status AddKey(const ChangeNote& note, absl::Time deadline);
  // Creates the first key if a stream needs one, and may block for a few seconds. The control
  // group's leader does this by itself, but only at its next pass.
  void EnsureKey();

 private:
  bool LacksKey() const;

  const Parts parts_;
  TokenKeys keys_;
  Suppressions suppressions_;
  std::atomic<bool> is_creating_{false};
};

}  // namespace holdfast::node
