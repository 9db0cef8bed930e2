#include "node/bulk_services.h"

#include <algorithm>

#include "base/log.h"
#include "node/admin/services/api_key_service.h"
#include "node/admin/services/mailing_service.h"
#include "node/admin/services/pool_service.h"
#include "node/admin/services/suppression_service.h"
#include "node/bulk/mailing/mailing_parts.h"
#include "node/bulk/mailing/mailing_routes.h"
#include "node/http/compat/provider_routes.h"
#include "node/open_files.h"
#include "node/outbound/suppression/send_check.h"
#include "node/outbound/suppression/suppression_routes.h"
#include "node/outbound/suppression/unsubscribe_routes.h"
#include "node/replication/peers/member_ports.h"
#include "node/runtime/relay/node_options.h"
#include "node/runtime/store/node_store.h"

namespace holdfast::node {

absl::Status BulkServices::Bind(IoPool& io, Certificates& certificates) {
  if (!settings_.api) return absl::OkStatus();
  HttpListenerOptions api{*settings_.api};
  api.connections_max = static_cast<uint32_t>(ApiConnectionsWithinOpenFilesLimit(settings_));
  api_server_ = std::make_unique<ApiServer>(api, clock_, io.executors(), certificates.api_tls());
  return Annotate(api_server_->Bind(), "api");
}

void BulkServices::MakeApiService() {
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
      state_.records, node_->logins.guard(), state_.health, state_.registry,
      IdempotencyKeys::Parts{node_->relay.groups(), node_->peers, clock_, settings_.node_id,
                             kQueueGroupsDefault,
                             settings_.api.value_or(ApiSettings()).idempotency_window},
      node_->relay.submit(), state_.admission, node_->session_log, node_->checks, session_options,
      node_->io.executors(), std::max(timing.commit_timeout, timing.election_max * 3),
      [rejections = node_->rejections](const auto&... login) {
        if (rejections != nullptr) rejections->Add(login...);
      }});
}

void BulkServices::Start(const NodeParts& node) {
  node_.emplace(node);
  MakeApiService();
  const auto may_grow = [this] {
    if (state_.health.disk().Room() >= kUndeclaredBytes) return absl::OkStatus();
    return absl::ResourceExhaustedError("this node's disk is almost full; free some space first");
  };
  suppression_ = std::make_unique<SuppressionFrontend>(SuppressionFrontend::Parts{
      node_->relay.tables(), node_->records, state_.records, node_->secret_keys, state_.policy,
      state_.level, clock_, [this] { return state_.health.MayStamp(); }, may_grow});
  node_->relay.queues().send_check()->SetKeys(&suppression_->keys());
  mailings_ = std::make_unique<Mailings>(MailingParts{
      node_->relay.groups(),
      FreshRows({node_->relay.groups(), node_->peers, clock_, settings_.node_id}), node_->store,
      state_.policy, state_.records, state_.level, state_.health, node_->rates,
      node_->domains.checks(), node_->relay.tables().reader(), clock_, settings_.node_id,
      state_.leaders.queue_groups(), [this] { return node_->relay.submit().NextQueueId(); },
      [this] {
        return NoMemberServes(peer_call::Port::API, settings_, node_->peers, clock_.SinceBoot());
      }});
  feedback_ = std::make_unique<FeedbackServices>(FeedbackServices::Parts{
      state_, node_->relay.groups(), node_->records, suppression_->suppressions(), node_->history,
      clock_, kQueueGroupsDefault});
  node_->checks.Set(InboundChecks::kReturnDomains, &feedback_->return_domains());
}

void BulkServices::Serve(std::vector<std::unique_ptr<grpc::Service>>* services) {
  AddMailingRoutes(*mailings_, api_->idempotency(), api_->router());
  services->push_back(MakeMailingService(*mailings_, node_->relay.groups(), clock_));
  AddSuppressionRoutes(api_->router(), suppression_->suppressions(), state_.policy);
  services->push_back(MakeSuppressionService(*suppression_, state_.level));
  AddUnsubscribeRoutes(api_->router(), suppression_->suppressions(), state_.policy,
                       [this](const command::Feedback& feedback, absl::Time deadline) {
                         return feedback_->recorder().RecordAndWait(feedback, deadline);
                       });
  feedback_->AddRoutes(api_->router());
  services->push_back(feedback_->MakeService());
  AddProviderRoutes({api_->submitter(), api_->idempotency(), *mailings_,
                     suppression_->suppressions(), node_->history, state_.policy, clock_},
                    api_->router());
  services->push_back(
      MakePoolService({node_->relay.queues(), node_->relay.groups(), state_.policy, clock_}));
  services->push_back(MakeApiKeyService({node_->records, state_.level, clock_, [this] {
                                           return NoMemberServes(peer_call::Port::API, settings_,
                                                                 node_->peers, clock_.SinceBoot());
                                         }}));
  if (api_server_ == nullptr) return;
  api_server_->Start(*api_);
  Log(LogLevel::kInfo, "api_listening",
      {{"address", api_server_->bound().ToString()},
       {"tls", node_->certificates.api_tls() != nullptr ? "on" : "off"}});
}

void BulkServices::Tick() {
  suppression_->Tick();
  feedback_->Tick();
  api_->Tick();
}

void BulkServices::AddMailingsTo(admin::OverviewResponse* overview) const {
  mailings_->Recent(overview->mutable_mailings());
}

void BulkServices::StopRequests() {
  if (api_server_ != nullptr) api_server_->Stop(settings_.timing.drain_deadline);
}

void BulkServices::Stop() {
  if (!node_) return;
  feedback_->Stop();
  node_->domains.checks().Stop();  // Ends a check for which a mailing's warnings wait.
  mailings_->Stop();
  suppression_->Stop();
}

}  // namespace holdfast::node
