#include "node/admin/explain/delivery_pace.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/admin/explain/wait_text.h"
#include "node/replication/peers/peer_gate.h"
#include "queue/schedule/receiver_types.h"

namespace holdfast::node {
namespace {

using NodePace = peer_call::DestinationPace;

constexpr absl::Duration kPaceTimeout = absl::Seconds(1);

std::pair<NodePace::Limit, std::string> AdaptiveLimitOf(const queue::ReceiverState& state) {
  using LimitedBy = queue::ReceiverState::LimitedBy;
  switch (state.limited_by) {
    case LimitedBy::kNothing:
      break;
    case LimitedBy::kSlowStart:
      return {NodePace::SLOW_START, format("gets {} connections so far", state.connections)};
    case LimitedBy::kCeiling:
      return {NodePace::CONNECTIONS_SETTING,
              format("gets the {} connections of connections_max", state.connections)};
    case LimitedBy::kConnections:
      return {NodePace::RECEIVER_CONNECTIONS, format("accepts {} connections", state.connections)};
    case LimitedBy::kRate:
      return {NodePace::RECEIVER_RATE, format("accepts {:.2f} messages a second", state.rate)};
    case LimitedBy::kClosed:
      return {NodePace::CLOSED, "accepts nothing"};
  }
  return {NodePace::NONE, ""};
}

NodePace PaceAtReceiver(ShareExchange& shares, const queue::Receiver& receiver, bool with_texts) {
  NodePace pace;
  pace.set_receiver_id(receiver.id);
  pace.set_receiver(receiver.name);
  for (const queue::ReceiverState& state : shares.permits().receivers().States(receiver.id)) {
    const auto [limit, text] = AdaptiveLimitOf(state);
    pace.set_limit(std::max(pace.limit(), limit));
    if (limit != NodePace::CLOSED)
      pace.set_delivery_rate(pace.delivery_rate() + state.delivery_rate);
    if (!with_texts || text.empty()) continue;
    pace.add_adaptive_limits(format("{} {} from {}{}{}", receiver.name, text,
                                    state.source.empty() ? "the node's address" : state.source,
                                    state.reply.empty() ? "" : ": ", state.reply));
  }
  return pace;
}

NodePace::Limit PaceLimitOfWait(ShareExchange& shares, const ShareExchange::Waiting& waiting,
                                NodePace::Limit adaptive) {
  const queue::PermitWait::Why why = waiting.wait.why;
  if (why == queue::PermitWait::Why::kPaused) return NodePace::PAUSED;
  if (waiting.key.is_stream() || adaptive != NodePace::NONE) return adaptive;
  if (why == queue::PermitWait::Why::kBackoff || why == queue::PermitWait::Why::kProbe) {
    return NodePace::CLOSED;
  }
  // An idle node may have no share, but gets one when it needs it.
  if (why != queue::PermitWait::Why::kConnections || shares.permits().in_use(waiting.key) == 0) {
    return NodePace::NONE;
  }
  return waiting.wait.answer.empty() ? NodePace::CONNECTIONS_SETTING
                                     : NodePace::RECEIVER_CONNECTIONS;
}

// Empty if the wait is not for a limit.
std::string AdviceAboutLimit(const ShareExchange::Waiting& waiting, NodePace::Limit adaptive,
                             NodePace::Limit limit) {
  const queue::PermitWait::Why why = waiting.wait.why;
  if (why == queue::PermitWait::Why::kNothing || limit == NodePace::PAUSED) return "";
  const bool is_rate = why == queue::PermitWait::Why::kRate;
  if (waiting.key.is_stream()) {
    if (!is_rate) return "`holdfast pool list` shows the source addresses and their limits";
    return format("the limit is message_rate of the stream {} in the policy", waiting.key.name());
  }
  if (is_rate && waiting.wait.answer.empty()) return "the limit is message_rate in the policy";
  if (!is_rate && limit == NodePace::CONNECTIONS_SETTING) {
    return "the limit is connections_max in the policy";
  }
  if (!is_rate && adaptive == NodePace::NONE && limit != NodePace::RECEIVER_CONNECTIONS) return "";
  return kAdaptiveLimitAdvice;
}

// Runs in the apply context.
peer_call::Answer PacesHere(const NodeEnv& env, ShareExchange& shares,
                            const peer_call::Pace& question) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  const queue::Originator originator{question.sender(), question.user(),
                                     queue::Subqueue{question.bulk(), question.stream()}};
  const bool with_texts = question.destinations_size() == 1;
  std::map<std::string, NodePace> by_receiver;
  peer_call::Answer answer;
  peer_call::Pace& paces = *answer.mutable_pace();
  for (const std::string& destination : question.destinations()) {
    const ShareExchange::Waiting waiting =
        shares.WaitOf(destination, question.has_sender() ? &originator : nullptr);
    const RouteSettings& route = question.has_sender()
                                     ? policy->RouteFor(destination, question.sender())
                                     : policy->RouteFor(destination);
    NodePace& pace = *paces.add_paces();
    if (const auto receiver = shares.next_hops().ReceiverOf(*policy, route, destination)) {
      const auto [known, is_new] = by_receiver.try_emplace(receiver->id);
      if (is_new) known->second = PaceAtReceiver(shares, *receiver, with_texts);
      pace = known->second;
    }
    if (const auto next_hop = shares.next_hops().For(*policy, route, destination)) {
      pace.set_next_hop(std::string(next_hop->key.name()));
    }
    const NodePace::Limit adaptive = pace.limit();
    pace.set_limit(PaceLimitOfWait(shares, waiting, adaptive));
    if (pace.limit() >= NodePace::CLOSED && pace.limit() != adaptive) pace.clear_delivery_rate();
    if (with_texts) pace.set_advice(AdviceAboutLimit(waiting, adaptive, pace.limit()));
    if (pace.advice().empty()) continue;
    const WaitText text = TextOf(waiting.key, waiting.wait, env.clock.Now(), env.clock.SinceBoot());
    pace.set_wait(text.text);
    pace.set_delay(text.delay.SerializeAsString());
  }
  return answer;
}

void AnswerPaces(const NodeEnv& env, ShareExchange& shares, const peer_call::Pace& question,
                 const PeerAnswer& reply) {
  if (question.destinations_size() > kPaceDestinationsMax) {
    return reply(absl::InvalidArgumentError("too many destinations"));
  }
  env.apply.Post([env, &shares, question, reply] { reply(PacesHere(env, shares, question)); });
}

}  // namespace

void ServePaces(const NodeEnv& env, ShareExchange& shares, PeerGate& gate) {
  gate.Serve(peer_call::Request::kPace,
             [env, &shares](NodeId, const peer_call::Request& request, const PeerAnswer& reply) {
               AnswerPaces(env, shares, request.pace(), reply);
             });
}

ClusterPaces AskPaces(const NodeEnv& env, ShareExchange& shares, const peer_call::Pace& question) {
  peer_call::Request request;
  *request.mutable_pace() = question;
  std::vector<NodeId> nodes = env.peers.peers();
  nodes.push_back(env.self);
  const NodeCalls calls = env.peers.CallAll(
      nodes, request, kPaceTimeout, env.clock, env.self,
      [&](const PeerAnswer& reply) { AnswerPaces(env, shares, question, reply); });
  ClusterPaces paces;
  for (const auto& [id, answer] : calls.Wait()) {
    if (answer.ok() && answer->pace().paces_size() == question.destinations_size()) {
      paces.by_node[id] = answer->pace();
    } else if (!absl::IsUnavailable(answer.status())) {
      paces.is_complete = false;
    }
  }
  return paces;
}

bool CountsPerAddress(const PolicySnapshot& policy, const FeatureLevel& level,
                      const RouteSettings& route, const std::string& destination) {
  return level.Has(Feature::kAdaptiveLimits) && route.kind == NextHopKind::kMx &&
         !policy.DestinationFor(destination).has_connections_max;
}

}  // namespace holdfast::node
