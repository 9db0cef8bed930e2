// The administrative interfaces of a running node: HTTP, metrics, the admin socket.
#include <utility>

#include "base/log.h"
#include "node/admin/core/attention_gauges.h"
#include "node/admin/maintenance/maintenance_service.h"
#include "node/admin/maintenance/revocation_service.h"
#include "node/admin/services/backup_service.h"
#include "node/admin/services/block_service.h"
#include "node/admin/services/debug_service.h"
#include "node/admin/services/diagnostic_services.h"
#include "node/admin/services/hosted_service.h"
#include "node/admin/services/kept_service.h"
#include "node/admin/services/pause_service.h"
#include "node/admin/services/secret_service.h"
#include "node/admin/services/user_service.h"
#include "node/common/cluster_health.h"
#include "node/common/version.h"
#include "node/http/monitor/admin_json.h"
#include "node/node_impl.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/peers/removed_file.h"
#include "node/replication/records/stored_secret.h"
#include "node/runtime/cluster/cluster_gauges.h"
#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kQuestionsMax = 16;

}  // namespace

absl::Status Node::Impl::AnswerEarly() {
  io_.Start();
  early_ = std::make_unique<StartupResponder>(
      StartupResponder::Parts{io_.first(), *listener_, state_.health, [this] { return Listen(); }},
      EarlyFacts{settings_.admin.socket, settings_.node_id, settings_.hostname, clock_.Now(),
                 state_.level.build().min, state_.level.build().max, nullptr,
                 [this] { return forming_.load(); }, settings_.admin.tcp});
  room_.OnWaiting([this](const std::string& why) { early_->OnWaiting(why); });
  room_.OnRemoved([this] {
    state_.health.SetRemoved();
    Log(LogLevel::kWarn, "removed_from_cluster", {{"advice", "stop this node"}});
    // Only `cluster recover` reads it, for a warning. The next start tries again.
    (void)WriteRemovedFile(settings_.data_dir);
  });
  state_.registry.AddGaugeFunction("holdfast_ready", "1 while mail is accepted.",
                                   [this] { return state_.health.Ready().ok() ? 1.0 : 0.0; });
  state_.registry.AddGaugeFunction("holdfast_store_only", "1 if the node is store-only.",
                                   [this] { return settings_.store_only ? 1.0 : 0.0; });
  state_.registry.AddGaugeFunction("holdfast_node_info",
                                   "Always 1; the labels identify the node and its version.",
                                   [] { return 1.0; },
                                   {{"node", format("{}", settings_.node_id.value())},
                                    {"hostname", settings_.hostname},
                                    {"version", std::string(kVersion)}});
  HttpSources all;
  all.metrics_text = [this] { return state_.registry.Render(); };
  all.status_json = [this] { return StatusJson(); };
  all.overview_json = [this] { return backend_answers_.load() ? overview_->Json() : ""; };
  dashboard_auth_ = std::make_unique<DashboardAuth>(
      DashboardAuth::Parts{state_.policy,
                           [this](const std::string& name) -> absl::StatusOr<LoginSecret> {
                             if (backend_answers_.load()) return StoredSecret(*records_, name);
                             return absl::UnavailableError("this node is starting");
                           },
                           logins_.guard(), clock_});
  all.may_view = [this](const PageVisit& visit) { return dashboard_auth_->Ask(visit); };
  HOLDFAST_RETURN_IF_ERROR(
      StartHttp("http_address", settings_.http_address, std::move(all), &http_));
  return StartHttp("ready_address", settings_.ready_address, HttpSources(), &ready_http_);
}

std::string Node::Impl::StatusJson() {
  admin::StatusResponse status;
  if (backend_answers_.load()) {
    (void)backend_->GetStatus({}, &status);  // A partial status is still shown.
  } else {
    status.set_node_id(settings_.node_id.value());
    status.set_hostname(settings_.hostname);
    status.set_version(kVersion);
    status.set_not_ready_reason(std::string(Message(state_.health.Ready())));
  }
  return AdminJson(status);
}

absl::Status Node::Impl::StartHttp(const char* setting, const std::optional<SocketAddress>& address,
                                   HttpSources sources, std::unique_ptr<HttpServer>* server) {
  if (!address) return absl::OkStatus();
  HttpOptions options;
  options.name = setting;
  options.address = *address;
  options.connections_max = settings_.admin.http_connections_max;
  options.timeout = settings_.admin.http_timeout;
  sources.ready = [this] { return state_.health.Ready(); };
  sources.caught_up = [this] { return caught_up_.load(); };
  auto started = HttpServer::Start(io_.first(), options, std::move(sources));
  if (!started.ok()) return Annotate(started.status(), setting);
  *server = *std::move(started);
  return absl::OkStatus();
}

void Node::Impl::AddMetrics() {
  state_.registry.AddGaugeFunction(
      "holdfast_disk_free_bytes", "Free bytes of the data directory's disk.",
      [this] { return static_cast<double>(state_.health.disk().free_bytes()); });
  state_.registry.AddGaugeFunction(
      "holdfast_disk_reserve_bytes",
      "The node refuses mail when less disk space than this is free.",
      [this] { return static_cast<double>(state_.health.disk().reserve_bytes()); });
  state_.registry.AddGaugeFunction("holdfast_smtp_sessions", "Open inbound SMTP sessions.",
                                   [this] { return static_cast<double>(listener_->sessions()); });
  state_.registry.AddGaugeFunction(
      "holdfast_submission_memory_bytes", "Content held by submissions.",
      [this] { return static_cast<double>(relay_->submit().memory_used_bytes()); });
  state_.registry.AddGaugeFunction("holdfast_feature_level", "The cluster's feature level.",
                                   [this] { return static_cast<double>(state_.level.agreed()); });
  state_.registry.AddCounterFunction(
      "holdfast_log_syncs_total", "Times that the log was synced to disk.",
      [this] { return static_cast<double>(store_->Counters().syncs); });
  state_.registry.AddCounterFunction("holdfast_logins_total", "Successful SMTP AUTH attempts.",
                                     [this] { return static_cast<double>(logins_.accepted()); });
  state_.registry.AddCounterFunction("holdfast_logins_refused_total",
                                     "Failed or throttled SMTP AUTH attempts.",
                                     [this] { return static_cast<double>(logins_.refused()); });
  if (history_ != nullptr) {
    state_.registry.AddGaugeFunction("holdfast_history_bytes", "Disk space used by history.",
                                     [this] { return static_cast<double>(history_->bytes()); });
  }
  certificates_.AddGauges(state_.registry);
  AddDnssecGauge(state_.registry, dnssec_);
  domains_->AddGauges(state_.registry);
  sts_->AddMetrics(state_.registry);
  room_.AddCounters(state_.registry);
  backend_->AddGauges(state_.registry);
  overview_->AddMetrics(state_.registry);
  relay_->queues().AddGauges(state_.registry);
  AddClusterGauges(state_.registry, clock_,
                   [this](admin::ClusterStatusResponse* status) { return verbs_->Status(status); });
  AddAttentionGauges(state_.registry,
                     {state_.records, state_.policy, relay_->queues().logins(), clock_});
}

absl::Status Node::Impl::StartAdminServices() {
  backend_ = std::make_unique<NodeBackend>(
      NodeBackend::Parts{*host_,
                         relay_->groups(),
                         *verbs_,
                         *store_,
                         relay_->control(),
                         state_.policy,
                         state_.records,
                         state_.health,
                         state_.metrics,
                         clock_,
                         settings_.node_id,
                         settings_.hostname,
                         settings_.BeyondLoopback(),
                         settings_.ProxiesAtOpenDoors(),
                         [this] { return relay_->submit().NextQueueId(); },
                         [this] { return listener_->sessions(); },
                         relay_->queues(),
                         *apply_context_,
                         own_hosts_,
                         FreshRows({relay_->groups(), room_, clock_, settings_.node_id}),
                         certificates_,
                         dnssec_.get(),
                         history_.get()});
  overview_ = std::make_unique<OverviewCache>(OverviewCache::Parts{
      OverviewMaker::Parts{*backend_, relay_->groups(), relay_->queues(), *apply_context_,
                           state_.policy, state_.records, *figures_, clock_, settings_.hostname,
                           verbs_->beats(), state_.outages},
      *figures_, history_.get(), [this](admin::OverviewResponse* view) { AddMailingsTo(view); }});
  AddMetrics();
  backend_answers_.store(true);
  services_.push_back(MakeSecretService({*records_, state_.policy, clock_}));
  services_.push_back(MakePauseService(*records_, state_.level, state_.policy, clock_));
  services_.push_back(MakeHostedService(relay_->recipients(), clock_));
  services_.push_back(MakeUserService({*records_, state_.policy, *rates_, clock_}));
  services_.push_back(MakeBlockService({state_.records, logins_.guard(), clock_}));
  services_.push_back(MakeBackupService(
      {*backend_, relay_->control(), state_.policy, state_.records, secret_keys_, relay_->groups(),
       state_.level, state_.health, clock_,
       FreshRows({relay_->groups(), room_, clock_, settings_.node_id}), relay_->tables()}));
  questions_context_ = std::make_unique<ThreadContext>("hf-questions", kQuestionsMax);
  AddDiagnosticServices({*backend_, *relay_, *host_, *store_, room_, *apply_context_,
                         *questions_context_, state_.policy, state_.level, dkim_keys_,
                         state_.records, clock_, settings_.node_id, history_.get()},
                        &services_);
  services_.push_back(MakeDebugService(
      {watches_, relay_->groups(), room_, state_.level, clock_, settings_.node_id}, room_.gate()));
  for (auto& service : domains_->Services()) services_.push_back(std::move(service));
  services_.push_back(
      MakeKeptService({*relay_, state_, *host_, *store_,
                       FreshRows({relay_->groups(), room_, clock_, settings_.node_id}), clock_}));
  services_.push_back(MakeOverviewService(*overview_, clock_));
  services_.push_back(MakeRevocationService(*records_, state_.level));
  services_.push_back(
      MakeMaintenanceService({settings_, *verbs_, *records_, relay_->groups(), state_.level, clock_,
                              process_.config_file, process_.restart}));
  HOLDFAST_RETURN_IF_ERROR(StartApi());
  return ServeAdmin();
}

absl::Status Node::Impl::ServeAdmin() {
  std::vector<grpc::Service*> services;
  for (const auto& service : services_) services.push_back(service.get());
  early_->LeaveSocket();
  HOLDFAST_ASSIGN_OR_RETURN(
      admin_, AdminService::Start(settings_.admin, *backend_, services, &state_.records));
  admin_->SetServing(true);
  admin_started_.store(true);
  return absl::OkStatus();
}

void Node::Impl::PublishReadiness() {
  if (!admin_started_.load()) return;
  const bool ready = state_.health.Ready().ok();
  admin_->SetAcceptsMail(ready);
  if (!ready || caught_up_.load()) return;
  admin::ClusterStatusResponse cluster;
  caught_up_.store(verbs_->Status(&cluster).ok() && HasCaughtUp(cluster, cluster.node_id()));
}

}  // namespace holdfast::node
