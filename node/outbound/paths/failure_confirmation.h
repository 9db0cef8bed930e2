// node/outbound/paths/failure_confirmation.h
// FailureConfirmation asks the other nodes before a permanent failure that may be this node's ends
// mail (PathFailureOf). The attempt waits for their probes, so a mistyped domain still bounces with
// its first attempt. One round of probes serves all mail for a next hop. Nodes often share a
// resolver, so a denial in DNS that stands after that must also pass a ResolverCheck.
//
// Threads:  owned by the apply context.
// Lifetime: everything given outlives it. Stop the apply context before destroying it.
// Limits:   the constants below. Beyond them, and after a restart, mail is deferred and asks again.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <algorithm>
#include "node/outbound/outcomes/attempt_facts.h"
#include "node/outbound/paths/connect_fault_monitor.h"
#include "node/outbound/paths/resolver_check.h"

namespace holdfast::node {

class FailureConfirmation {
 public:
  static constexpr size_t kNextHopsMax = 10'000;
  static constexpr size_t kRoundsMax = 32;
  // The failure stands after so long without an answer, or with only inconclusive ones.
  static constexpr absl::Duration kUnansweredMax = absl::Minutes(1);
  static constexpr absl::Duration kInconclusiveMax = absl::Hours(1);

  FailureConfirmation(const NodeEnv& env, ConnectFaultMonitor& probes)
      : env_(env), probes_(probes) {}

  // For every attempt. Calls `go` once, inside the call unless the attempt has such a failure.
  // `task` must live until then.
  void Await(const AttemptTask& task, const AttemptReport& report, std::function<void()> go);
  // nullopt: the failure stands. If the other nodes disagree, one of their resolvers may invent
  // addresses, so that refutes the failure only for a known domain.
  std::optional<Unconfirmed> Of(const AttemptTask& task, const PathResult& failure,
                                bool is_known_domain) const;
  ResolverCheck& resolver() { return resolver_; }

 private:
  // Times are Clock::SinceBoot().
  struct Round {
    // The start of the consecutive rounds that have confirmed nothing, that have also refuted
    // nothing, and that got no answer at all.
    absl::Duration first_asked, unrefuted_since, unanswered_since;
    absl::Duration answered;
    size_t missing = 0;
    std::optional<PathResult> own = std::nullopt;
    std::vector<PathResult> others = {};
    std::vector<std::function<void()>> waiters = {};

    bool Any(bool (*matches)(const PathResult&, const PathResult&),
             const PathResult& failure) const {
      return std::ranges::any_of(others, [&](const auto& one) { return matches(one, failure); });
    }
  };

  std::optional<Unconfirmed> OfOtherNodes(const AttemptTask& task, const PathResult& failure,
                                          bool is_known_domain) const;
  // Returns the round that is running; null if the last one is recent enough, or at a limit.
  Round* Begin(const AttemptTask& task, const PathResult& failure);
  void OnAnswer(Round& round, NodeId node, const absl::StatusOr<PathResult>& answer);

  const NodeEnv env_;
  ConnectFaultMonitor& probes_;
  ResolverCheck resolver_{env_, probes_};
  std::map<std::string, Round> rounds_;
  size_t running_ = 0;
};

}  // namespace holdfast::node
