// tests/sim/refusal_scenario.h
// RefusalScenario says who refuses what, in which words and for how long, and what the relay may
// conclude from that. tests/sim/README.md lists the scenarios.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>

#include "node/replication/control/pauses.h"
#include "smtp/protocol/reply_meaning.h"
#include "tests/sim/mail_remotes.h"

namespace holdfast::raft_test {

struct RefusalScenario {
  // The servers below kDomains are the MX hosts of d0.test and so on.
  static constexpr size_t kDomains = 8;
  static constexpr size_t kSmarthost = kDomains;
  static constexpr size_t kFallback = kDomains + 1;
  static std::string AddressOf(size_t server);

  enum class Refused { kEverything, kOneNode, kOneUser, kOneMessage, kOneSender };
  enum class Route { kSmarthost, kWithFallback, kMx };

  uint64_t seed = 1;
  Refused refused = Refused::kEverything;
  Route route = Route::kSmarthost;
  NodeId node = NodeId(1);  // The node that is refused, or that gets the refused message.
  RemoteStep::Stage stage = RemoteStep::Stage::kRcpt;
  std::string reply = {};
  bool hangs_up = false;
  bool has_worked = true;                   // Each node has delivered before.
  bool is_quiet = false;                    // No other mail follows the refused message.
  absl::Duration gap = {};                  // Between two messages on a failed path.
  absl::Duration lasts = absl::Minutes(1);  // From the relay's reaction to the repair.
  // Not 0: a quiet relay sends a message after each `gap`, to so many domains.
  size_t receivers = 0;
  bool is_single = false;  // There is only node 1.

  bool path_fails() const {
    return refused == Refused::kEverything || refused == Refused::kOneNode;
  }
  smtp::ReplyMeaning Meaning() const;
  bool IsRateLimit() const;
  // Whether the reply may bounce mail before there is evidence about the path.
  bool MayBounceAtOnce() const;
  bool MayTakeFallback() const;
  // False if it suffices that the overview lists the deferrals with their reply.
  bool NeedsRecord() const;
  bool IsNamedBy(const node::PausedMail& record) const;
  std::string Describe() const;
};

// Seeds that are divisible by four have working receivers, and other even ones a quiet relay.
RefusalScenario DrawRefusalScenario(uint64_t seed);

}  // namespace holdfast::raft_test
