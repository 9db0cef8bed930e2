// queue/schedule/health.h
// Health tracks the state of one next hop or destination from the results of attempts: whether it
// can be reached. Its limits are the subject of adaptive_limit.h.
//
//   - Answered attempts raise the concurrency, doubling it with each round.
//   - Several consecutive connection failures start a backoff. One attempt at a time
//     then probes the host, and each failed probe doubles the backoff. An answer resets it.
//
// The caller's retry rule bounds the backoff: the first by its first interval, and all by its
// longest. A caller with alternative hosts does not wait for a backoff, and its
// successes do not show that this host has recovered.
//
// Threads: as its owner; pure.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>

namespace holdfast::queue {

struct HealthOptions {
  uint32_t concurrency_initial = 20;
  // Consecutive attempts that must reach no host before a backoff starts.
  uint32_t failures_to_rest = 3;
  absl::Duration rest_first = absl::Minutes(1);  // Doubles with each failed probe.
  absl::Duration rest_max = absl::Minutes(30);
};

// Bounds of the backoff, from the caller's retry rule.
struct BackoffBounds {
  absl::Duration first = absl::Minutes(1);
  absl::Duration longest = absl::Minutes(30);
  // For a next hop: the mail has alternative hosts, such as a backup MX.
  bool has_others = false;
};

// What an attempt learned about its destination or next hop.
struct AttemptFinding {
  enum class Kind {
    kAnswered,     // A host accepted or rejected the mail, so it is up.
    kUnreachable,  // No session could be established.
    kTooMany,      // A host replied with a rate or connection limit.
  };
  Kind kind = Kind::kAnswered;
  std::string why;          // Human-readable.
  bool has_others = false;  // As BackoffBounds of the attempt.
};

class Health {
 public:
  explicit Health(const HealthOptions& options) : concurrency_(options.concurrency_initial) {}

  // All times are since boot. `began`: when the attempt got its permit; `random_bits`: 64.
  // Each returns whether a backoff began or ended.
  bool OnAnswered(const HealthOptions& options, uint32_t limit, bool has_others,
                  absl::Duration now);
  bool OnUnreachable(const HealthOptions& options, const BackoffBounds& bounds, std::string why,
                     absl::Duration began, absl::Duration now, uint64_t random_bits);
  // Ends the backoff, because an operator asked for attempts or the route has changed.
  void Wake();

  // The end of the backoff within `bounds`; in the past if there is none.
  absl::Duration BackoffUntil(const BackoffBounds& bounds) const;
  // The reason for the backoff or probing; empty if healthy.
  const std::string& why() const { return why_; }
  // Whether a single attempt probes the host while the others wait.
  bool IsProbed(const HealthOptions& options) const {
    return failures_ >= options.failures_to_rest;
  }
  // The concurrency limit outside a backoff; at least one.
  uint32_t Concurrency(const HealthOptions& options, bool has_others = false) const;
  // Whether the state equals the initial one.
  bool IsForgettable(const HealthOptions& options) const;

 private:
  uint32_t concurrency_;
  uint32_t failures_ = 0;  // In a row.
  absl::Duration backoff_;
  absl::Duration backoff_since_ = -absl::InfiniteDuration();
  absl::Duration backoff_until_ = -absl::InfiniteDuration();
  std::string why_;
};

}  // namespace holdfast::queue
