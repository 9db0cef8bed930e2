// The HTTP API of a running node. node_bulk.cc adds the routes of other features.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/admin/services/api_key_service.h"
#include "node/http/api_server/api_server.h"
#include "node/http/api_server/api_service.h"
#include "node/node_impl.h"
#include "node/open_files.h"
#include "node/runtime/relay/node_options.h"

namespace holdfast::node {

absl::Status Node::Impl::BindApiServer() {
  if (!settings_.api) return absl::OkStatus();
  ApiSettings api = *settings_.api;
  api.connections_max = static_cast<uint32_t>(ApiConnectionsWithinOpenFilesLimit(settings_));
  api_server_ = std::make_shared<ApiServer>(api, clock_, io_.executors(), certificates_.api_tls());
  return Annotate(api_server_->Bind(), "api");
}

void Node::Impl::MakeApiService() {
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
  api_ = std::make_shared<ApiService>(ApiService::Parts{
      state_.records, logins_.guard(), state_.health, state_.registry,
      IdempotencyKeys::Parts{relay_->groups(), room_, clock_, settings_.node_id,
                             kQueueGroupsDefault,
                             settings_.api.value_or(ApiSettings()).idempotency_window},
      relay_->submit(), state_.admission, session_log_, checks_, session_options, io_.executors(),
      std::max(timing.commit_timeout, timing.election_max * 3)});
}

void Node::Impl::StartApiServer() {
  services_.push_back(MakeApiKeyService({*records_, state_.level, clock_}));
  if (api_server_ == nullptr) return;
  api_server_->Start(*api_);
  Log(LogLevel::kInfo, "api_listening",
      {{"address", api_server_->bound().ToString()},
       {"tls", certificates_.api_tls() != nullptr ? "on" : "off"}});
}

void Node::Impl::StopApiServer() {
  if (api_server_ != nullptr) api_server_->Stop(settings_.timing.drain_deadline);
}

}  // namespace holdfast::node
