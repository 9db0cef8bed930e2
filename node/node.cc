#include "node/node.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/random.h"
#include "node/admin/core/peer_findings.h"
#include "node/common/guarded_clock.h"
#include "node/config/listen_check.h"
#include "node/config/process.h"
#include "node/config/seed_policy.h"
#include "node/node_impl.h"
#include "node/open_files.h"
#include "node/outbound/delivery/attempt_edges.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/peers/peer_links.h"
#include "node/replication/peers/removed_file.h"
#include "node/replication/records/stored_secret.h"
#include "node/runtime/dispatch/dot_notes.h"
#include "node/runtime/relay/node_options.h"
#include "node/runtime/store/amnesia.h"
#include "node/runtime/store/divergence_file.h"
#include "node/runtime/store/free_space.h"
#include "node/security/auth/users.h"

namespace holdfast::node {
namespace {

// Values that cross contexts; their makers are bounded (sessions, attempts, undecided proposals),
// so these are safety nets and not throttles.
constexpr size_t kContextTasksMax = 1 << 20;
constexpr absl::Duration kDiskProbeInterval = absl::Seconds(1);
constexpr absl::Duration kStartTimeout = absl::Seconds(60);
// Clients of a node that starts wait so long for its greeting, rather than be told to come again.
constexpr absl::Duration kGreetingTimeout = absl::Seconds(5);
// A stopping node waits so long for others to take over what it led.
constexpr absl::Duration kHandOverTimeout = absl::Seconds(5);
// And so long for the last confirmations to be in the groups.
constexpr absl::Duration kFlushConfirmsTimeout = absl::Seconds(2);

// What comes next is for another build; to skip it would fork the cluster.
[[noreturn]] void EndForForeignLevel(const absl::Status& foreign) {
  Log(LogLevel::kError, "foreign_level", {{"reason", Message(foreign)}});
  DieOfEnvironment(std::string(Message(foreign)).c_str());
}

// The start of a gRPC server fails with kUnavailable if it cannot bind its address.
absl::Status OfGrpcServer(const absl::Status& started) {
  return absl::IsUnavailable(started) ? AsBindFailure(started) : started;
}

}  // namespace

Node::Impl::Impl(const NodeSettings& settings, const Clock& clock, LevelRange levels,
                 NodeProcess process)
    : settings_(settings),
      clock_(clock),
      process_(std::move(process)),
      state_(settings_, kQueueGroupsDefault, levels, EndForForeignLevel),
      secret_keys_(settings_.secrets_key_file, clock),
      logins_(state_.records, secret_keys_, clock, [this] { return state_.health.removed(); }),
      tokens_(clock, records_, [this] { return room_.nodes().size(); }),
      io_(settings.sessions.io_threads),
      certificates_({settings_, state_.records, secret_keys_, state_.policy, clock,
                     [this] { return !state_.records.Current()->All(kUserKind).empty(); }}),
      // Hellos compare system clocks.
      room_(settings_, state_.level, ProcessClock().system(), kQueueGroupsDefault),
      own_hosts_(settings_, clock, [this] { return room_.HostsOfOthers(); }) {
  room_.gate().OnAmnesia(
      [this](const absl::Status& lost) { EndForAmnesia(settings_.data_dir, lost); });
}

absl::Status Node::Impl::Bind() {
  HOLDFAST_RETURN_IF_ERROR(certificates_.Reload());
  smtp::SessionServices services;
  services.sink = &sink_;
  services.policy = &state_.admission;
  services.observer = &session_log_;
  services.clock = &clock_;
  services.logins = &logins_;
  services.checks = &checks_;
  services.open_transcript = [this](const smtp::ClientFacts& client) {
    return watches_.ForClient({client.address, client.port});
  };
  smtp::ListenerOptions options = ListenerOptionsOf(settings_);
  options.sessions_max = sessions_max_ = SessionsWithinOpenFilesLimit(settings_);
  options.adjust = [this](smtp::SessionLimits& limits) {
    const std::shared_ptr<const PolicySnapshot> policy = state_.policy.Current();
    limits.message_bytes_max = policy->settings().limits.message_bytes_max;
    limits.recipients_max = policy->settings().limits.recipients_max;
  };
  listener_ = std::make_unique<smtp::Listener>(io_.executors(), services, certificates_.tls(),
                                               std::move(options));
  absl::Status bound = Annotate(listener_->Bind(), "listeners");
  if (bound.ok()) bound = bulk_.Bind(io_, certificates_);
  if (bound.ok()) bound = admin_.Bind(logins_, certificates_, process_.console_files);
  return AsBindFailure(bound);
}

void Node::Impl::AnswerEarly() {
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
  admin_.ServeHttp();
}

absl::Status Node::Impl::OpenStore(const std::function<bool()>& give_up) {
  // Read at every start: a first start that ended before its policy was replicated must not leave
  // the default one in effect. ClusterDuties proposes it only if there is none yet.
  const auto check_seed = [this]() -> absl::Status {
    HOLDFAST_ASSIGN_OR_RETURN(seed_policy_text_, ReadSeedPolicy(settings_));
    return absl::OkStatus();
  };
  const auto first_nodes = [&]() -> absl::StatusOr<FirstNodes> {
    HOLDFAST_RETURN_IF_ERROR(check_seed());
    const bool join = settings_.cluster && settings_.cluster->join;
    if (join) return room_.Join(give_up);
    forming_.store(true);
    absl::StatusOr<FirstNodes> first = room_.Form(give_up);
    forming_.store(false);
    return first;
  };
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, NodeStoreExists(settings_, clock_));
  if (exists)
    HOLDFAST_RETURN_IF_ERROR(early_->WaitForSpace(settings_.data_dir, SpaceToOpen(), give_up));
  HOLDFAST_RETURN_IF_ERROR(OfGrpcServer(room_.Start(exists)));
  absl::StatusOr<OpenedStore> opened;
  while (true) {
    opened = OpenNodeStore(settings_, clock_, room_.cluster_id(), first_nodes);
    if (!exists || opened.status().code() != absl::StatusCode::kResourceExhausted) break;
    // It takes more than that: a large log to bring into tables.
    HOLDFAST_ASSIGN_OR_RETURN(const FreeSpace too_little, FreeSpaceOf(settings_.data_dir));
    HOLDFAST_RETURN_IF_ERROR(
        early_->WaitForSpace(settings_.data_dir, MoreSpaceThan(too_little), give_up));
  }
  HOLDFAST_RETURN_IF_ERROR(opened.status());
  store_ = std::move(opened->store);
  first_level_ = opened->first_level;
  restarted_ = !opened->created || (settings_.cluster && settings_.cluster->join);
  HOLDFAST_RETURN_IF_ERROR(CheckVoters());
  if (!opened->created) HOLDFAST_RETURN_IF_ERROR(JoinAgain(give_up));
  HOLDFAST_RETURN_IF_ERROR(room_.SetFormed());
  if (!opened->created) seed_status_ = check_seed();
  disk_watch_ = std::make_unique<DiskWatch>(*store_, state_.health);
  disk_watch_->Look();
  return absl::OkStatus();
}

bool Node::Impl::Listen() {
  if (listening_.exchange(true)) return false;
  listener_->Start();
  return true;
}

absl::Status Node::Impl::JoinAgain(const std::function<bool()>& give_up) {
  if (!settings_.cluster || !settings_.cluster->join) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord record, store_->LoadGroup(kControlGroup));
  if (record.applied != raft::LogIndex{}) return absl::OkStatus();
  return room_.Join(give_up).status();
}

absl::Status Node::Impl::CheckVoters() const {
  if (!room_.alone()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord record, store_->LoadGroup(kControlGroup));
  if (record.conf_state.voters == std::vector<NodeId>{settings_.node_id}) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "{}: this data directory belongs to a cluster of several nodes; name its peers "
                    "in the node file (cluster {{ peers ... }})",
                    settings_.data_dir);
}

void Node::Impl::MakeLoadWatch() {
  std::vector<LagProbe::Post> contexts;
  for (Context* context :
       {static_cast<Context*>(raft_context_.get()), static_cast<Context*>(apply_context_.get())}) {
    contexts.push_back([context](auto task) { return context->TryPost(std::move(task)); });
  }
  for (const boost::asio::any_io_executor& executor : io_.executors()) {
    contexts.push_back([executor](auto task) {
      boost::asio::post(executor, std::move(task));
      return true;
    });
  }
  load_ = std::make_unique<LoadWatch>(
      LoadWatch::Parts{clock_, [this] { return store_->Counters(); }, state_.health,
                       state_.registry, std::move(contexts), [this] { return MemoryUsed(); },
                       [this] { return relay_->queues().gate().crowded(); }, *apply_context_,
                       [this](std::string why) { listener_->SetTurnedAway(std::move(why)); }},
      LoadWatchOptionsOf(settings_));
}

double Node::Impl::MemoryUsed() const {
  uint64_t undecided_bytes = 0;
  for (const raft::GroupStatus& group : host_->Statuses()) undecided_bytes += group.undecided_bytes;
  const auto share = [](uint64_t used, uint64_t max) {
    return static_cast<double>(used) / static_cast<double>(std::max<uint64_t>(max, 1));
  };
  return std::max(share(relay_->submit().memory_used_bytes(), settings_.sessions.memory_bytes_max),
                  share(undecided_bytes, HostOptionsOf(settings_).undecided_bytes_max));
}

absl::Status Node::Impl::MakeRelay() {
  HOLDFAST_ASSIGN_OR_RETURN(AttemptEdges attempts,
                            NetworkEdges(io_, settings_.resolver, settings_.BeyondLoopback()));
  dnssec_ = attempts.dnssec;
  // Asked when the node runs, and there are records.
  attempts.read_secret = [this](const std::string& name) { return StoredSecret(*records_, name); };
  attempts.tokens = &tokens_.source();
  attempts.dkim = &dkim_keys_;
  HOLDFAST_ASSIGN_OR_RETURN(auto resolver,
                            MakeResolver(io_.first().get_executor(), settings_.resolver));
  sts_ = std::make_unique<StsPolicyFetcher>(
      StsPolicyFetcher::Parts{state_.destinations, clock_, state_.level,
                              [this](HttpsRequest request, HttpsClient::Done done) {
                                policies_https_.Fetch(std::move(request), std::move(done));
                              }},
      io_.first().get_executor(), std::move(resolver));
  attempts.sts = sts_.get();
  attempts.watches = &watches_;
  (void)own_hosts_.Current();  // What it can't find out is said at the start.
  // Twice the attempts: those of this process, and as many suspects that wait for their turn.
  HOLDFAST_ASSIGN_OR_RETURN(
      notes_,
      AttemptNotes::Open(AttemptNotesPath(settings_),
                         {.units_max = 2 * settings_.attempts.connections_max,
                          .quarantine_after = settings_.attempts.quarantine_after_crashes}));
  Random luck = Random::FromKernel();
  const uint64_t boot_id = luck.Next();
  RelayOptions options;
  options.queue_groups = kQueueGroupsDefault;
  options.restarted = restarted_;
  options.seed_policy_text = seed_policy_text_;
  options.first_level = first_level_;
  options.dot_notes = DotNotes::Open(settings_.data_dir + "/dots.notes",
                                     {2 * settings_.attempts.connections_max, ReadKernelBootId()});
  options.on_begun = [this] { ForgetFirstLevel(settings_); };
  relay_ =
      std::make_unique<Relay>(settings_, state_,
                              RelayEdges{*host_, *store_, room_, *apply_context_, clock_, *load_,
                                         std::move(attempts), *notes_, own_hosts_, boot_id,
                                         std::move(luck), history_.listener(), &ProcessClock()},
                              options);
  return absl::OkStatus();
}

NodeParts Node::Impl::Parts() {
  return NodeParts{process_,
                   secret_keys_,
                   logins_,
                   dkim_keys_,
                   session_log_,
                   checks_,
                   watches_,
                   *sts_,
                   history_.statistics(),
                   history_.history(),
                   history_.rejections(),
                   dnssec_,
                   *relay_,
                   limits_.rates(),
                   io_,
                   certificates_,
                   *listener_,
                   *store_,
                   room_,
                   own_hosts_,
                   *apply_context_,
                   *host_,
                   *records_,
                   *domains_,
                   *verbs_,
                   [this] { CheckPolicyFile(); }};
}

void Node::Impl::StartInboundChecks() {
  const auto read_secret = [this](const std::string& name) -> absl::StatusOr<std::string> {
    HOLDFAST_ASSIGN_OR_RETURN(LoginSecret secret, StoredSecret(*records_, name));
    return std::move(secret.value);
  };
  const boost::asio::any_io_executor executor = io_.first().get_executor();
  filters_ = std::make_unique<MailFilters>(
      MailFilters::Parts{settings_, state_.policy, state_.health, state_.registry, clock_, executor,
                         [this] { return own_hosts_.Current()->names; }});
  checks_.Set(InboundChecks::kFilters, filters_.get());
  inbound_ = std::make_unique<InboundServices>(
      checks_, Blocklists::Parts{
                   state_.policy, state_.registry, clock_, read_secret, executor,
                   [this, executor] { return MakeInboundResolver(executor, settings_.resolver); }});
}

absl::Status Node::Impl::StartGroups() {
  raft::GroupHostOptions host_options = HostOptionsOf(settings_);
  HOLDFAST_RETURN_IF_ERROR(UseDivergenceFile(settings_.data_dir, &host_options));
  // Whatever they do for many messages together, a sync or a packet, costs as much as for one.
  constexpr auto kOthersFirst = ThreadContext::Haste::kOthersFirst;
  raft_context_ = std::make_unique<ThreadContext>("hf-raft", kContextTasksMax, kOthersFirst);
  storage_context_ = std::make_unique<ThreadContext>("hf-storage", kContextTasksMax, kOthersFirst);
  apply_context_ = std::make_unique<ThreadContext>("hf-apply", kContextTasksMax);
  host_ = std::make_unique<raft::GroupHost>(
      host_options, raft::GroupHostContexts{*raft_context_, *storage_context_, *apply_context_},
      *store_, room_.transport(), clock_,
      [this](GroupId group) -> raft::StateMachine& { return relay_->Machine(group); });
  MakeLoadWatch();
  HOLDFAST_RETURN_IF_ERROR(history_.Start(settings_, *store_, room_, state_.level, clock_));
  session_log_.SetRejectionListener(history_.rejection_listener());
  HOLDFAST_RETURN_IF_ERROR(MakeRelay());
  limits_.Start({state_, *relay_, room_, logins_, session_log_, *apply_context_, clock_});
  sink_.Set(&relay_->submit());
  checks_.Set(InboundChecks::kRecipients, &relay_->recipients());
  checks_.Set(InboundChecks::kEtrn, &state_.etrn);
  records_ = std::make_unique<RecordStore>(
      RecordStore::Parts{state_.records, secret_keys_, relay_->groups(), state_.level, clock_,
                         [this] { return state_.health.MayStamp(); }, &room_});
  HOLDFAST_ASSIGN_OR_RETURN(
      domains_, DomainServices::Open({settings_, *records_, state_.policy, certificates_, room_,
                                      state_.level, clock_, io_.first().get_executor(),
                                      [this] { return relay_->control().leads(); }}));
  verbs_ = std::make_unique<ClusterVerbs>(ClusterVerbs::Parts{
      relay_->cluster(), relay_->groups(), room_, state_.level, *store_, state_.health,
      *apply_context_, relay_->queues(), clock_, settings_.node_id, settings_.timing.drain_deadline,
      [this](bool paused) { listener_->SetPaused(paused); },
      [this] { return listener_->sessions(); }, admin_port()});
  bulk_.Start(Parts());
  HOLDFAST_RETURN_IF_ERROR(relay_->Load());
  io_.Start();
  HOLDFAST_RETURN_IF_ERROR(host_->Start());
  relay_->Serve(room_.gate());
  verbs_->Serve(room_.gate());
  room_.Open(*host_, [this] {
    peer_call::Beat beat = relay_->MakeBeat();
    beat.set_admin_port(admin_port());
    domains_->acme().AddToBeat(&beat);
    *beat.mutable_ports() = PortsOf(settings_);
    if (state_.level.Speaks(2) && !settings_.store_only) domains_->AddToBeat(&beat);
    AddFindings(LocalWarnings(
                    {own_hosts_, state_.health, certificates_, dnssec_.get(), history_.history()}),
                relay_->queues().logins().Refused(*state_.policy.Current()), &beat);
    return beat;
  });
  StartInboundChecks();
  state_.health.SetPolicyPending(true);  // Until the first tick.
  ticker_ = std::make_unique<raft::Ticker>(settings_.timing.tick, [this] { OnTick(); });
  return absl::OkStatus();
}

void Node::Impl::FlushConfirms() {
  const absl::Duration until = clock_.SinceBoot() + kFlushConfirmsTimeout;
  while (!relay_->replays().FlushConfirms() && clock_.SinceBoot() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void Node::Impl::OnTick() {
  host_->Tick();
  load_->Tick();
  relay_->Tick();
  early_->OnTick(state_.policy.known());
  limits_.Tick();
  bulk_.Tick();
  state_.health.SetSessionsFull(listener_->sessions() >= sessions_max_);
  admin_.Tick();
  if (state_.policy.Current()->version() > seed_compared_with_)
    state_.health.SetUnappliedPolicy("");
  const absl::Duration now = clock_.SinceBoot();
  if (now - last_disk_probe_ < kDiskProbeInterval) return;
  last_disk_probe_ = now;
  disk_watch_->Look();
  if (!settings_.store_only) InspectSecrets();
  state_.health.SetSlowLink(
      SlowLinkWarning(room_.peers(), room_.beats().All(), settings_.timing.election_min));
  state_.health.SetDuplicateNode(room_.DuplicateWarning());
  inbound_->Tick();
  filters_->Tick();
  domains_->Tick();
  sts_->Tick(relay_->groups(), relay_->control().leads());
  certificates_.Look();
  if (ready_owed_ && state_.health.MayAccept().ok()) {
    ready_owed_ = false;
    SayReady();
  }
}

void Node::Impl::CheckPolicyFile() {
  constexpr uint32_t kVersionsMax = 100;
  if (settings_.policy_file.empty()) return;
  seed_compared_with_ = relay_->control().PolicyVersion();
  absl::Time last_change = absl::InfinitePast();
  std::vector<std::string> versions;
  for (const PolicyVersionRow& row : relay_->control().PolicyHistory(kVersionsMax)) {
    last_change = std::max(last_change, absl::FromUnixMicros(row.stamped_us));
    versions.push_back(relay_->control().FindPolicy(row.version).value_or(row).text);
  }
  if (versions.empty()) return;
  std::string warning = UnappliedSeedWarning(settings_, last_change, versions);
  if (!warning.empty()) Log(LogLevel::kWarn, "policy_file_ignored", {{"reason", warning}});
  state_.health.SetUnappliedPolicy(std::move(warning));
}

void Node::Impl::InspectSecrets() {
  std::string why = records_->UnreadableWarning();
  if (why == no_secrets_) return;
  if (!why.empty()) Log(LogLevel::kError, "no_secrets", {{"reason", why}});
  no_secrets_ = why;
  state_.health.SetNoSecrets(std::move(why));
}

absl::Status Node::Impl::WaitForLeadership() {
  if (!room_.alone()) return absl::OkStatus();
  if (relay_->control().PolicyVersion() == 0) {
    HOLDFAST_RETURN_IF_ERROR(seed_status_);
    const uint32_t level = std::max(first_level_, state_.level.agreed());
    HOLDFAST_RETURN_IF_ERROR(CheckSeedLevel(settings_, seed_policy_text_, level));
  }
  const absl::Duration until = clock_.SinceBoot() + kStartTimeout;
  while (clock_.SinceBoot() < until) {
    bool all = relay_->control().leads() && state_.policy.known();
    for (uint32_t group = 1; group <= kQueueGroupsDefault; ++group) {
      all &= state_.leaders.Leads(GroupId{group});
    }
    if (all) return absl::OkStatus();
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return MakeStatus(absl::StatusCode::kInternal,
                    "not all groups have a leader, or the policy is not in effect, after {}",
                    absl::FormatDuration(kStartTimeout));
}

absl::Status Node::Impl::WaitForMail(const std::function<bool()>& give_up) const {
  const absl::Duration until = clock_.SinceBoot() + kGreetingTimeout;
  // Other reasons than kUnavailable don't end by waiting a moment.
  while (absl::IsUnavailable(state_.health.MayAccept()) && clock_.SinceBoot() < until) {
    if (give_up()) return absl::CancelledError("stopped while it waited for the cluster");
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  return absl::OkStatus();
}

absl::Status Node::Impl::Start(const std::function<bool()>& give_up) {
  AnswerEarly();
  HOLDFAST_RETURN_IF_ERROR(OpenStore(give_up));
  early_->WaitsNoMore();
  HOLDFAST_RETURN_IF_ERROR(StartGroups());
  HOLDFAST_RETURN_IF_ERROR(WaitForLeadership());
  admin_.Start(Parts(), bulk_);
  early_->LeaveSocket();
  HOLDFAST_RETURN_IF_ERROR(OfGrpcServer(admin_.ServeGrpc()));
  state_.health.SetStarting("");
  if (!settings_.store_only) HOLDFAST_RETURN_IF_ERROR(WaitForMail(give_up));
  (void)Listen();  // It may have begun before.
  CheckPolicyFile();
  const absl::Status takes_mail = state_.health.MayAccept();
  if (takes_mail.ok() || settings_.store_only) {
    SayReady();
  } else {
    Log(LogLevel::kWarn, "not_ready", {{"reason", Message(takes_mail)}});
    ready_owed_ = true;
  }
  return absl::OkStatus();
}

void Node::Impl::SayReady() {
  std::string smtp_text;
  for (const smtp::Endpoint& endpoint : listener_->bound()) {
    if (!smtp_text.empty()) smtp_text += ",";
    smtp_text += endpoint.ToString();
  }
  Log(LogLevel::kInfo, "ready",
      {{"smtp", smtp_text},
       {"http", admin_.HttpAddress()},
       {"admin", settings_.admin.socket},
       {"data_dir", settings_.data_dir},
       {"policy_version", state_.policy.Current()->version()}});
}

// Attempts that haven't reached their dot end as not sent; the others get until the deadline.
void Node::Impl::DrainAttempts() {
  relay_->queues().Drain();
  const absl::Duration until = clock_.SinceBoot() + settings_.timing.drain_deadline;
  while (clock_.SinceBoot() < until) {
    if (relay_->queues().AskIdle(until - clock_.SinceBoot())) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  Log(LogLevel::kWarn, "drain_deadline",
      {{"attempts", relay_->queues().attempts_running()},
       {"advice", "those past their final dot are in doubt until the next start"}});
}

void Node::Impl::HandOverGroups() {
  if (room_.alone()) return;
  relay_->cluster().HandOverAll();
  const absl::Duration until = clock_.SinceBoot() + kHandOverTimeout;
  while (clock_.SinceBoot() < until && relay_->cluster().LeadsAnything()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

// Not the reverse of Start(): sources of mail end while the groups can still commit, and operators
// are answered until the attempts have drained.
void Node::Impl::Stop() {
  if (std::exchange(stopped_, true)) return;
  if (early_ != nullptr) early_->LeaveSocket();
  admin_.SetStopping();
  if (verbs_ != nullptr) verbs_->SetStopping();
  if (ticker_ != nullptr) HandOverGroups();
  bulk_.StopRequests();
  if (listening_) {
    auto ended = std::make_shared<std::promise<void>>();
    listener_->Stop(settings_.timing.drain_deadline, [ended] { ended->set_value(); });
    state_.health.SetStopping();
    ended->get_future().wait();
  }
  bulk_.Stop();
  if (ticker_ != nullptr) {
    FlushConfirms();
    DrainAttempts();
  }
  if (domains_ != nullptr) domains_->Stop();
  tokens_.Stop();
  policies_https_.Stop();
  admin_.Stop();
  if (ticker_ != nullptr) ticker_->Stop();
  limits_.Stop();
  if (relay_ != nullptr) relay_->Stop();
  if (host_ != nullptr) host_->Stop();
  room_.Stop();
  if (raft_context_ != nullptr) raft_context_->Stop();
  if (storage_context_ != nullptr) storage_context_->Stop();
  io_.Stop();
  if (apply_context_ != nullptr) apply_context_->Stop();
  history_.Stop();
  listener_.reset();
  domains_.reset();
  sts_.reset();
  if (relay_ != nullptr) relay_->Close();
  if (notes_ != nullptr) notes_->Close();
  if (disk_watch_ != nullptr) disk_watch_->Stop();
  if (store_ != nullptr) {
    if (absl::Status status = store_->Close(); !status.ok()) {
      Log(LogLevel::kError, "close_failed", {{"reason", Message(status)}});
    }
  }
}

Node::Node(const NodeSettings& settings, const Clock& clock, LevelRange levels, NodeProcess process)
    : impl_(std::make_unique<Impl>(settings, clock, levels, std::move(process))) {}
Node::~Node() = default;

absl::Status Node::Bind() { return impl_->Bind(); }
absl::Status Node::Start(const std::function<bool()>& give_up) { return impl_->Start(give_up); }
void Node::Stop() { impl_->Stop(); }
absl::Status Node::ReloadCertificates() { return impl_->ReloadCertificates(); }
void Node::CheckPolicyFile() { impl_->CheckPolicyFile(); }

}  // namespace holdfast::node
