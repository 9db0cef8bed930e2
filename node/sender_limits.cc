#include "node/sender_limits.h"

#include <utility>

#include "base/random.h"
#include "node/runtime/store/node_store.h"

namespace holdfast::node {

void SenderLimits::Start(const Parts& parts) {
  rates_ = std::make_unique<SenderRateLimiter>(SenderRateLimiter::Parts{
      parts.relay.groups(), parts.peers, parts.state.policy, parts.state.records, parts.clock,
      kQueueGroupsDefault, Random::FromKernel().Next()});
  parts.relay.submit().SetRates(*rates_);
  parts.state.admission.SetRates(rates_.get());
  parts.state.admission.SetClock(&parts.clock);
  parts.session_log.SetRates(rates_.get());
  verifier_ = std::make_unique<Verifier>(Verifier::Parts{
      parts.state.hosted_hooks, parts.state.outages, parts.state.policy, parts.relay.tables(),
      parts.relay.queues().runner(), parts.relay.queues().shares(), *rates_, parts.apply,
      parts.clock, parts.state.registry, parts.state.level});
  quota_gossip_ = std::make_unique<QuotaGossip>(
      QuotaGossip::Parts{parts.peers, *rates_, parts.logins.guard(), parts.clock});
  parts.peers.gate().Serve(peer_call::Request::kSendAsks,
                           [this](NodeId, const peer_call::Request& request, const auto& reply) {
                             rates_->Answer(request.send_asks(), reply);
                           });
  parts.peers.gate().Serve(
      peer_call::Request::kTrustNews,
      [this](NodeId peer, const peer_call::Request& request, const auto& reply) {
        quota_gossip_->Hear(peer, request.trust_news());
        peer_call::Answer answer;
        answer.mutable_trust_news();
        reply(std::move(answer));
      });
}

void SenderLimits::Tick() {
  rates_->Tick();
  verifier_->Tick();
  quota_gossip_->Tick();
}

void SenderLimits::Stop() {
  if (rates_ == nullptr) return;
  verifier_->Stop();
  rates_->Stop();
}

}  // namespace holdfast::node
