#include "node/sender_limits.h"

#include <utility>

#include "base/random.h"
#include "node/node_components.h"

namespace holdfast::node {

void SenderLimits::Start(NodeComponents& node) {
  const NodeEnv& env = node.env();
  rates_ = node.shutdown.Make<SenderRateLimiter>(
      StopPhase::kConsensus, SenderRateLimiter::Parts{env, Random::FromKernel().Next()});
  node.relay->submit().SetRates(*rates_);
  node.state.admission.SetRates(rates_.get());
  node.state.admission.SetClock(&node.clock);
  node.session_log.SetRates(rates_.get());
  verifier_ = node.shutdown.Make<Verifier>(
      StopPhase::kConsensus,
      Verifier::Parts{env, node.state.hosted_hooks, node.state.outages, node.relay->tables(),
                      node.relay->queues().runner(), node.relay->queues().shares(), *rates_});
  quota_gossip_ =
      std::make_unique<QuotaGossip>(QuotaGossip::Parts{env, *rates_, node.logins.guard()});
  env.duties.AddTicked("rate_limits", env.timers, *rates_);
  env.duties.Add({.name = "senders_at_limit",
                  .context = env.background,
                  .interval = absl::Seconds(1),
                  .pass = [this](const DutyPass&) { rates_->ReportSendersAtLimit(); }});
  env.duties.AddTicked("rate_limit_gossip", env.timers, *quota_gossip_);
  node.room.gate().Serve(peer_call::Request::kSendAsks,
                         [this](NodeId, const peer_call::Request& request, const auto& reply) {
                           rates_->Answer(request.send_asks(), reply);
                         });
  node.room.gate().Serve(peer_call::Request::kTrustNews,
                         [this](NodeId peer, const peer_call::Request& request, const auto& reply) {
                           quota_gossip_->Hear(peer, request.trust_news());
                           peer_call::Answer answer;
                           answer.mutable_trust_news();
                           reply(std::move(answer));
                         });
}

}  // namespace holdfast::node
