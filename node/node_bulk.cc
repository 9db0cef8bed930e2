// The parts of a running node that bulk senders use: the HTTP API, mailings, feedback and webhooks.
#include "node/admin/services/feedback_services.h"
#include "node/admin/services/pool_service.h"
#include "node/admin/services/suppression_service.h"
#include "node/http/api_server/api_service.h"
#include "node/http/compat/provider_routes.h"
#include "node/node_impl.h"
#include "node/outbound/suppression/send_check.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "node/outbound/suppression/suppression_routes.h"
#include "node/outbound/suppression/unsubscribe_routes.h"

namespace holdfast::node {

absl::Status Node::Impl::MakeBulkServices() {
  MakeApiService();
  const auto may_grow = [this] {
    if (state_.health.disk().Room() >= kUndeclaredBytes) return absl::OkStatus();
    return absl::ResourceExhaustedError("this node's disk is almost full; free some space first");
  };
  suppression_ = std::make_shared<SuppressionFrontend>(SuppressionFrontend::Parts{
      relay_->tables(), *records_, state_.records, secret_keys_, state_.policy, clock_,
      [this] { return state_.health.MayStamp(); }, may_grow});
  relay_->queues().send_check()->SetKeys(&suppression_->keys());
  MakeMailings();
  feedback_ = std::make_shared<FeedbackServices>(
      FeedbackServices::Parts{state_, relay_->groups(), *records_, suppression_->suppressions(),
                              history_.get(), clock_, kQueueGroupsDefault});
  checks_.Set(InboundChecks::kReturnDomains, &feedback_->return_domains());
  return absl::OkStatus();
}

absl::Status Node::Impl::StartApi() {
  ServeMailings();
  AddSuppressionRoutes(api_->router(), suppression_->suppressions(), state_.policy);
  services_.push_back(MakeSuppressionService(*suppression_, state_.level));
  AddUnsubscribeRoutes(api_->router(), suppression_->suppressions(),
                       [this](const command::Feedback& feedback, absl::Time deadline) {
                         return feedback_->recorder().RecordAndWait(feedback, deadline);
                       });
  feedback_->AddRoutes(api_->router());
  services_.push_back(feedback_->MakeService());
  AddProviderRoutes({api_->submitter(), api_->idempotency(), *mailings_,
                     suppression_->suppressions(), history_.get(), state_.policy, clock_},
                    api_->router());
  services_.push_back(MakePoolService({relay_->queues(), relay_->groups(), state_.policy, clock_}));
  StartApiServer();
  return absl::OkStatus();
}

void Node::Impl::TickBulkServices() {
  suppression_->Tick();
  feedback_->Tick();
  api_->Tick();
}

void Node::Impl::StopBulkServices() {
  if (feedback_ != nullptr) feedback_->Stop();
  StopMailings();
  if (suppression_ != nullptr) suppression_->Stop();
}

}  // namespace holdfast::node
