#include "node/replication/groups/group_service.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "node/replication/control/control_state.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/peers/peer_calls.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"

namespace holdfast::node {
namespace {

absl::Status CheckCommand(GroupId group, std::string_view bytes) {
  const absl::StatusOr<command::Command> command = queue::DecodeCommand(bytes);
  HOLDFAST_RETURN_IF_ERROR(command.status());
  if (ControlState::Knows(*command) == (group == kControlGroup)) return absl::OkStatus();
  return absl::InvalidArgumentError("the command is for another type of group");
}

absl::Status CheckProposer(const Groups& groups, const ProposalGuard& guard, NodeId peer,
                           const peer_call::Propose& propose) {
  if (ProposalGuard::HandlesMail(propose.command())) return absl::OkStatus();
  const std::optional<raft::GroupStatus> control = groups.Status(kControlGroup);
  return guard.CheckForwarded(
      peer, propose.command(),
      propose.has_account_version() ? std::optional(propose.account_version()) : std::nullopt,
      control ? control->applied : 0);
}

bool MustPassOn(const Groups& groups, const BeatTable& beats, NodeId peer,
                const peer_call::Propose& propose) {
  const KnownLeader leader = groups.LeaderOf(GroupId{propose.group()});
  if (leader.here || !ProposalGuard::HandlesMail(propose.command())) return false;
  const std::optional<HeardBeat> heard = beats.Of(peer);
  return heard && std::ranges::contains(heard->beat.fitness().unreachable(), leader.node.value());
}

}  // namespace

void ServeGroups(Groups& groups, const ProposalGuard& guard, const BeatTable& beats,
                 PeerGate& gate) {
  gate.SetRemovalCheck([&guard](NodeId node) { return guard.IsRemoved(node); });
  gate.Serve(peer_call::Request::kPropose,
             [&groups, &guard, &beats](NodeId peer, peer_call::Request request, auto reply) {
               const GroupId group{request.propose().group()};
               // Once committed, a command that cannot be applied would crash every node.
               const absl::Status known = CheckCommand(group, request.propose().command());
               if (!known.ok()) return reply(known);
               raft::ProposeResult refusal;
               refusal.status = CheckProposer(groups, guard, peer, request.propose());
               if (!refusal.status.ok()) return reply(ProposedAnswer(refusal));
               const bool passes_on = MustPassOn(groups, beats, peer, request.propose());
               raft::Proposal proposal = TakeProposal(*request.mutable_propose());
               auto done = [reply = std::move(reply)](const raft::ProposeResult& result) {
                 reply(ProposedAnswer(result));
               };
               if (!passes_on) return groups.ProposeEncodedHere(group, std::move(proposal), done);
               groups.ProposeEncoded(group, std::move(proposal), absl::InfiniteDuration(), done);
             });
  gate.Serve(peer_call::Request::kReadPoint,
             [&groups](NodeId, peer_call::Request request, auto reply) {
               AnswerReadPoint(groups, GroupId{request.read_point().group()}, std::move(reply));
             });
}

}  // namespace holdfast::node
