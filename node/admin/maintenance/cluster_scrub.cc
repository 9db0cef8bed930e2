#include "node/admin/maintenance/cluster_scrub.h"

#include <algorithm>
#include <future>
#include <map>
#include <memory>
#include <utility>

namespace holdfast::node {
namespace {

constexpr absl::Duration kScrubCallTimeout = absl::Seconds(10);

admin::NodeScrub ScrubOfAnswer(NodeId node, const absl::StatusOr<peer_call::Answer>& answer) {
  admin::NodeScrub scrub;
  if (absl::IsUnimplemented(answer.status())) {
    scrub.set_error("its version has no scrub; upgrade it");
  } else if (!answer.ok()) {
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
    return group.voters.empty() || std::ranges::count(group.voters, node) > 0 ||
           std::ranges::count(group.learners, node) > 0;
  });
}

}  // namespace

void ServeScrubCalls(PeerGate& gate, Scrubber& scrubber) {
  gate.Serve(peer_call::Request::kScrub,
             [&scrubber](NodeId, const peer_call::Request& request, const auto& reply) {
               if (request.scrub().start()) scrubber.Start();
               peer_call::Answer answer;
               answer.mutable_scrub()->set_report(scrubber.Report().SerializeAsString());
               reply(std::move(answer));
             });
}

absl::Status AskScrubbers(Scrubber& local, Peers& peers, const Groups& groups,
                          const admin::ScrubRequest& request, bool start,
                          admin::ScrubResponse* response) {
  std::map<NodeId, std::future<admin::NodeScrub>> asked;
  const NodeId self(local.Report().node_id());
  for (const NodeId node : peers.nodes()) {
    if (request.node_id() != 0 && request.node_id() != node.value()) continue;
    if (node != self && !MayHaveReplica(node, groups)) continue;
    const auto report = std::make_shared<std::promise<admin::NodeScrub>>();
    asked[node] = report->get_future();
    if (node == self) {
      if (start) local.Start();
      report->set_value(local.Report());
      continue;
    }
    peer_call::Request call;
    call.mutable_scrub()->set_start(start);
    peers.Call(node, std::move(call), kScrubCallTimeout,
               [node, report](const absl::StatusOr<peer_call::Answer>& answer) {
                 report->set_value(ScrubOfAnswer(node, answer));
               });
  }
  if (asked.empty()) {
    return MakeStatus(absl::StatusCode::kNotFound,
                      "node {} is not a member; see `holdfast node list`", request.node_id());
  }
  for (auto& [node, report] : asked) *response->add_nodes() = report.get();
  return absl::OkStatus();
}

}  // namespace holdfast::node
