#include "node/runtime/cluster/membership_watch.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/replication/env/node_health.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {
namespace {

// The log brings each change at once. A confirmation only shows that it still does.
constexpr absl::Duration kConfirmInterval = absl::Seconds(2);
// Several elections in a row may fail.
constexpr int kElectionTimeoutsUntilOutdated = 10;

NodeId FirstNodeOf(const std::set<NodeId>& nodes) {
  return nodes.empty() ? NodeId{} : *nodes.begin();
}

}  // namespace

MembershipWatch::MembershipWatch(const Parts& parts, Options options)
    : parts_(parts),
      options_(std::move(options)),
      checked_wall_time_(parts.system_clock.Now()),
      exclusion_{.recovered = options_.recovered} {
  if (parts_.peers.alone()) return;
  const absl::Duration now = parts_.clock.SinceBoot();
  facts_.control = {std::max(kAgeMax, kElectionTimeoutsUntilOutdated * options_.election_min),
                    std::max(kSuspensionMin, options_.election_min), now, now};
  parts_.health.SetMembership(facts_, parts_.clock);
}

void MembershipWatch::Tick() {
  if (!facts_.control) return;
  const absl::Duration now = parts_.clock.SinceBoot();
  FollowControlGroup(*facts_.control, now);
  const PeerEvidence::Findings findings = parts_.evidence();
  FollowExclusion(findings.exclusion, now);
  facts_.member_of_other_formation = FirstNodeOf(findings.unrelated);
  parts_.health.SetMembership(facts_, parts_.clock);
  ReportSplit(findings.split);
}

void MembershipWatch::FollowControlGroup(ControlKnowledge& control, absl::Duration now) {
  // While a virtual machine is paused its boot clock may stand still. Its time is then stepped.
  const absl::Time wall_time = parts_.system_clock.Now();
  const absl::Duration gap = std::max(now - std::exchange(control.checked_at, now),
                                      wall_time - std::exchange(checked_wall_time_, wall_time));
  if (gap > control.suspension_min) control.resumed_at = now;
  control.confirmed_at = parts_.freshness.confirmed_at();
  if (control.IsCatchingUp(now) || now - control.confirmed_at >= kConfirmInterval)
    parts_.freshness.Confirm(nullptr);

  const bool is_current = control.IsCurrent(now);
  if (is_current && !current_since_) {
    current_since_ = now;
    parts_.peers.BeatSoon();
    if (std::exchange(has_logged_lapse_, false)) Log(LogLevel::kInfo, "node_current");
  } else if (!is_current && current_since_) {
    current_since_.reset();
    has_logged_lapse_ = true;
    Log(LogLevel::kWarn, "node_not_current",
        {{"reason", control.IsCatchingUp(now)
                        ? "the process was suspended, or the system clock was stepped"
                        : "the control group has not confirmed this node's replica"}});
  }
  // Whatever kept this node from the control group may also have hidden a recovery from it.
  const auto has_answered = [this](NodeId peer) {
    return parts_.peers.beats().HasAnswered(peer, *current_since_);
  };
  facts_.awaits_members = current_since_ && now - *current_since_ < kHelloWaitMax &&
                          !std::ranges::all_of(parts_.peers.peers(), has_answered);
}

void MembershipWatch::FollowExclusion(const Exclusion& found, absl::Duration now) {
  Exclusion before;
  {
    MutexLock lock(mutex_);
    before = exclusion_;
  }
  Exclusion exclusion = before;
  exclusion.removed |= found.removed;
  exclusion.recovered.insert(found.recovered.begin(), found.recovered.end());
  // It is enough that one of the old nodes reaches the recovered one.
  exclusion.recovered.merge(parts_.peers.beats().RecoveredMembers(now - Peers::kSilentAfter));
  // An operator keeps the old side by removing the recovered node from it.
  for (const NodeId node : RemovedNodes(parts_.nodes())) {
    exclusion.removed |= node == parts_.self;
    exclusion.recovered.erase(node);
  }
  facts_.removed = exclusion.removed;
  facts_.recovered_member = FirstNodeOf(exclusion.recovered);
  if (exclusion == before) return;
  if (exclusion.removed && !before.removed)
    Log(LogLevel::kWarn, "removed_from_cluster", {{"advice", "stop this node"}});
  parts_.background.Post([store = options_.store, exclusion] { store(exclusion); });
  parts_.peers.BeatSoon();
  MutexLock lock(mutex_);
  exclusion_ = std::move(exclusion);
}

void MembershipWatch::ReportSplit(const std::set<NodeId>& met) {
  // The old side reports it for as long as it is fenced.
  const bool is_old_side = facts_.recovered_member != NodeId{};
  const std::set<NodeId> split = is_old_side ? std::set{facts_.recovered_member} : met;
  if (split.empty() && reported_split_.empty()) return;
  std::vector<uint64_t> ids;
  ids.reserve(split.size());
  for (const NodeId node : split) ids.push_back(node.value());
  const std::string nodes = format("node{} {}", ids.size() > 1 ? "s" : "", fmt::join(ids, " and "));
  std::string text;
  if (is_old_side) {
    text = format("{} was recovered without this node, which therefore delivers no mail", nodes);
  } else if (!split.empty()) {
    text = format("{} {} running on the other side of a recovery", nodes,
                  ids.size() > 1 ? "are" : "is");
  }
  if (std::exchange(reported_split_, text) == text) return;
  if (!text.empty()) {
    text = format(
        "the cluster is split: {}. Each side may have mail that the other lacks; `holdfastd "
        "salvage` exports it (docs/runbooks/lost-majority.md)",
        text);
    Log(LogLevel::kError, "cluster_split", {{"reason", text}});
  }
  parts_.health.Report({Problem::kClusterSplit, "", text});
}

void MembershipWatch::AddToBeat(peer_call::Beat* beat) const {
  peer_call::Fitness& fitness = *beat->mutable_fitness();
  fitness.set_not_current(!parts_.health.IsCurrent());
  if (fitness.not_current()) fitness.set_recovering(true);
  MutexLock lock(mutex_);
  for (const NodeId node : exclusion_.recovered) fitness.add_recovered_members(node.value());
}

}  // namespace holdfast::node
