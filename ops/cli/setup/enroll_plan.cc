#include "ops/cli/setup/enroll_plan.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

std::string SlotName(std::string_view written) {
  std::string name = absl::AsciiStrToLower(ToAbsl(Trimmed(written)));
  if (name.ends_with('.')) name.pop_back();
  return name;
}

void AddPeer(uint64_t node_id, const std::string& address, Enrollment& plan) {
  config::Peer& peer = *plan.cluster.add_peers();
  peer.set_node_id(node_id);
  peer.set_address(address);
}

Enrollment FoundingPlan(const Slots& slots) {
  Enrollment plan;
  plan.node_id = slots.own + 1;
  for (size_t slot = 0; slot < slots.hosts.size(); ++slot) {
    if (slot != slots.own) AddPeer(slot + 1, slots.AddressOf(slot), plan);
  }
  return plan;
}

// The latest comes last. There are several if a volume was lost during a replacement.
std::vector<admin::ClusterNode> HoldersIn(const admin::ClusterStatusResponse& cluster,
                                          const Slots& slots) {
  std::vector<admin::ClusterNode> holders;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.node_id() != cluster.node_id() && node.address() == slots.AddressOf(slots.own)) {
      holders.push_back(node);
    }
  }
  return holders;
}

bool AllGroupsHaveQuorum(const admin::ClusterStatusResponse& cluster) {
  return std::ranges::all_of(cluster.groups(), [](const admin::ClusterGroup& group) {
    int margin = 0;
    for (const admin::ClusterMember& member : group.members()) {
      if (!member.learner()) margin += member.active() && !member.stalled() ? 1 : -1;
    }
    return margin > 0;
  });
}

Enrollment JoiningPlan(const Slots& slots, size_t via,
                       const admin::ClusterStatusResponse& cluster) {
  Enrollment plan;
  plan.via = via;
  plan.cluster.set_join(true);
  const std::string own = slots.AddressOf(slots.own);
  for (const admin::ClusterNode& node : cluster.nodes()) {
    // A node knows only its SMTP host name, which need not be its slot's.
    const std::string address =
        node.node_id() == cluster.node_id() ? slots.AddressOf(via) : node.address();
    if (address != own && !node.awaited()) AddPeer(node.node_id(), address, plan);
  }
  const std::vector<admin::ClusterNode> holders = HoldersIn(cluster, slots);
  if (!holders.empty() && holders.back().awaited()) {
    plan.node_id = holders.back().node_id();  // An interrupted enrollment announced it.
    return plan;
  }
  plan.node_id = cluster.next_node_id();
  admin::ClusterJoinRequest& join = plan.join.emplace();
  join.set_node_id(plan.node_id);
  join.set_address(own);
  join.set_replaces_node_id(holders.empty() ? 0 : holders.back().node_id());
  join.set_odd_voters(holders.empty());
  join.set_reason(format("enrollment of {} with an empty volume", slots.hosts[slots.own]));
  return plan;
}

}  // namespace

std::string Slots::AddressOf(size_t slot) const {
  return format("{}:{}", hosts[slot], cluster_port);
}

absl::StatusOr<Slots> ReadSlots(const std::string& slot, const std::vector<std::string>& peers) {
  if (peers.size() != 3 && peers.size() != 5 && peers.size() != 7) {
    return absl::InvalidArgumentError(
        format("--peers must name 3, 5 or 7 slots including this one, not {}", peers.size()));
  }
  Slots slots;
  size_t matches = 0;
  std::vector<std::string> sorted = peers;
  std::ranges::sort(sorted, {}, SlotName);
  for (const std::string& peer : sorted) {
    const std::string host = SlotName(peer);
    if (host.empty() || host.find_first_of(":= /") != std::string::npos) {
      return absl::InvalidArgumentError(format("--peers: `{}` is not a host name", peer));
    }
    if (std::ranges::contains(slots.hosts, host)) {
      return absl::InvalidArgumentError(format("--peers names {} twice", host));
    }
    if (host == SlotName(slot) || host.substr(0, host.find('.')) == SlotName(slot)) {
      slots.own = slots.hosts.size();
      ++matches;
    }
    slots.hosts.push_back(host);
  }
  if (matches == 1) return slots;
  return absl::InvalidArgumentError(
      format("--slot `{}` matches {} of --peers; it must match exactly one", slot, matches));
}

absl::StatusOr<Enrollment> PlanEnrollment(
    const Slots& slots, const std::vector<absl::StatusOr<admin::ClusterStatusResponse>>& answers) {
  std::string undecided;
  bool cluster_exists = false;
  std::optional<size_t> via;
  for (size_t slot = 0; slot < answers.size(); ++slot) {
    const absl::StatusOr<admin::ClusterStatusResponse>& answer = answers[slot];
    if (slot == slots.own || (answer.ok() && answer->forming())) continue;
    if (!answer.ok() || answer->next_node_id() == 0) {
      undecided += format("; {}: {}", slots.hosts[slot],
                          answer.ok() ? "it is starting" : Message(answer.status()));
      continue;
    }
    cluster_exists = true;
    for (const admin::ClusterNode& holder : HoldersIn(*answer, slots)) {
      if (holder.state() == admin::SILENT) continue;
      return absl::UnavailableError(
          format("node {} holds this slot and still sends heartbeats", holder.node_id()));
    }
    if (AllGroupsHaveQuorum(*answer) &&
        (!via || answer->next_node_id() > answers[*via]->next_node_id())) {
      via = slot;
    }
  }
  if (via) return JoiningPlan(slots, *via, *answers[*via]);
  if (cluster_exists) {
    return absl::UnavailableError(
        "the cluster has no quorum. If most of its volumes are lost, run `holdfast cluster "
        "recover` on a remaining one");
  }
  if (undecided.empty()) return FoundingPlan(slots);
  return absl::UnavailableError("a new cluster forms when all slots report an empty volume" +
                                undecided);
}

}  // namespace holdfast::cli
