// The verbs of ClusterVerbs that change who belongs to the cluster.
#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include "base/awaited.h"
#include "base/log.h"
#include "node/common/error_detail.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/peers/peer_calls.h"
#include "node/runtime/cluster/cluster_verbs.h"
#include "proto/command.pb.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr std::chrono::milliseconds kMemberPollInterval(50);
constexpr absl::Duration kMemberAnswerTime = absl::Milliseconds(500);
constexpr absl::Duration kHearingTime = absl::Seconds(5);

// `cluster grow` may be said again: the nodes that it names still wait for the others.
bool WasAdded(const admin::ClusterJoinRequest& request, const std::vector<NodeRow>& nodes) {
  return std::any_of(nodes.begin(), nodes.end(), [&request](const NodeRow& row) {
    return row.node.value() == request.node_id() && row.address == request.address() &&
           row.odd_voters && !row.removed;
  });
}

}  // namespace

absl::Status ClusterVerbs::Decide(command::Command command, absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  absl::Status status =
      ProposeAndWait(parts_.groups, parts_.clock, kControlGroup, std::move(command), {}, deadline)
          .status;
  if (!absl::IsDeadlineExceeded(status)) return status;
  return WithRemedy(absl::DeadlineExceededError("the control group did not answer in time"),
                    {"cluster status"});
}

void ClusterVerbs::Serve(PeerGate& gate) {
  gate.Serve(peer_call::Request::kJoin,
             [this](NodeId peer, peer_call::Request request, auto reply) {
               // The answer must list all nodes that were removed before the end of the clearing.
               const RebuildRow rebuild = RowOfNode(peer, parts_.cluster.nodes()).rebuild;
               if (!rebuild.awaited.empty() && rebuild.token == request.join().token())
                 return reply(absl::UnavailableError("this member is behind"));
               Admit(peer, request.join().token(), std::move(reply));
             });
}

void ClusterVerbs::Admit(NodeId node, const std::string& token,
                         std::function<void(absl::StatusOr<peer_call::Answer>)> done) {
  if (absl::Status may = parts_.health.MayStamp(); !may.ok()) return done(may);
  command::Command command;
  command::AdmitNode& admit = *command.mutable_admit_node();
  admit.set_node_id(node.value());
  admit.set_token(token);
  admit.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  parts_.groups.Propose(
      kControlGroup, std::move(command), {},
      [this, is_rebuilt = RowOfNode(node, parts_.cluster.nodes()).rebuild.count > 0,
       done = std::move(done)](const raft::ProposeResult& result) {
        if (!result.status.ok()) return done(result.status);
        peer_call::Answer answer;
        peer_call::Join& join = *answer.mutable_join();
        join.set_incarnation(parts_.room.incarnation());
        for (const NodeRow& row : parts_.cluster.nodes()) {
          if (row.rebuild.count > 0)
            (*join.mutable_rebuild_counts())[row.node.value()] = row.rebuild.count;
          if (row.removed && is_rebuilt) join.add_removed_node_ids(row.node.value());
          if (row.removed || row.address.empty()) continue;
          peer_call::KnownNode& known = *join.add_nodes();
          known.set_node_id(row.node.value());
          known.set_address(row.address);
        }
        done(std::move(answer));
      });
}

absl::Status ClusterVerbs::Join(const admin::ClusterJoinRequest& request, const std::string& actor,
                                absl::Time deadline, admin::ClusterMembersResponse* response) {
  if (parts_.room.alone()) {
    return WithRemedy(
        absl::FailedPreconditionError("this is a single node: turn it into a cluster"),
        {"cluster grow"}, " with {}");
  }
  const NodeId node{request.node_id()};
  const NodeId replaces{request.replaces_node_id()};
  if (node == NodeId{} || node.value() > UINT32_MAX) {
    return absl::InvalidArgumentError("a node id is a number from 1 to 4294967295");
  }
  const std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(request.address());
  if (!address || address->port == 0) {
    return MakeStatus(
        absl::StatusCode::kInvalidArgument,
        "`{}` is not a valid node address; expected host:port, such as node4.example.com:7026",
        request.address());
  }
  HOLDFAST_RETURN_IF_ERROR(parts_.room.CheckAddress(request.address()));
  if (request.odd_voters() && WasAdded(request, parts_.cluster.nodes())) {
    return AwaitMembers(node, replaces, /*leaving=*/false, absl::InfinitePast(), response);
  }
  const std::vector<NodeId> members = Members();
  if (std::find(members.begin(), members.end(), node) != members.end()) {
    return MakeStatus(absl::StatusCode::kAlreadyExists,
                      "node {} is a member already; to change its address, see "
                      "docs/guides/cluster.md#change-the-address-of-a-node",
                      node.value());
  }
  // Whoever takes another's place makes one too many only for a while.
  if (replaces == NodeId{} && members.size() >= static_cast<size_t>(raft::kClusterNodesMax)) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "a cluster has at most {} nodes",
                      raft::kClusterNodesMax);
  }
  if (replaces != NodeId{} &&
      std::find(members.begin(), members.end(), replaces) == members.end()) {
    return MakeStatus(absl::StatusCode::kNotFound,
                      "node {} is not a member, so it cannot be replaced", replaces.value());
  }
  HOLDFAST_RETURN_IF_ERROR(
      Judge(NodeCommand::kReplace, replaces, request.force(), deadline).status());
  command::Command command;
  command::AddNode& add = *command.mutable_add_node();
  add.set_node_id(node.value());
  add.set_address(request.address());
  add.set_replaces_node_id(replaces.value());
  add.set_actor(actor);
  add.set_reason(request.reason());
  add.set_odd_voters(request.odd_voters());
  add.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  HOLDFAST_RETURN_IF_ERROR(Decide(std::move(command), deadline - kMemberAnswerTime));
  // Who waits for others may do so for days: their machines are still to be installed.
  const absl::Time until = request.odd_voters() ? absl::InfinitePast() : deadline;
  return AwaitMembers(node, replaces, /*leaving=*/false, until, response);
}

absl::Status ClusterVerbs::MayRemoveNow(NodeId node, uint64_t* version) const {
  const std::vector<NodeRow> rows = parts_.cluster.nodes(version);
  admin::ClusterStatusResponse status;
  HOLDFAST_RETURN_IF_ERROR(AskNodes(&status));
  const auto answers = [&status](NodeId id) {
    return std::ranges::any_of(status.nodes(), [id](const admin::ClusterNode& one) {
      return one.node_id() == id.value() && one.state() != admin::SILENT;
    });
  };
  const auto row_of = [&rows](NodeId wanted) {
    return std::find_if(rows.begin(), rows.end(),
                        [wanted](const NodeRow& row) { return row.node == wanted; });
  };
  const auto own = row_of(node);
  bool votes = false;
  for (const admin::ClusterGroup& group : status.groups()) {
    if (group.members().empty()) {
      return MakeStatus(absl::StatusCode::kUnavailable,
                        "group {} has no reachable leader, so no node can be removed now",
                        group.group());
    }
    std::vector<NodeId> voters;
    std::set<NodeId> failing;
    for (const admin::ClusterMember& member : group.members()) {
      const NodeId one{member.node_id()};
      const auto row = row_of(one);
      if (row != rows.end() && row->removed && one != node) {
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "node {} is still leaving group {}: remove one node at a time",
                          one.value(), group.group());
      }
      if (!member.learner()) voters.push_back(one);
      if (member.stalled() || member.store_damaged()) failing.insert(one);
    }
    if (std::find(voters.begin(), voters.end(), node) == voters.end()) continue;
    votes = true;
    const auto works = [&](NodeId other) { return answers(other) && !failing.contains(other); };
    HOLDFAST_RETURN_IF_ERROR(MayRemove(node, voters, works));
  }
  if (votes && std::ranges::all_of(status.nodes(), [node](const admin::ClusterNode& other) {
        return other.node_id() == node.value() || other.store_only();
      })) {
    return absl::FailedPreconditionError(
        "all other nodes are store-only, so none would accept mail");
  }
  if (IsReplacing(node, rows)) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} is currently replacing node {}: wait for that to finish, or replace "
                      "node {} with another node",
                      node.value(), own->replaces.value(), node.value());
  }
  const bool known = votes || own != rows.end();
  if (known) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kNotFound, "node {} is not a member of the cluster",
                    node.value());
}

absl::Status ClusterVerbs::Remove(const admin::ClusterRemoveRequest& request,
                                  const std::string& actor, absl::Time deadline,
                                  admin::ClusterMembersResponse* response) {
  const NodeId node{request.node_id()};
  if (parts_.room.alone()) {
    return absl::FailedPreconditionError("this is a single node: there is no other node to remove");
  }
  uint64_t version = 0;
  absl::Status may = MayRemoveNow(node, &version);
  // Leaders tell who their members are once a second.
  const absl::Time until =
      std::min(deadline - kMemberAnswerTime, parts_.clock.Now() + kHearingTime);
  while (absl::IsUnavailable(may) && parts_.clock.Now() < until && !stopping_.load()) {
    std::this_thread::sleep_for(kMemberPollInterval);
    may = MayRemoveNow(node, &version);
  }
  if (absl::IsUnavailable(may)) return absl::FailedPreconditionError(std::string(Message(may)));
  HOLDFAST_RETURN_IF_ERROR(may);
  HOLDFAST_ASSIGN_OR_RETURN(const std::string warning,
                            Judge(NodeCommand::kRemove, node, request.force(), deadline));
  command::Command command;
  command::RemoveNode& remove = *command.mutable_remove_node();
  remove.set_node_id(node.value());
  remove.set_actor(actor);
  remove.set_reason(request.reason());
  remove.set_expected_list_version(1 + version);
  remove.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  HOLDFAST_RETURN_IF_ERROR(Decide(std::move(command), deadline - kMemberAnswerTime));
  HOLDFAST_RETURN_IF_ERROR(AwaitMembers(node, NodeId{}, /*leaving=*/true, deadline, response));
  response->set_warning(warning);
  return absl::OkStatus();
}

std::vector<NodeId> ClusterVerbs::Members() const {
  const std::vector<NodeRow> rows = parts_.cluster.nodes();
  const std::vector<raft::GroupStatus> groups = parts_.groups.Statuses();
  std::vector<NodeId> members = AllMembers(parts_.room, rows, {});
  for (const NodeRow& row : rows) {
    if (row.node != parts_.self && HasLeft(row, groups)) std::erase(members, row.node);
  }
  return members;
}

void ClusterVerbs::UpdateConnections() const {
  // After a timeout it still happens, only later.
  (void)Ask(parts_.timers, kMemberAnswerTime / 2,
            [&cluster = parts_.cluster, &groups = parts_.groups] {
              cluster.FollowNodes(groups.Statuses());
              return true;
            });
}

absl::Status ClusterVerbs::AwaitMembers(NodeId node, NodeId replaced, bool leaving,
                                        absl::Time deadline,
                                        admin::ClusterMembersResponse* response) const {
  while (true) {
    admin::ClusterStatusResponse status;
    HOLDFAST_RETURN_IF_ERROR(Status(&status));
    response->Clear();
    uint32_t unknown = 0;
    for (const admin::ClusterGroup& group : status.groups()) {
      response->set_groups(response->groups() + 1);
      unknown += group.members().empty();
      for (const admin::ClusterMember& member : group.members()) {
        if (NodeId{member.node_id()} == replaced) {
          response->set_groups_replaced_left(response->groups_replaced_left() + 1);
        }
        if (NodeId{member.node_id()} != node) continue;
        if (member.learner()) {
          response->set_groups_learning(response->groups_learning() + 1);
        } else {
          response->set_groups_voting(response->groups_voting() + 1);
        }
      }
    }
    const bool gone = response->groups_voting() == 0 && response->groups_learning() == 0;
    const bool here =
        response->groups_voting() == response->groups() && response->groups_replaced_left() == 0;
    const NodeId leaver = leaving ? node : replaced;
    const bool is_listed = leaver != parts_.self && std::ranges::count(Members(), leaver) > 0;
    response->set_done(unknown == 0 && (leaving ? gone : here));
    if ((response->done() && !is_listed) || parts_.clock.Now() >= deadline - kMemberAnswerTime ||
        stopping_.load()) {
      UpdateConnections();
      return absl::OkStatus();
    }
    std::this_thread::sleep_for(kMemberPollInterval);
  }
}

}  // namespace holdfast::node
