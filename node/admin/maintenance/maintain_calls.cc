#include "node/admin/maintenance/maintain_calls.h"

#include <grpcpp/server_context.h>

#include <algorithm>
#include <utility>

#include "node/common/error_detail.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {
namespace {

absl::Status RunMaintainCall(const MaintainHandler& handler, const peer_call::Maintain& asked,
                             absl::Time deadline, peer_call::Maintain* answer) {
  admin::NodeMaintainRequest request;
  if (!request.ParseFromString(asked.request()))
    return absl::InvalidArgumentError("the request cannot be parsed");
  AdminCall call{asked.actor(), deadline, asked.uid(), admin::OPERATOR};
  call.reason = request.reason();
  admin::NodeMaintainResponse response;
  HOLDFAST_RETURN_IF_ERROR(handler(call, request, &response));
  answer->set_response(response.SerializeAsString());
  return absl::OkStatus();
}

absl::Status UnansweredMaintain(uint64_t node, const absl::Status& status) {
  const bool did_nothing = absl::IsUnavailable(status) || absl::IsResourceExhausted(status);
  return MakeStatus(
      did_nothing ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kDeadlineExceeded,
      "node {} does not answer: {}", node, Message(status));
}

}  // namespace

void ServeMaintainCalls(PeerGate& gate, Context& context, const Clock& clock,
                        MaintainHandler handler) {
  const auto answer_by = [&clock, handler = std::move(handler)](const peer_call::Maintain& asked,
                                                                absl::Time deadline) {
    peer_call::Answer answer;
    peer_call::Maintain& result = *answer.mutable_maintain();
    const absl::Status status =
        clock.Now() < deadline
            ? RunMaintainCall(handler, asked, deadline, &result)
            : absl::FailedPreconditionError("the node is busy with an earlier drain; try again");
    result.set_code(static_cast<uint32_t>(status.code()));
    result.set_error(std::string(Message(status)));
    result.set_detail(DetailOf(status).SerializeAsString());
    return answer;
  };
  gate.Serve(
      peer_call::Request::kMaintain,
      [&context, &clock, answer_by](NodeId, const peer_call::Request& request, const auto& reply) {
        const peer_call::Maintain& asked = request.maintain();
        const absl::Time deadline =
            clock.Now() + std::min(absl::Milliseconds(asked.timeout_ms()), kAdminCallTimeoutMax);
        if (!context.TryPost([=] { reply(answer_by(asked, deadline)); }))
          reply(absl::UnavailableError("it is busy or stopping"));
      });
}

absl::Status ForwardMaintain(const NodeEnv& env, const AdminCall& call,
                             const admin::NodeMaintainRequest& request,
                             admin::NodeMaintainResponse* response) {
  const NodeId node(request.node_id());
  if (!std::ranges::contains(env.peers.peers(), node)) {
    return WithRemedy(absl::NotFoundError(format("node {} is not a member", node.value())),
                      {"node list"});
  }
  const absl::Duration left = std::max(call.deadline - env.clock.Now(), absl::ZeroDuration());
  peer_call::Request forwarded;
  peer_call::Maintain& asked = *forwarded.mutable_maintain();
  asked.set_request(request.SerializeAsString());
  asked.set_actor(call.actor);
  asked.set_uid(call.uid);
  // The rest is for the answer to travel.
  asked.set_timeout_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(left * 9 / 10)));
  const auto is_cancelled = [&call] { return call.context && call.context->IsCancelled(); };
  const absl::StatusOr<peer_call::Answer> answer =
      env.peers.CallAll({node}, forwarded, left, env.clock, env.self, nullptr)
          .Wait(is_cancelled)
          .at(node);
  if (!answer.ok()) return UnansweredMaintain(node.value(), answer.status());
  const peer_call::Maintain& result = answer->maintain();
  admin::ErrorDetail detail;
  if (!response->ParseFromString(result.response()) || !detail.ParseFromString(result.detail()))
    return absl::DeadlineExceededError("the node's answer cannot be parsed");
  return WithDetail({static_cast<absl::StatusCode>(result.code()), result.error()}, detail);
}

}  // namespace holdfast::node
