#include "ops/cli/provision/new_nodes.h"

#include <algorithm>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "ops/cli/apply/cluster_state.h"
#include "ops/cli/core/members.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

void InheritAddresses(const admin::MemberSettings& member, NewNode& fresh) {
  const auto peer = raft::ReadHostAndPort(member.peer_address());
  if (peer && fresh.peer.empty()) {
    fresh.peer = peer->host;
    if (fresh.port == NewNode().port) fresh.port = std::to_string(peer->port);
  }
  if (fresh.sources.empty())
    fresh.sources.assign(member.source_addresses().begin(), member.source_addresses().end());
}

// `pattern`: the member whose node file is copied.
void ChooseServices(const admin::MemberListResponse& members, uint64_t replaced, uint64_t pattern,
                    NewNode& fresh) {
  const admin::MemberReport& old = node::ReportOfMember(members, replaced);
  if (old.node_id() != 0 && !old.store_only()) {
    fresh.inherited = node::SettledFieldsOf(old);
  } else if (members.has_services()) {
    fresh.inherited = members.services();
  } else if (node::SettingsOfMember(members, pattern).has_services()) {
    fresh.inherited = node::SettledFieldsOf(node::ReportOfMember(members, pattern));
  }
}

// The id with which an earlier run announced `fresh`, or 0.
absl::StatusOr<uint64_t> AnnouncedId(const NewNode& fresh, uint64_t replaces,
                                     const admin::ClusterStatusResponse& cluster,
                                     const admin::MemberListResponse& members) {
  // The cluster forgets whom a node replaced once that one has left.
  const bool has_left =
      !std::ranges::contains(cluster.nodes(), replaces, &admin::ClusterNode::node_id);
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const std::string address = PeerAddressOf(node, cluster, members);
    const bool is_successor = replaces != 0 && node.replaces_node_id() == replaces;
    if (address == fresh.address() && (is_successor || (has_left && node.node_id() > replaces)))
      return node.node_id();
    if (!is_successor) continue;
    return MakeStatus(
        absl::StatusCode::kFailedPrecondition,
        "node {0} at {1} was already added to replace node {2}; to correct that, use --node {0}",
        node.node_id(), address, replaces);
  }
  return 0;
}

// Its id is 0 if one must be chosen.
absl::StatusOr<NewNode> CompleteNewNode(const std::string& text, uint64_t replaces,
                                        const admin::ClusterStatusResponse& cluster,
                                        const admin::MemberListResponse& members) {
  const bool lacks_id = text.find('=') >= text.find(',') && cluster.next_node_id() != 0;
  HOLDFAST_ASSIGN_OR_RETURN(
      NewNode fresh, ReadNewNode(lacks_id ? format("{}={}", cluster.next_node_id(), text) : text));
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (node.node_id() == replaces) fresh.store_only = node.store_only();
    if (MemberHostname(node) == fresh.host)
      InheritAddresses(node::SettingsOfMember(members, node.node_id()), fresh);
  }
  ChooseServices(members, replaces, cluster.node_id(), fresh);
  fresh.has_services_copy =
      members.has_services() || node::SettingsOfMember(members, cluster.node_id()).has_services();
  if (lacks_id) {
    HOLDFAST_ASSIGN_OR_RETURN(fresh.node_id, AnnouncedId(fresh, replaces, cluster, members));
  }
  return fresh;
}

}  // namespace

absl::StatusOr<std::vector<NewNode>> ReadNewNodes(const NewNodeArguments& arguments,
                                                  const admin::ClusterStatusResponse& cluster,
                                                  const admin::MemberListResponse& members) {
  std::vector<NewNode> all;
  uint64_t next_id = cluster.next_node_id();
  for (const std::string& text : arguments.nodes) {
    HOLDFAST_ASSIGN_OR_RETURN(NewNode fresh,
                              CompleteNewNode(text, arguments.replaces, cluster, members));
    if (fresh.node_id == 0 && std::ranges::contains(all, fresh.address(), &NewNode::address)) {
      return absl::InvalidArgumentError(format("{} was given twice", fresh.address()));
    }
    fresh.store_only |= arguments.replacement_store_only;
    next_id = std::max(next_id, fresh.node_id + 1);
    all.push_back(std::move(fresh));
  }
  for (NewNode& one : all) {
    if (one.node_id == 0) one.node_id = next_id++;
  }
  for (const std::string& name : arguments.store_only) {
    const auto is_named = [&name](const NewNode& one) {
      return name == std::to_string(one.node_id) || NamesHost(name, one.host);
    };
    if (std::ranges::count_if(all, is_named) != 1) {
      return absl::InvalidArgumentError(
          format("--store-only-node {} is not one of the new nodes", name));
    }
    std::ranges::find_if(all, is_named)->store_only = true;
  }
  return all;
}

void AddJoinSettings(const admin::MemberListResponse& members, const NewNode& fresh,
                     const std::string& node_file, admin::MemberSetRequest* request) {
  // An interrupted run may have left settings for this id.
  const uint64_t revision = node::SettingsOfMember(members, fresh.node_id).revision();
  if (revision == 0 && !members.has_services() && fresh.peer.empty() && fresh.sources.empty())
    return;
  admin::MemberSettings& settings = *request->add_settings();
  settings.set_node_id(fresh.node_id);
  settings.set_revision(revision + 1);
  settings.set_hostname(fresh.host);
  if (!fresh.peer.empty()) settings.set_peer_address(fresh.address());
  settings.mutable_source_addresses()->Assign(fresh.sources.begin(), fresh.sources.end());
  if (!members.has_services() || fresh.has_services_copy) return;
  settings.set_services(node::ServicesIn(node_file));
  settings.set_adopted(settings.services());
}

}  // namespace holdfast::cli
