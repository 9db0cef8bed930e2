// node/outbound/suppression/suppression_frontend.h
// SuppressionFrontend holds the parts of suppression that a daemon has and the simulation lacks:
// the token keys, and the access to the table for operators, the HTTP API and feedback. On the
// control group's leader it creates the first token key as soon as a stream needs one.
//
// Threads:  thread-safe. Tick() is called from the node's ticker.
// Lifetime: everything in Parts outlives Stop(); this object outlives the last attempt.
#pragma once

#include <absl/time/time.h>

#include <future>

#include "base/mutex.h"
#include "base/status.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/outbound/suppression/token_keys.h"

namespace holdfast::node {

class PolicyHolder;
class RecordStore;
struct ChangeNote;

class SuppressionFrontend {
 public:
  struct Parts {
    TableStore& tables;
    RecordStore& record_store;
    const RecordHolder& records;
    SecretKeys& secrets;
    const PolicyHolder& policy;
    const FeatureLevel& level;
    const Clock& clock;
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

  void Tick();
  // Waits for a key that is being created.
  void Stop();

 private:
  bool LacksKey() const;

  const Parts parts_;
  TokenKeys keys_;
  Suppressions suppressions_;
  Mutex mutex_;
  absl::Duration next_try_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::future<void> creation_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
