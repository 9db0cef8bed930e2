#include "node/admin/explain/delivery_pace.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/replication/groups/queue_readers.h"
#include "node/replication/peers/peer_gate.h"
#include "queue/schedule/receiver_types.h"
#include "queue/state/sender_domain.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {
namespace {

using NodePace = peer_call::DestinationPace;

constexpr size_t kSubqueuesComparedMax = 16;  // Of each kind, in each group.
constexpr size_t kStreamsAskedMax = 4;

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

NodePace PaceAtReceiver(ShareExchange& shares, const queue::Receiver& receiver,
                        const queue::Scope& mail, bool with_texts) {
  NodePace pace;
  pace.set_receiver_id(receiver.id);
  pace.set_receiver(receiver.name);
  for (const queue::ReceiverState& state : shares.permits().receivers().States(receiver.id)) {
    if (!state.scope.MayCover(mail)) continue;
    const auto [limit, text] = AdaptiveLimitOf(state);
    pace.set_limit(std::max(pace.limit(), limit));
    if (limit != NodePace::CLOSED)
      pace.set_delivery_rate(pace.delivery_rate() + state.delivery_rate);
    if (!with_texts || text.empty()) continue;
    pace.add_adaptive_limits(format("{} {} from {}{}{}{}", receiver.name, text,
                                    state.source.empty() ? "the node's address" : state.source,
                                    state.scope.is_all() ? "" : ", for " + state.scope.Text(),
                                    state.reply.empty() ? "" : ": ", state.reply));
  }
  return pace;
}

NodePace::Limit PaceLimitOfWait(ShareExchange& shares, const ShareExchange::Waiting& waiting,
                                NodePace::Limit adaptive) {
  const queue::PermitWait::Why why = waiting.wait.why;
  if (why == queue::PermitWait::Why::kPaused) return NodePace::PAUSED;
  // An idle node may have no share, but gets one when it needs it.
  const bool is_in_use = shares.permits().in_use(waiting.key) > 0;
  if (waiting.wait.connections_max > 0 && is_in_use) {
    return std::max(adaptive, NodePace::CONNECTIONS_SETTING);
  }
  if (waiting.key.is_stream() || adaptive != NodePace::NONE) return adaptive;
  if (why == queue::PermitWait::Why::kBackoff || why == queue::PermitWait::Why::kProbe) {
    return NodePace::CLOSED;
  }
  if (why != queue::PermitWait::Why::kConnections || !is_in_use) return NodePace::NONE;
  return waiting.wait.answer.empty() ? NodePace::SLOW_START : NodePace::RECEIVER_CONNECTIONS;
}

// Leaves the pace as it is unless the wait is for a limit.
void AddWaitToPace(const NodeEnv& env, const ShareExchange::Waiting& waiting, bool is_adaptive,
                   bool has_waiters, NodePace* pace) {
  using Why = queue::PermitWait::Why;
  const Why why = waiting.wait.why;
  if (why == Why::kNothing || why == Why::kPaused) return;
  if (why == Why::kConnections && pace->limit() == NodePace::NONE) return;
  WaitText text = TextOf(waiting.key, waiting.wait, env.clock.Now(), env.clock.SinceBoot());
  if (text.advice.empty() && !is_adaptive) return;
  pace->set_advice(text.advice.empty() ? kAdaptiveLimitAdvice : text.advice);
  pace->set_wait(text.text);
  pace->set_delay(text.delay.SerializeAsString());
  const bool is_limit =
      why == Why::kRate || why == Why::kConnections || !waiting.wait.scope.empty();
  if (is_limit && (has_waiters || is_adaptive)) pace->set_waits_for(text.waits_for);
}

// By stream, the destination's units in subqueues of this group whose first unit is due.
void CountDueUnits(const queue::TablesReader& reader, const std::vector<std::string>& destinations,
                   int64_t now_us, std::vector<std::map<queue::Subqueue, uint64_t>>* units) {
  std::vector<queue::Subqueue> subqueues;
  for (const bool bulk : {false, true}) {
    const queue::KeyRange range = queue::SubqueuesOfKind(bulk);
    reader.Scan(range.from, range.to, kSubqueuesComparedMax,
                [&](std::string_view key, std::string_view) {
                  if (auto one = queue::DecodeSubqueueKey(key))
                    subqueues.push_back(*std::move(one));
                  return true;
                });
  }
  for (size_t i = 0; i < destinations.size(); ++i) {
    const auto all = queue::ReadDestination(reader, destinations[i]);
    if (!all.ok()) continue;
    const uint64_t plain = all->ready_units() - all->stream_ready_units();
    if (plain > 0 && all->wake_us() <= now_us) (*units)[i][{}] += plain;
    if (all->stream_ready_units() == 0) continue;
    for (const queue::Subqueue& one : subqueues) {
      const auto value = reader.Get(queue::SubqueueDestinationKey(destinations[i], one));
      queue::rows::SubqueueRow row;
      if (!value || !queue::DecodeRow(*value, &row).ok() || row.wake_us() > now_us) continue;
      (*units)[i][{one.bulk, one.stream}] += row.ready_units();
    }
  }
}

// Runs in the apply context.
peer_call::Answer PacesHere(const NodeEnv& env, ShareExchange& shares,
                            const peer_call::Pace& question) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  const queue::Originator originator{
      question.sender(), question.user(), queue::Subqueue{question.bulk(), question.stream()},
      question.sender_domain().empty() ? queue::SenderDomainOf(question.sender())
                                       : question.sender_domain()};
  const bool with_texts = question.destinations_size() == 1;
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
      pace = PaceAtReceiver(shares, *receiver, {originator.sender_domain, destination}, with_texts);
    }
    if (const auto next_hop = shares.next_hops().For(*policy, route, destination)) {
      pace.set_next_hop(std::string(next_hop->key.name()));
    }
    const NodePace::Limit adaptive = pace.limit();
    pace.set_limit(PaceLimitOfWait(shares, waiting, adaptive));
    if (pace.limit() >= NodePace::CLOSED && pace.limit() != adaptive) pace.clear_delivery_rate();
    AddWaitToPace(env, waiting, adaptive != NodePace::NONE,
                  shares.permits().HasWaiters(waiting.key), &pace);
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

WaitText ClusterPaces::LimitAt(int index) const {
  WaitText found;
  for (const auto& [id, answer] : by_node) {
    const NodePace& pace = answer.paces(index);
    WaitText wait{pace.wait(), pace.waits_for(), std::nullopt, {}, pace.advice()};
    if (wait.waits_for.empty() || !wait.delay.ParseFromString(pace.delay())) continue;
    // Another node's connections may only be growing still.
    if (found.text.empty() || (found.delay.setting().empty() && found.delay.reason().empty())) {
      found = std::move(wait);
    }
  }
  return found;
}

ClusterPaces AskPaces(const NodeEnv& env, ShareExchange& shares, const peer_call::Pace& question,
                      absl::Duration timeout) {
  peer_call::Request request;
  *request.mutable_pace() = question;
  std::vector<NodeId> nodes = env.peers.peers();
  nodes.push_back(env.self);
  const NodeCalls calls = env.peers.CallAll(
      nodes, request, timeout, env.clock, env.self,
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

std::map<std::string, QueuedLimit> LimitsOfQueuedMail(const NodeEnv& env, ShareExchange& shares,
                                                      const std::vector<std::string>& destinations,
                                                      absl::Duration timeout) {
  std::vector<std::map<queue::Subqueue, uint64_t>> units(destinations.size());
  const QueueReaders readers(env.groups, env.queue_groups);
  for (const queue::TablesReader* const reader : readers.all()) {
    CountDueUnits(*reader, destinations, absl::ToUnixMicros(env.clock.Now()), &units);
  }
  std::map<queue::Subqueue, peer_call::Pace> questions;
  for (size_t i = 0; i < destinations.size(); ++i) {
    const auto most =
        std::ranges::max_element(units[i], {}, [](const auto& one) { return one.second; });
    if (most == units[i].end()) continue;
    if (questions.size() < kStreamsAskedMax || questions.contains(most->first)) {
      questions[most->first].add_destinations(destinations[i]);
    }
  }
  std::map<std::string, QueuedLimit> limits;
  for (auto& [subqueue, question] : questions) {
    if (!subqueue.is_default()) question.set_sender("");
    question.set_stream(subqueue.stream);
    question.set_bulk(subqueue.bulk);
    const ClusterPaces paces = AskPaces(env, shares, question, timeout);
    for (int i = 0; i < question.destinations_size(); ++i) {
      WaitText wait = paces.LimitAt(i);
      if (!wait.text.empty()) limits[question.destinations(i)] = {std::move(wait), subqueue};
    }
    if (!paces.is_complete) break;  // Each further question would wait as long.
  }
  return limits;
}

bool CountsPerAddress(const PolicySnapshot& policy, const RouteSettings& route,
                      const std::string& destination) {
  return route.kind == NextHopKind::kMx && !policy.DestinationFor(destination).has_connections_max;
}

}  // namespace holdfast::node
