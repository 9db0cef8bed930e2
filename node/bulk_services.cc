#include "node/bulk_services.h"

#include <algorithm>

#include "base/log.h"
#include "node/admin/explain/mailing_estimator.h"
#include "node/admin/services/api_key_service.h"
#include "node/admin/services/earlier_suppressions.h"
#include "node/admin/services/mailing_service.h"
#include "node/admin/services/pool_service.h"
#include "node/admin/services/suppression_service.h"
#include "node/bulk/mailing/mailing_filters.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "node/bulk/mailing/mailing_routes.h"
#include "node/bulk/templates/template_routes.h"
#include "node/http/compat/provider_routes.h"
#include "node/inbound/filter/mail_filters.h"
#include "node/open_files.h"
#include "node/outbound/feedback/tracking_routes.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/suppression/send_check.h"
#include "node/outbound/suppression/suppression_routes.h"
#include "node/outbound/suppression/unsubscribe_routes.h"
#include "node/runtime/relay/node_options.h"
#include "node/runtime/store/node_store.h"

namespace holdfast::node {

absl::Status BulkServices::Bind() {
  if (!settings_.api) return absl::OkStatus();
  HttpListenerOptions api{*settings_.api};
  api.connections_max = static_cast<uint32_t>(ApiConnectionsWithinOpenFilesLimit(settings_));
  api_server_ =
      std::make_unique<ApiServer>(api, clock_, node_.io.executors(), node_.certificates.api_tls());
  node_.shutdown.Add(StopPhase::kClients,
                     [this] { api_server_->Stop(settings_.timing.drain_deadline); });
  return Annotate(api_server_->Bind(), "api");
}

void BulkServices::MakeApiService() {
  const NodeEnv& env = node_.env();
  smtp::SessionOptions sessions;
  sessions.hostname = settings_.hostname;
  sessions.limits = ListenerOptionsOf(settings_).limits;
  const auto session_options = [this, sessions] {
    const std::shared_ptr<const PolicySnapshot> policy = state_.policy.Current();
    smtp::SessionOptions options = sessions;
    options.limits.message_bytes_max = policy->settings().limits.message_bytes_max;
    options.limits.recipients_max = policy->settings().limits.recipients_max;
    return options;
  };
  const TimingSettings& timing = settings_.timing;
  api_ = std::make_unique<ApiService>(ApiService::Parts{
      env, node_.logins.guard(),
      IdempotencyKeys::Parts{env, settings_.api.value_or(ApiSettings()).idempotency_window},
      *templates_, *suppression_, node_.relay->submit(), state_.admission, node_.session_log,
      node_.checks, session_options, node_.io.executors(),
      std::max(timing.commit_timeout, timing.election_max * 3),
      [rejections = node_.history.rejections()](const auto&... login) {
        if (rejections != nullptr) rejections->Add(login...);
      }});
}

void BulkServices::Start() {
  const NodeEnv& env = node_.env();
  const auto may_grow = [this] {
    if (state_.health.disk().Room() >= kUndeclaredBytes) return absl::OkStatus();
    return absl::ResourceExhaustedError("this node's disk is almost full; free some space first");
  };
  suppression_ = std::make_unique<SuppressionFrontend>(
      SuppressionFrontend::Parts{env, node_.relay->tables(), *node_.records, node_.secret_keys,
                                 [this] { return state_.health.MayStamp(); }, may_grow});
  AddSuppressionWidening(*suppression_, node_.relay->control());
  templates_ =
      std::make_unique<TemplateStore>(TemplateStore::Parts{env, node_.relay->tables(), may_grow});
  MakeApiService();
  node_.relay->queues().send_check()->SetKeys(&suppression_->keys());
  QueueGroups& queues = node_.relay->queues();
  const auto estimator = std::make_shared<MailingEstimator>(
      MailingEstimator::Parts{env, queues.shares(), queues.pools().holders()});
  const auto next_queue_id = [this] { return node_.relay->submit().NextQueueId(); };
  // They are created later, but before any request is served.
  const auto filters = [this] {
    return std::vector<smtp::SessionCheckSource*>{&node_.filters->policy_servers(),
                                                  node_.filters.get()};
  };
  mailings_ = node_.shutdown.Make<Mailings>(
      StopPhase::kSubmitters,
      MailingParts{
          env, FreshRowsOf(env), *node_.store, node_.limits.rates(), node_.domains->checks(),
          node_.relay->tables().reader(),
          std::make_shared<MailingFilters>(
              MailingFilters::Parts{env, filters, node_.io.executors(), next_queue_id}),
          next_queue_id, [this] { return node_.LacksPort(peer_call::Port::API); },
          [estimator](const queue::MailingStatus& status) { return estimator->Estimate(status); }});
  // Ends a check for which a mailing's warnings wait.
  node_.shutdown.Add(StopPhase::kSubmitters, [this] { node_.domains->checks().Stop(); });
  feedback_ = node_.shutdown.Make<FeedbackServices>(
      StopPhase::kSubmitters,
      FeedbackServices::Parts{env, *node_.records, suppression_->suppressions(),
                              node_.history.history()});
  node_.checks.Set(InboundChecks::kReturnDomains, &feedback_->return_domains());
}

void BulkServices::Serve(std::vector<std::unique_ptr<grpc::Service>>* services) {
  const NodeEnv& env = node_.env();
  AddMailingRoutes(*mailings_, api_->idempotency(), *templates_, api_->router());
  AddTemplateRoutes(*templates_, api_->router());
  services->push_back(MakeMailingService(*mailings_, *templates_, env));
  AddSuppressionRoutes(api_->router(), suppression_->suppressions(), state_.policy);
  services->push_back(MakeSuppressionService(*suppression_));
  AddUnsubscribeRoutes(api_->router(), suppression_->suppressions(), state_.policy,
                       [this](const command::Feedback& feedback, absl::Time deadline) {
                         return feedback_->recorder().RecordAndWait(feedback, deadline);
                       });
  AddTrackingRoutes(api_->router(), *suppression_, feedback_->tracking());
  feedback_->AddRoutes(api_->router());
  services->push_back(feedback_->MakeService());
  AddProviderRoutes({env, api_->submitter(), *mailings_, suppression_->suppressions(), *templates_,
                     node_.history.history()},
                    api_->router());
  services->push_back(MakePoolService({env, node_.relay->queues()}));
  services->push_back(MakeApiKeyService(
      {env, *node_.records, [this] { return node_.LacksPort(peer_call::Port::API); }}));
  if (api_server_ == nullptr) return;
  api_server_->Start(*api_);
  Log(LogLevel::kInfo, "api_listening",
      {{"address", api_server_->bound().ToString()},
       {"tls", node_.certificates.api_tls() != nullptr ? "on" : "off"}});
}

void BulkServices::AddMailingsTo(admin::OverviewResponse* overview) const {
  mailings_->Recent(overview->mutable_mailings());
}

}  // namespace holdfast::node
