#include "node/admin/maintenance/cluster_scrub.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include "node/common/error_detail.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kScrubCallTimeout = absl::Seconds(10);

admin::NodeScrub ScrubOfAnswer(NodeId node, const absl::StatusOr<peer_call::Answer>& answer) {
  admin::NodeScrub scrub;
  if (!answer.ok()) {
    scrub.set_error(ScrubText(format("it does not answer: {}", Message(answer.status()))));
  } else if (!scrub.ParseFromString(answer->scrub().report())) {
    scrub.Clear();
    scrub.set_error("its answer cannot be parsed");
  }
  scrub.set_node_id(node.value());
  return scrub;
}

// A replaced node remains a peer for some seconds after it has left its last group.
bool MayHaveReplica(NodeId node, const Groups& groups) {
  return std::ranges::any_of(groups.Statuses(), [node](const raft::GroupStatus& group) {
    return group.voters.empty() || std::ranges::contains(group.voters, node) ||
           std::ranges::contains(group.learners, node);
  });
}

void AnswerScrubCall(Scrubber& scrubber, const peer_call::Request& request,
                     const PeerAnswer& reply) {
  if (request.scrub().start()) scrubber.Start();
  peer_call::Answer answer;
  answer.mutable_scrub()->set_report(scrubber.Report().SerializeAsString());
  reply(std::move(answer));
}

}  // namespace

void ServeScrubCalls(PeerGate& gate, Scrubber& scrubber) {
  gate.Serve(peer_call::Request::kScrub,
             [&scrubber](NodeId, const peer_call::Request& request, const auto& reply) {
               AnswerScrubCall(scrubber, request, reply);
             });
}

absl::Status AskScrubbers(const NodeEnv& env, Scrubber& local, const admin::ScrubRequest& request,
                          bool start, admin::ScrubResponse* response) {
  std::vector<NodeId> asked = env.peers.nodes();
  std::erase_if(asked, [&](NodeId node) {
    if (request.node_id() != 0 && request.node_id() != node.value()) return true;
    return node != env.self && !MayHaveReplica(node, env.groups);
  });
  if (asked.empty()) {
    return WithRemedy(
        MakeStatus(absl::StatusCode::kNotFound, "node {} is not a member", request.node_id()),
        {"node list"});
  }
  peer_call::Request call;
  call.mutable_scrub()->set_start(start);
  const NodeCalls calls =
      env.peers.CallAll(asked, call, kScrubCallTimeout, env.clock, env.self,
                        [&](const PeerAnswer& reply) { AnswerScrubCall(local, call, reply); });
  for (const auto& [node, answer] : calls.Wait())
    *response->add_nodes() = ScrubOfAnswer(node, answer);
  return absl::OkStatus();
}

}  // namespace holdfast::node
