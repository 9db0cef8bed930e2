#include "node/admin_services.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "node/admin/accounts/account_service.h"
#include "node/admin/accounts/session_service.h"
#include "node/admin/core/admin_rpc.h"
#include "node/admin/core/attention_gauges.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/cluster_scrub.h"
#include "node/admin/maintenance/maintenance_service.h"
#include "node/admin/maintenance/member_duty.h"
#include "node/admin/maintenance/member_service.h"
#include "node/admin/maintenance/revocation_service.h"
#include "node/admin/overview/public_view.h"
#include "node/admin/services/backup_service.h"
#include "node/admin/services/block_service.h"
#include "node/admin/services/debug_service.h"
#include "node/admin/services/diagnostic_services.h"
#include "node/admin/services/directory_service.h"
#include "node/admin/services/hosted_service.h"
#include "node/admin/services/kept_service.h"
#include "node/admin/services/pause_service.h"
#include "node/admin/services/secret_service.h"
#include "node/admin/services/user_service.h"
#include "node/common/cluster_health.h"
#include "node/common/version.h"
#include "node/http/monitor/admin_json.h"
#include "node/http/monitor/page_visit.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/replication/groups/fresh_rows.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/records/stored_secret.h"
#include "node/runtime/cluster/cluster_gauges.h"
#include "node/security/acme/acme_records.h"
#include "proto/admin.pb.h"

namespace holdfast::node {
namespace {

constexpr size_t kQuestionsMax = 16;

}  // namespace

absl::Status AdminServices::BindHttp(const char* setting, const HttpListenerOptions& options,
                                     std::unique_ptr<HttpService> pages,
                                     const smtp::TlsSource* tls) {
  // One thread for all listeners, so that only `overview_json` is called concurrently.
  auto server =
      std::make_unique<ApiServer>(options, clock_, std::vector{node_.io.executor(0)}, tls);
  HOLDFAST_RETURN_IF_ERROR(Annotate(server->Bind(), setting));
  node_.shutdown.Add(StopPhase::kAdmin,
                     [made = server.get()] { made->Stop(absl::ZeroDuration()); });
  listeners_.push_back({std::move(pages), std::move(server)});
  return absl::OkStatus();
}

absl::Status AdminServices::BindConsole(HttpSources sources, const smtp::TlsSource* tls) {
  const ConsoleSettings& console = *settings_.console;
  sources.may_view = [this](PageVisit visit) {
    visit.at_console = true;
    return dashboard_auth_->Ask(visit);
  };
  HttpListenerOptions options = MonitorListenerOptions(console.address, settings_.admin);
  options.proxy_from = console.proxy_from;
  WebSite site = WebSite::Of(settings_, /*is_console=*/true);
  site.is_shared_name = [this](const std::string& name) {
    return answers_.load() &&
           std::ranges::contains(AcmeAccountOf(*node_.records->Current()).shared_names(), name);
  };
  auto pages = bridge_.AddTo(MakeMonitorPages(std::move(sources)), std::move(site));
  HOLDFAST_RETURN_IF_ERROR(BindHttp("console", options, std::move(pages), tls));
  const smtp::Endpoint bound = listeners_.back().server->bound();
  const bool has_name = tls != nullptr && !settings_.hostname.starts_with('[');
  const std::string host =
      has_name ? format("{}:{}", settings_.hostname, bound.port) : bound.ToString();
  console_url_ = console.url.empty() ? format("{}://{}/", tls != nullptr ? "https" : "http", host)
                                     : console.url;
  Log(LogLevel::kInfo, "console_listening", {{"address", bound.ToString()}, {"url", console_url_}});
  return absl::OkStatus();
}

absl::Status AdminServices::Bind() {
  dashboard_auth_ = std::make_unique<DashboardAuth>(
      DashboardAuth::Parts{state_.policy,
                           [this](const std::string& name) -> absl::StatusOr<LoginSecret> {
                             if (answers_.load()) return StoredSecret(*node_.records, name);
                             return absl::UnavailableError("this node is starting");
                           },
                           node_.logins.guard(), clock_});
  const auto bind = [this](const char* setting, const SocketAddress& address, auto pages) {
    return BindHttp(setting, MonitorListenerOptions(address, settings_.admin), std::move(pages));
  };
  for (const SocketAddress& address : settings_.acme_addresses) {
    HOLDFAST_RETURN_IF_ERROR(bind("acme_addresses", address,
                                  MakeChallengePages([this] { return answers_challenges_.load(); },
                                                     std::cref(find_challenge_))));
  }
  // Each of the following listeners serves more than the one before it.
  HttpSources sources;
  sources.ready = [this] { return state_.health.Ready(); };
  sources.caught_up = [this] { return caught_up_.load(); };
  if (settings_.ready_address) {
    HOLDFAST_RETURN_IF_ERROR(
        bind("ready_address", *settings_.ready_address, MakeMonitorPages(sources)));
  }
  sources.files = node_.process.console_files;
  sources.overview_json = [this](bool logged_in) {
    return answers_.load() ? overview_->Json(logged_in) : "";
  };
  if (settings_.console)
    HOLDFAST_RETURN_IF_ERROR(BindConsole(sources, node_.certificates.console_tls()));
  if (!settings_.http_address) return absl::OkStatus();
  sources.metrics_text = [this] { return state_.registry.Render(); };
  sources.status_json = [this] { return StatusJson(); };
  sources.may_view = [this](const PageVisit& visit) {
    PageAnswer answer = dashboard_auth_->Ask(visit);
    if (!console_url_.empty()) answer.text += format("The console is at:\n  {}\n", console_url_);
    return answer;
  };
  auto pages =
      bridge_.AddTo(MakeMonitorPages(sources), WebSite::Of(settings_, /*is_console=*/false));
  HOLDFAST_RETURN_IF_ERROR(bind("http_address", *settings_.http_address, std::move(pages)));
  http_address_ =
      format("{}:{}", settings_.http_address->ip, listeners_.back().server->bound().port);
  return absl::OkStatus();
}

void AdminServices::ServeHttp() {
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
  for (const HttpListener& listener : listeners_) listener.server->Start(*listener.pages);
}

void AdminServices::AnswerAcmeChallenges(FindAcmeChallenge find) {
  find_challenge_ = std::move(find);
  answers_challenges_.store(true);
}

std::string AdminServices::StatusJson() {
  admin::StatusResponse status;
  if (answers_.load()) {
    (void)status_->Get(&status);  // A partial status is still shown.
  } else {
    status.set_node_id(settings_.node_id.value());
    status.set_hostname(settings_.hostname);
    status.set_version(kVersion);
    status.set_not_ready_reason(std::string(Message(state_.health.Ready())));
  }
  MakePublic(state_.policy.Current()->settings().reply_rules, &status);
  return AdminJson(status);
}

void AdminServices::AddMetrics() {
  state_.registry.AddGaugeFunction(
      "holdfast_disk_free_bytes", "Free bytes of the data directory's disk.",
      [this] { return static_cast<double>(state_.health.disk().free_bytes()); });
  state_.registry.AddGaugeFunction(
      "holdfast_disk_reserve_bytes",
      "The node refuses mail when less disk space than this is free.",
      [this] { return static_cast<double>(state_.health.disk().reserve_bytes()); });
  state_.registry.AddGaugeFunction("holdfast_smtp_sessions", "Open inbound SMTP sessions.", [this] {
    return static_cast<double>(node_.listener->sessions());
  });
  state_.registry.AddGaugeFunction(
      "holdfast_submission_memory_bytes", "Content held by submissions.",
      [this] { return static_cast<double>(node_.relay->submit().memory_used_bytes()); });
  state_.registry.AddGaugeFunction("holdfast_feature_level", "The cluster's feature level.",
                                   [this] { return static_cast<double>(state_.level.agreed()); });
  state_.registry.AddCounterFunction(
      "holdfast_log_syncs_total", "Times that the log was synced to disk.",
      [this] { return static_cast<double>(node_.store->Counters().syncs); });
  state_.registry.AddCounterFunction(
      "holdfast_logins_total", "Successful SMTP AUTH attempts.",
      [this] { return static_cast<double>(node_.logins.accepted()); });
  state_.registry.AddCounterFunction(
      "holdfast_logins_refused_total", "Failed or throttled SMTP AUTH attempts.",
      [this] { return static_cast<double>(node_.logins.refused()); });
  if (node_.history.history() != nullptr) {
    state_.registry.AddGaugeFunction(
        "holdfast_history_bytes", "Disk space used by history.",
        [this] { return static_cast<double>(node_.history.history()->bytes()); });
  }
  node_.certificates.AddGauges(state_.registry);
  AddDnssecGauge(state_.registry, node_.dnssec);
  node_.domains->AddGauges(state_.registry);
  node_.sts->AddMetrics(state_.registry);
  node_.room.AddCounters(state_.registry);
  status_->AddGauges(state_.registry);
  overview_->AddMetrics(state_.registry);
  node_.relay->queues().AddGauges(state_.registry);
  AddClusterGauges(state_.registry, [this](admin::ClusterStatusResponse* status) {
    return node_.cluster->Status(status);
  });
  AddAttentionGauges(state_.registry,
                     {state_.records, state_.policy, node_.relay->queues().logins(), clock_});
}

void AdminServices::Start(BulkServices& bulk) {
  readiness_ = node_.shutdown.Make<Readiness>(
      StopPhase::kJobs,
      Readiness::Parts{node_.env(), settings_, *node_.records, node_.relay->tables(),
                       state_.outages, node_.relay->queues().runner(), node_.domains->checks(),
                       node_.room.gate()});
  directories_ = node_.shutdown.Make<DirectorySync>(
      StopPhase::kJobs, DirectoryCopyParts{node_.env(), *node_.records, node_.relay->tables()},
      node_.room.gate(), state_.hosted_hooks);
  const AdminParts parts{node_.env(),
                         *node_.host,
                         *node_.cluster,
                         *node_.store,
                         node_.relay->control(),
                         state_.metrics,
                         settings_.BeyondLoopback(),
                         settings_.ProxiesAtOpenDoors(),
                         std::ranges::any_of(settings_.listeners,
                                             [](const ListenerSettings& one) {
                                               return one.mx && !one.ignore_trusted_networks;
                                             }),
                         [this] { return node_.relay->submit().NextQueueId(); },
                         [this] { return node_.listener->sessions(); },
                         node_.relay->queues(),
                         node_.own_hosts,
                         FreshRowsOf(node_.env()),
                         state_.dead_letters,
                         node_.certificates,
                         node_.dnssec.get(),
                         node_.history.history(),
                         [this] { return SharedProblems(); },
                         [this] { return node_.LacksPort(peer_call::Port::API); }};
  status_ = std::make_unique<NodeStatus>(parts);
  queue_ = std::make_unique<QueueHandlers>(parts);
  services_.push_back(MakeAdminRpc(parts, *status_, *queue_));
  AddDoctor();
  overview_ = node_.shutdown.Make<OverviewCache>(
      StopPhase::kJobs,
      OverviewCache::Parts{
          OverviewMaker::Parts{node_.env(), *status_, node_.relay->queues(),
                               node_.history.statistics(), PortsOf(settings_).console_url(),
                               node_.cluster->beats(), state_.outages,
                               [this](admin::OverviewResponse* view) { doctor_->AddTo(view); }},
          node_.history.statistics(), node_.history.history(),
          [&bulk](admin::OverviewResponse* view) { bulk.AddMailingsTo(view); }});
  scrubber_ = node_.shutdown.Make<Scrubber>(
      StopPhase::kJobs, Scrubber::Parts{node_.env(), settings_, *node_.store, *node_.host});
  ServeScrubCalls(node_.room.gate(), *scrubber_);
  AddMetrics();
  answers_.store(true);
  AnswerAcmeChallenges(node_.domains->acme().Responder());
  AddServices();
  bulk.Serve(&services_);
}

std::vector<Problem> AdminServices::SharedProblems() const {
  std::vector<Problem> all = state_.outages.FirstProblems();
  for (const std::vector<Problem>& more :
       {node_.domains->acme().Problems(), readiness_->Problems(), directories_->Problems()})
    all.insert(all.end(), more.begin(), more.end());
  return all;
}

void AdminServices::AddDoctor() {
  doctor_ = node_.shutdown.Make<Doctor>(
      StopPhase::kJobs,
      Doctor::Parts{node_.env(), settings_, *status_, node_.relay->queues(), node_.certificates,
                    DomainServiceParts{*node_.records, node_.domains->keys(),
                                       node_.domains->checks(), *readiness_},
                    [this] { node_.check_policy_file(); },
                    [this] { return node_.domains->acme().Status(); },
                    [this](absl::Duration timeout) { return overview_->Look(0, timeout); },
                    node_.room, node_.process.config_file});
  services_.push_back(MakeDoctorService(*doctor_));
}

std::string AdminServices::OwnConsoleUrl() const {
  if (!settings_.console) return "";
  const ConsoleSettings& console = *settings_.console;
  const std::string_view authority = AuthorityOfUrl(console_url_);
  const std::string port = format(":{}", console.address.port);
  const bool has_same_port =
      authority.ends_with(port) || (port == ":443" && HostOfAuthority(authority) == authority);
  // A tunnel or a container's published port, where the host name may not lead.
  const std::optional<smtp::IpAddress> ip = smtp::IpAddress::Parse(HostOfAuthority(authority));
  const bool is_local = HostOfAuthority(authority) == "localhost" || (ip && ip->IsLoopback());
  const bool is_direct = has_same_port && !is_local && !console.address.IsLoopback() &&
                         console.proxy_from.empty() && console.forwarded_from.empty() &&
                         !console.sso;
  const bool is_shared = std::ranges::any_of(node_.room.beats().All(), [this](const auto& one) {
    return one.second.beat.ports().console_url() == console_url_;
  });
  const bool is_covered = std::ranges::any_of(
      node_.certificates.Served(settings_.hostname), [this](const PresentedCertificate& one) {
        return one.use == "console" && one.facts && one.facts->Covers(settings_.hostname);
      });
  return is_direct && is_shared && is_covered ? format("https://{}{}/", settings_.hostname, port)
                                              : console_url_;
}

void AdminServices::AddAccounts() {
  const auto requires_totp = [this] {
    return state_.policy.Current()->settings().console_requires_totp;
  };
  const std::string& cluster_id = node_.room.cluster_id();
  const auto sessions = std::make_shared<ConsoleSessions>(ConsoleSessions::Parts{
      *node_.records, node_.secret_keys, clock_, settings_.console.value_or(ConsoleSettings()),
      cluster_id.empty() ? settings_.hostname : cluster_id, settings_.node_id, requires_totp,
      [this] { return state_.health.removed(); }});
  authenticate_web_ = [sessions](const WebRequest& request) {
    return sessions->Authenticate(request);
  };
  const ConsoleAddresses addresses{settings_.hostname, console_url_, http_address_};
  services_.push_back(
      MakeSessionService({sessions, *node_.records, node_.logins.guard(), clock_, addresses,
                          MakeAuthorizer(), [this] { return OwnConsoleUrl(); }}));
  services_.push_back(
      MakeAccountService({node_.env(), *node_.records, node_.room, addresses, requires_totp}));
}

void AdminServices::AddBackups(const MaintenanceParts& maintenance) {
  const BackupServiceParts parts{
      node_.env(),
      *node_.cluster,
      node_.relay->control(),
      node_.secret_keys,
      FreshRowsOf(node_.env()),
      node_.relay->tables(),
      *node_.records,
      [maintenance] { return ListMembers(maintenance).SerializeAsString(); }};
  services_.push_back(MakeBackupService(parts));
  nightly_backup_ = node_.shutdown.Make<NightlyBackup>(
      StopPhase::kJobs, NightlyBackup::Parts{settings_, [this] { return state_.policy.known(); },
                                             [parts](const AppendToFile& append) {
                                               return ProduceBackupFile(parts, append);
                                             },
                                             state_.health, state_.registry, clock_});
}

void AdminServices::AddServices() {
  services_.push_back(MakeSecretService({node_.env(), *node_.records, node_.cluster->beats()}));
  services_.push_back(
      MakePauseService(*node_.records, state_.policy, clock_, node_.relay->actions()));
  services_.push_back(
      MakeHostedService(node_.relay->recipients(), node_.forwarding->bounces, clock_));
  services_.push_back(MakeDirectoryService(*directories_));
  services_.push_back(MakeUserService(
      {node_.env(), *node_.records, node_.relay->tables(), node_.limits.rates(),
       FreshRowsOf(node_.env()), [this] { return node_.LacksPort(peer_call::Port::SUBMISSION); }}));
  services_.push_back(MakeBlockService({state_.records, node_.logins.guard(), clock_}));
  AddAccounts();
  questions_context_ =
      node_.shutdown.Make<ThreadContext>(StopPhase::kAdmin, "hf-questions", kQuestionsMax);
  AddDiagnosticServices(
      {node_.env(), *queue_, *node_.relay, *node_.host, *node_.store, node_.room,
       *questions_context_, node_.dkim_keys, settings_, node_.forwarding->forwarder,
       node_.history.history(), node_.history.rejections()},
      &services_);
  services_.push_back(MakeDebugService({node_.env(), node_.watches}, node_.room.gate()));
  for (auto& service : node_.domains->Services(*readiness_))
    services_.push_back(std::move(service));
  services_.push_back(MakeKeptService({node_.env(), *node_.relay, state_, *node_.host, *node_.store,
                                       FreshRowsOf(node_.env()), node_.forwarding->forwarder}));
  services_.push_back(MakeOverviewService(*overview_, clock_));
  services_.push_back(MakeRevocationService(*node_.records));
  member_context_ = node_.shutdown.Make<ThreadContext>(StopPhase::kAdmin, "hf-member", 2);
  maintain_context_ = node_.shutdown.Make<ThreadContext>(StopPhase::kAdmin, "hf-maintain", 4);
  const MaintenanceParts maintenance{node_.env(),
                                     settings_,
                                     *node_.cluster,
                                     *node_.records,
                                     node_.process.config_file,
                                     node_.process.restart,
                                     *scrubber_,
                                     node_.relay->rebuilds(),
                                     node_.process.reexecute,
                                     *questions_context_,
                                     node_.room,
                                     *member_context_,
                                     node_.process.config_text,
                                     node_.process.has_started,
                                     *maintain_context_};
  services_.push_back(MakeMaintenanceService(maintenance));
  services_.push_back(MakeMemberService(maintenance, node_.domains->checks()));
  AddBackups(maintenance);
  maintenance_ = std::make_unique<const MaintenanceParts>(maintenance);
}

absl::Status AdminServices::ReportChangedNodeFile(const std::function<bool()>& give_up) const {
  return node::ReportChangedNodeFile(*maintenance_, give_up);
}

CallAuthorizer AdminServices::MakeAuthorizer() const {
  return [this](const AdminCaller& caller, std::string_view path) {
    return Authorize(caller, path, *state_.records.Current(),
                     RemovedNodes(node_.relay->cluster().nodes()), state_.health.removed());
  };
}

absl::Status AdminServices::ServeGrpc() {
  std::vector<grpc::Service*> services;
  for (const auto& service : services_) services.push_back(service.get());
  HOLDFAST_ASSIGN_OR_RETURN(admin_,
                            AdminService::Start(settings_.admin, services, MakeAuthorizer()));
  bridge_.Start(admin_->InProcessChannel(), authenticate_web_);
  admin_->SetServing(true);
  // Calls are still answered while the gRPC health service reports NOT_SERVING.
  node_.shutdown.Add(StopPhase::kAnnounce, [this] { admin_->SetServing(false); });
  node_.shutdown.Add(StopPhase::kAdmin, [this] {
    bridge_.Stop();
    admin_->Stop();
  });
  AddDuties();
  return absl::OkStatus();
}

void AdminServices::AddDuties() {
  const NodeEnv& env = node_.env();
  const auto health = [this](const DutyPass&) {
    admin_->SetAcceptsMail(state_.health.Ready().ok());
  };
  const auto caught_up = [this](const DutyPass& pass) {
    admin::ClusterStatusResponse cluster;
    if (!state_.health.Ready().ok() || !node_.cluster->Status(&cluster).ok()) return;
    caught_up_.store(HasCaughtUp(cluster, cluster.node_id()));
    if (caught_up_.load()) pass.RunAgainIn(absl::InfiniteDuration());
  };
  env.duties.Add({.name = "grpc_health", .context = env.timers, .pass = health});
  env.duties.Add({.name = "caught_up", .context = env.background, .pass = caught_up});
}

}  // namespace holdfast::node
