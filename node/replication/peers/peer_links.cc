#include "node/replication/peers/peer_links.h"

#include <algorithm>
#include <optional>

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {
namespace {

// Heartbeats are a second apart. A node that dies between two sends leaves a difference of one.
constexpr absl::Duration kMissedHeartbeats = absl::Milliseconds(1500);
// A report of a heartbeat is up to a second old when it is sent, and is renewed a second later.
constexpr absl::Duration kReportLifetime = absl::Seconds(3);
constexpr absl::Duration kUnansweredMax = absl::Milliseconds(3500);
// A leader calls a member active for up to this long after its last message.
constexpr absl::Duration kActiveFor = absl::Seconds(1);

// When `reporter` last heard from `node`, by this node's clock; nullopt: not lately.
std::optional<absl::Duration> LastHeardBy(const HeardBeat& reporter, NodeId node) {
  const auto& heartbeats = reporter.beat.fitness().heartbeats();
  for (const peer_call::LastHeartbeat& one : heartbeats) {
    if (one.node_id() == node.value()) return reporter.heard - absl::Milliseconds(one.ms_ago());
  }
  if (!heartbeats.empty()) return std::nullopt;
  // A build that reports no heartbeats still reports the members of the groups that it leads.
  for (const peer_call::LedGroup& group : reporter.beat.groups()) {
    for (const peer_call::Member& member : group.members()) {
      if (member.node_id() == node.value() && member.active()) return reporter.heard - kActiveFor;
    }
  }
  return std::nullopt;
}

bool ReportsUnreachable(const HeardBeat& reporter, NodeId node) {
  const auto& nodes = reporter.beat.fitness().unreachable();
  return std::ranges::find(nodes, node.value()) != nodes.end();
}

// Only what the peer has observed itself counts, or both ends would repeat each other for ever.
bool ReportsSilence(const HeardBeat& peer, NodeId self) {
  if (!ReportsUnreachable(peer, self)) return false;
  const std::optional<absl::Duration> heard = LastHeardBy(peer, self);
  return !heard || peer.heard - *heard > kMissedHeartbeats;
}

}  // namespace

std::map<NodeId, BrokenLink> FindBrokenLinks(NodeId self, const std::vector<NodeId>& peers,
                                             const std::map<NodeId, HeardBeat>& beats,
                                             absl::Duration started, absl::Duration now) {
  std::map<NodeId, BrokenLink> broken;
  for (const NodeId peer : peers) {
    const auto own = beats.find(peer);
    const absl::Duration direct = own == beats.end() ? started : own->second.heard;
    const bool is_heard = own != beats.end() && now - direct <= kReportLifetime;
    const bool no_answer =
        is_heard && now - own->second.unanswered_since.value_or(now) > kUnansweredMax;
    bool one_way = is_heard && ReportsSilence(own->second, self);
    BrokenLink link;
    for (const auto& [third, report] : beats) {
      const std::optional<absl::Duration> heard = LastHeardBy(report, peer);
      if (third == peer || !heard || now - *heard > kReportLifetime) continue;
      link.silent |= *heard - direct > kMissedHeartbeats;
      // If no node answers, this one is slow.
      one_way |= no_answer && !report.unanswered_since;
      const bool forwards = !ReportsUnreachable(report, self) && !ReportsUnreachable(report, peer);
      if (forwards && link.via == NodeId{}) link.via = third;
    }
    if (link.silent || one_way) broken[peer] = link;
  }
  return broken;
}

std::map<GroupId, IndirectLeader> FindIndirectLeaders(const std::set<NodeId>& unreachable,
                                                      const std::map<NodeId, HeardBeat>& beats,
                                                      absl::Duration now) {
  std::map<GroupId, IndirectLeader> found;
  for (const auto& [third, report] : beats) {
    if (now - report.heard > kReportLifetime || unreachable.contains(third)) continue;
    uint32_t group = 0;
    for (const uint64_t id : report.beat.leaders()) {
      if (unreachable.contains(NodeId{id})) found[GroupId{group}] = {NodeId{id}, third};
      ++group;
    }
  }
  return found;
}

void AddLastHeartbeats(const std::map<NodeId, HeardBeat>& beats, absl::Duration now,
                       peer_call::Fitness* fitness) {
  for (const auto& [node, beat] : beats) {
    const absl::Duration age = std::max(now - beat.heard, absl::ZeroDuration());
    if (age > absl::Minutes(1)) continue;
    peer_call::LastHeartbeat& one = *fitness->add_heartbeats();
    one.set_node_id(node.value());
    one.set_ms_ago(static_cast<uint32_t>(absl::ToInt64Milliseconds(age)));
  }
}

std::string SlowLinkWarning(const std::vector<NodeId>& peers,
                            const std::map<NodeId, HeardBeat>& heard, absl::Duration election_min) {
  for (const NodeId peer : peers) {
    const auto found = heard.find(peer);
    if (found == heard.end() || found->second.round_trips.size() < kRoundTripSamples) continue;
    const absl::Duration quickest = std::ranges::min(found->second.round_trips);
    if (quickest <= election_min / 4) continue;
    return format(
        "the round trip to node {} takes {} ms, more than a quarter of timing.election_min ({}); "
        "this can cause needless elections",
        peer.value(), absl::ToInt64Milliseconds(quickest), absl::FormatDuration(election_min));
  }
  return "";
}

}  // namespace holdfast::node
