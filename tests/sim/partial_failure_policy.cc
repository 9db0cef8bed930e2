// The partial failures during which the policy changes. MailNode checks at each tick and for each
// message that no node acts on the old one for too long.
#include <algorithm>

#include "base/text.h"
#include "tests/sim/partial_failure.h"

namespace holdfast::raft_test {
namespace {

// What the documentation promises.
constexpr absl::Duration kPolicyEverywhereMax = absl::Seconds(15);
constexpr absl::Duration kAcceptBehindLinkMax = absl::Seconds(10);
constexpr absl::Duration kBeyondOutdated = absl::Seconds(45);

}  // namespace

HostNode& PartialFailure::NodeAfterVictim(size_t steps) const {
  return *parts_.nodes[(victim_.id().value() - 1 + steps) % parts_.nodes.size()];
}

void PartialFailure::CutLinkToControlLeader(HostNode& leader) {
  Await(
      [&] {
        for (const auto& node : parts_.nodes)
          node->host().TransferLeadership(kControlGroup, leader.id());
        return leader.host().LeadershipOf(kControlGroup).leading;
      },
      absl::Seconds(30), "the control group does not move");
  const uint64_t direction = rng_.Below(4);
  parts_.shared.trace.Note("cuts a link", {victim_.id().value(), leader.id().value(), direction});
  if (direction != 0) parts_.network.Cut(victim_.id(), leader.id());
  if (direction != 1) parts_.network.Cut(leader.id(), victim_.id());
}

uint64_t PartialFailure::ChangePolicy(HostNode& node) {
  const uint64_t before = MailOf(node).policy_version();
  parts_.shared.trace.Note("policy", {node.id().value()});
  absl::Duration next_try = now();
  Await(
      [&] {
        if (MailOf(node).policy_version() > before) return true;
        if (now() < next_try) return false;
        next_try = now() + absl::Seconds(1);
        MailOf(node).ApplyPolicy(format("{}# {}\n", Policy(kind_), before));
        return false;
      },
      kPolicyEverywhereMax, format("node {} cannot change the policy", node.id().value()));
  return MailOf(node).policy_version();
}

void PartialFailure::ChangePolicyBehindLink() {
  // It may be the only node that reaches both sites.
  node::NodeHealth& third = MailOf(NodeAfterVictim(2)).state().health;
  third.SetStoreOnly(!rng_.OneIn(4));
  parts_.shared.trace.Note("store-only", {NodeAfterVictim(2).id().value(), third.store_only()});
  RunFor(absl::Seconds(5));
  if (rng_.OneIn(2)) {  // As after a restart of the victim: the other site leads everything.
    for (const auto& [group, leader] : Leaders()) {
      if (leader == victim_.id()) MailOf(victim_).HandOver(group, NodeAfterVictim(1).id());
    }
    RunFor(absl::Seconds(2));
  }
  CutLinkToControlLeader(NodeAfterVictim(1));
  if (parts_.nodes.size() == 5 && !rng_.OneIn(3)) {  // Two nodes at each site.
    parts_.shared.trace.Note("cuts the sites apart", {});
    for (const size_t here : {0, 3}) {
      for (const size_t there : {1, 4}) {
        parts_.network.Cut(NodeAfterVictim(here).id(), NodeAfterVictim(there).id());
        parts_.network.Cut(NodeAfterVictim(there).id(), NodeAfterVictim(here).id());
      }
    }
  }
  const absl::Duration cut = now();
  RunFor(absl::Seconds(8) * rng_.Unit());
  const absl::Duration asked = now();
  const uint64_t version = ChangePolicy(NodeAfterVictim(rng_.Below(parts_.nodes.size())));
  const auto has_it = [version](const auto& node) {
    return MailOf(*node).policy_version() >= version;
  };
  Await([&] { return std::ranges::all_of(parts_.nodes, has_it); },
        asked + kPolicyEverywhereMax - now(), "the policy is not in effect on all nodes");
  const absl::Duration commit_timeout = victim_.options().commit_timeout;
  ExpectAccepted(
      cut + kAcceptBehindLinkMax, [&] { return now() >= cut + kBeyondOutdated; }, commit_timeout);
  RunFor(commit_timeout);
  parts_.network.Mend();
  third.SetStoreOnly(false);
}

void PartialFailure::ChangePolicyWhileAway() {
  enum Absence : uint8_t { kOff, kSuspended, kWithoutControlLog };
  const auto how = static_cast<Absence>(rng_.Below(3));
  const absl::Duration length =
      how == kWithoutControlLog || rng_.OneIn(2) ? kBeyondOutdated : absl::Seconds(8);
  const absl::Duration end = now() + length;
  HostNode& other = NodeAfterVictim(1);
  parts_.shared.trace.Note("is away", {victim_.id().value(), how});
  if (how == kOff) victim_.Crash();
  if (how == kSuspended) victim_.PauseUntil(end);
  if (how == kWithoutControlLog) {
    // No node that reaches the victim will take the control group.
    for (size_t steps = 2; steps < parts_.nodes.size(); ++steps)
      MailOf(NodeAfterVictim(steps)).Drain();
    RunFor(absl::Seconds(3));
    CutLinkToControlLeader(other);
  }
  // Many entries, so that catching up takes longer than finding a queue group's leader.
  for (uint64_t change = rng_.Between(1, 10); change > 0 && !failed(); --change)
    ChangePolicy(other);
  RunFor(std::max(end - now(), absl::ZeroDuration()) - absl::Milliseconds(1));
  if (rng_.OneIn(2)) victim_.pace().apply_max = absl::Milliseconds(200);
  if (how == kOff) victim_.Start();
  parts_.network.Mend();
  for (const auto& node : parts_.nodes) MailOf(*node).TakePartAgain();
  RunFor(absl::Milliseconds(2));
  Await([this] { return MailOf(victim_).ready(); }, kPolicyEverywhereMax,
        format("node {} does not accept mail after its return", victim_.id().value()));
  victim_.pace() = NodePace();
}

}  // namespace holdfast::raft_test
