// node/outbound/pools/source_allowance.h
// SourceAllowance decides whether one source address may send another message to one receiver: by
// its warm-up, its configured rate and its pauses.
//
// Limits hold for the whole cluster without a coordinator. Each node subtracts from its own token
// buckets what the replicated rows say that all nodes have sent, and keeps at most its part of the
// remaining tokens reserved. If nodes take the last token at the same moment, the bucket goes into
// debt. So a limit is exceeded by about one message for each other node.
//
// Threads: thread-compatible; pure.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "node/config/pool_settings.h"
#include "node/outbound/pools/source.h"
#include "proto/queue_rows.pb.h"

namespace holdfast::node {

// Messages per day after `step` increases; nullopt: the warm-up is over.
std::optional<uint64_t> WarmUpAllowance(const WarmUpSettings& warm_up, uint32_t step);
// The step in effect at `now`. `usage` is the sum of all groups (source_usage.h).
uint32_t WarmUpStep(const WarmUpSettings& warm_up, const queue::rows::SourceRow& usage,
                    absl::Time now);
// The part of the full rate that the adaptive limit allowed when it was last recorded; 1000: all. A
// record fades with time.
uint32_t ThrottlePermille(const command::SourceRestriction& restriction,
                          const ShapingSettings& shaping, absl::Time now);

// What an attempt says about its source address.
enum class SourceVerdict {
  kNeutral,     // Nothing, as with greylisting or an unknown recipient.
  kAccepted,    // Mail was delivered.
  kThrottled,   // A rate limit reply.
  kDeferred,    // A temporary refusal of the address.
  kBlocked,     // A permanent refusal of the address.
  kUnreached,   // No host could be reached from it.
  kNotForMail,  // It failed for this mail only: by the sender's SPF record, or by a lost tunnel.
};

// Of queue::ThrottleState, after an attempt.
struct FoundRate {
  double rate = 0;
  double full = 0;
  bool was_lowered = false;
  std::string reply = {};
};

struct SourceLimits {
  const SourceRequest& request;
  const std::optional<WarmUpSettings>& warm_up;
  const ShapingSettings& shaping;
};

class SourceAllowance {
 public:
  struct Wait {
    absl::Duration time;  // Zero: a message may be sent now.
    std::string why;
  };

  // Takes the sum of the groups' rows.
  void Observe(const queue::rows::SourceRow& usage, const SourceLimits& limits, absl::Time now);
  // Whether anything limits the address. If so, call Observe() before each Check().
  bool IsLimited(const SourceLimits& limits, absl::Time now) const;
  // `reserved`: this node's attempts under way. `nodes`: those that may be sending.
  Wait Check(const SourceLimits& limits, size_t reserved, size_t nodes, absl::Time now) const;
  // Returns whether restriction() has changed. It applies here at once, and on the other nodes when
  // the attempt's outcome has replicated it.
  bool OnVerdict(SourceVerdict verdict, const std::string& reply, const SourceLimits& limits,
                 absl::Time now);
  // The same for the adaptive rate, which is recorded for operators, restarts and other nodes.
  bool OnRate(const FoundRate& found, absl::Time now);

  const command::SourceRestriction& restriction() const { return usage_.restriction(); }
  uint32_t Step(const SourceLimits& limits, absl::Time now) const;
  // Today's allowance; nullopt: the address is warm.
  std::optional<uint64_t> Daily(const SourceLimits& limits, absl::Time now) const;
  absl::Time observed() const { return observed_; }

 private:
  void Stamp(const std::string& reason, absl::Time now);

  queue::rows::SourceRow usage_;
  absl::Time observed_ = absl::InfinitePast();
  double rate_tokens_ = 0;
  double warm_up_tokens_ = 0;
  // In a row, on this node.
  uint32_t failures_ = 0;
};

}  // namespace holdfast::node
