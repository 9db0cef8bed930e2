// tests/sim/partial_failure.h
// PartialFailure injects one fault into a cluster that is otherwise healthy and has the default
// timeouts, and checks how well the cluster works while the fault lasts. Random faults cannot check
// that: one of them would always excuse a refusal or a delay. tests/sim/README.md lists the limits.
// Threads: one. Lifetime: everything in Parts outlives it. Errors: go to the HostChecker.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/sim/host_network.h"
#include "tests/sim/mail_clients.h"
#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

// The values are those of `--partial`.
enum class PartialKind : uint8_t {
  kNone = 0,
  kBandwidth = 1,     // All uplinks are slow, and one message is large.
  kLinkCut = 2,       // Two nodes cannot reach each other. The others reach both.
  kNoOutbound = 3,    // One node cannot reach the receivers, or DNS.
  kClockJump = 4,     // One node's wall clock jumps by hours or days.
  kReceiverDown = 5,  // No node can reach one receiver.
  // Several nodes are impaired, and one crashes if the cluster claims to tolerate it.
  kPromise = 6,
  kPolicyBehindLink = 7,  // The policy changes while a link is cut.
  kPolicyWhileAway = 8,   // It changes while a node is off, suspended, or without the control log.
  kPromiseByVotes = 9,    // kPromise with a planted fault: the claim counts only votes.
};
inline constexpr uint64_t kPartialKinds = 8;

class PartialFailure {
 public:
  struct Parts {
    SimShared shared;
    const std::vector<std::unique_ptr<HostNode>>& nodes;  // As many as there are queue groups.
    HostNetwork& network;
    MailRemotes& remotes;
    MailClients& clients;
    MailChecker& mail;
    std::function<void(absl::Duration end)> run_until;
    node::NodeMutation mutation = node::NodeMutation::kNone;
  };

  // The policy that the cluster must have.
  static std::string Policy(PartialKind kind);
  static constexpr uint64_t kConnectionsPerDestination = 20;

  // Before the nodes start.
  PartialFailure(Parts parts, PartialKind kind, uint64_t seed);
  // Runs the simulation until the fault is repaired, or until a check fails.
  void Run();

 private:
  void LimitBandwidth();
  void CutLink();
  void BlockOutbound();
  void JumpClock();
  void StopReceiver();
  void TestPromise();
  // In partial_failure_policy.cc.
  void ChangePolicyBehindLink();
  void ChangePolicyWhileAway();
  void CutLinkToControlLeader(HostNode& leader);
  // Through `node`, until it has the new version, which is returned.
  uint64_t ChangePolicy(HostNode& node);
  HostNode& NodeAfterVictim(size_t steps) const;
  void Impair(HostNode& node, bool* is_blocked);

  // Offers small mail to every node that is not store-only, until `done`. From `start` on, each
  // offer must be accepted within `reply_max`.
  void ExpectAccepted(absl::Duration start, const std::function<bool()>& done,
                      absl::Duration reply_max);
  // Fails the seed with "`what` within `limit`" unless `done` becomes true by then.
  void Await(const std::function<bool()>& done, absl::Duration limit, const std::string& what);
  static MailNode& MailOf(HostNode& node) { return static_cast<MailNode&>(node.inside()); }
  void CheckEvent(const queue::Event& event);
  void RunFor(absl::Duration time) { parts_.run_until(now() + time); }
  void Fail(const std::string& what) const { parts_.shared.checker.Fail(what); }
  bool failed() const { return !parts_.shared.checker.error().empty(); }
  absl::Duration now() const { return parts_.shared.loop.now(); }
  // The queue groups that have a leader.
  std::map<GroupId, NodeId> Leaders() const;
  bool AllGroupsAtHome() const;

  const Parts parts_;
  const PartialKind kind_;
  Random rng_;
  HostNode& victim_;
  LinkLimits links_;
  absl::Time wall_at_start_;  // The right time when the loop began.
};

}  // namespace holdfast::raft_test
