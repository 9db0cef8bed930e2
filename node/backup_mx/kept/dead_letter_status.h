// node/backup_mx/kept/dead_letter_status.h
// DeadLetterStatus publishes the counts of a digest as warnings and metrics, because the digest may
// itself be undeliverable. Each node counts the mail of the whole cluster.
// Threads:  thread-safe.
// Lifetime: the registry is not read after it is destroyed.
// Limits:   the counts are a few seconds old; older while much held or hosted mail is queued.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/backup_mx/outage/bounce_streaks.h"
#include "node/common/metrics.h"
#include "node/common/problem.h"

namespace holdfast::node {

// Recipients, of the cluster or of some domains.
struct UndeliveredCounts {
  // Dead letters whose sender was not told.
  uint64_t unreported = 0;  // Without the next two.
  uint64_t spam = 0;
  uint64_t quarantine_expired = 0;
  uint64_t never_known = 0;  // A part of `unreported`.
  // Queued mail.
  uint64_t quarantined = 0;
  uint64_t expiring = 0;
  uint64_t mailbox_full = 0;  // In hosted domains, by the last reply.

  UndeliveredCounts& operator+=(const UndeliveredCounts& other);
  // "unreported=2 spam=0 quarantined=1 expiring=0 mailbox_full=0".
  std::string ToString() const;
};

struct UndeliveredTotals : UndeliveredCounts {
  uint64_t dead_letters = 0;
  uint64_t without_provider = 0;  // Held by queue::kProviderHoldActor.
  // As in command::LossCounts.
  uint64_t evicted = 0;
  uint64_t unkept = 0;
  uint64_t mailing_failures = 0;
  absl::Time last_eviction = absl::UnixEpoch();
  absl::Time first_expiry = absl::InfiniteFuture();
  std::string first_expiry_domain;
  // One of the full mailboxes.
  std::string full_mailbox;
  std::string full_mailbox_domain;
  // Hosted domains that accept nothing. `since` is the time of the oldest copy that is left.
  std::vector<BounceStreak> refusing;
};

// "1 recipient", "2 recipients".
std::string RecipientCountText(uint64_t count);

class DeadLetterStatus {
 public:
  explicit DeadLetterStatus(MetricRegistry& registry);

  void Set(UndeliveredTotals totals);
  // For `holdfast status` and `holdfast overview`.
  std::vector<Problem> Problems(absl::Time now) const;

 private:
  UndeliveredTotals Get() const;

  mutable Mutex mutex_;
  UndeliveredTotals totals_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
