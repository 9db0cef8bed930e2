#include "node/node.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <chrono>
#include <thread>
#include <utility>

#include <numeric>
#include "base/awaited.h"
#include "base/log.h"
#include "base/random.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/member_records.h"
#include "node/common/guarded_clock.h"
#include "node/common/member_settings.h"
#include "node/config/listen_check.h"
#include "node/config/process.h"
#include "node/config/seed_policy.h"
#include "node/inbound/health/log_watch.h"
#include "node/inbound/health/slow_commits.h"
#include "node/node_impl.h"
#include "node/open_files.h"
#include "node/outbound/delivery/attempt_edges.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/peers/peer_links.h"
#include "node/replication/peers/removed_file.h"
#include "node/replication/records/stored_secret.h"
#include "node/runtime/dispatch/dot_notes.h"
#include "node/runtime/relay/node_options.h"
#include "node/runtime/store/amnesia.h"
#include "node/runtime/store/disk_probe.h"
#include "node/runtime/store/divergence_file.h"
#include "node/standalone.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// Values that cross contexts; their makers are bounded (sessions, attempts, undecided proposals),
// so these are safety nets and not throttles.
constexpr size_t kContextTasksMax = 1 << 20;
constexpr absl::Duration kCheckInterval = absl::Seconds(1);
constexpr absl::Duration kStartTimeout = absl::Seconds(60);
// Clients of a node that starts wait so long for its greeting, rather than be told to come again.
constexpr absl::Duration kGreetingTimeout = absl::Seconds(5);
// A stopping node waits so long for others to take over what it led.
constexpr absl::Duration kHandOverTimeout = absl::Seconds(5);
// And so long for the last confirmations to be in the groups.
constexpr absl::Duration kFlushConfirmsTimeout = absl::Seconds(2);

// A duplicate check without an answer counts as a timeout.
SlowCommits::Totals CommitTotals(const NodeMetrics& metrics, absl::Duration timeout) {
  const std::vector<uint64_t> counts = metrics.commit_seconds.counts();
  const uint64_t unanswered = metrics.replays_unanswered.value();
  return {std::accumulate(counts.begin(), counts.end(), unanswered),
          absl::Seconds(metrics.commit_seconds.sum()) + timeout * unanswered};
}

absl::Status UseExclusionFiles(const std::string& data_dir, const std::string& incarnation,
                               RelayOptions* options) {
  HOLDFAST_ASSIGN_OR_RETURN(options->recovered_members,
                            ReadRecoveredMembers(data_dir, incarnation));
  options->store_exclusion = [data_dir, incarnation](const Exclusion& exclusion) {
    if (const absl::Status written = WriteExclusion(data_dir, incarnation, exclusion);
        !written.ok())
      Log(LogLevel::kError, "exclusion_not_stored", {{"reason", Message(written)}});
  };
  return absl::OkStatus();
}

// The start of a gRPC server fails with kUnavailable if it cannot bind its address.
absl::Status OfGrpcServer(const absl::Status& started) {
  return absl::IsUnavailable(started) ? AsBindFailure(started) : started;
}

}  // namespace

Node::Impl::Impl(const NodeSettings& settings, const Clock& clock, LevelRange levels,
                 NodeProcess process)
    : node_(settings, clock, levels, std::move(process)) {
  node_.check_policy_file = [this] { CheckPolicyFile(); };
}

absl::Status Node::Impl::Bind() {
  HOLDFAST_RETURN_IF_ERROR(node_.certificates.Reload());
  smtp::SessionServices services;
  services.sink = &node_.sink;
  services.policy = &state_.admission;
  services.observer = &node_.session_log;
  services.clock = &clock_;
  services.logins = &node_.logins;
  services.checks = &node_.checks;
  services.open_transcript = [this](const smtp::ClientFacts& client) {
    return node_.watches.ForClient({client.address, client.port});
  };
  smtp::ListenerOptions options = ListenerOptionsOf(settings_);
  options.sessions_max = sessions_max_ = SessionsWithinOpenFilesLimit(settings_);
  options.adjust = [this](smtp::SessionLimits& limits) {
    const std::shared_ptr<const PolicySnapshot> policy = state_.policy.Current();
    limits.message_bytes_max = policy->settings().limits.message_bytes_max;
    limits.recipients_max = policy->settings().limits.recipients_max;
  };
  options.refusal = [this] { return state_.health.ConnectionRefusal(); };
  node_.listener = std::make_unique<smtp::Listener>(node_.io.executors(), services,
                                                    node_.certificates.tls(), std::move(options));
  node_.shutdown.Add(StopPhase::kClients, [this] { StopListener(); });
  node_.shutdown.Add(StopPhase::kThreads, [this] { node_.listener.reset(); });
  absl::Status bound = Annotate(node_.listener->Bind(), "listeners");
  if (bound.ok()) bound = bulk_.Bind();
  if (bound.ok()) bound = admin_.Bind();
  return AsBindFailure(bound);
}

void Node::Impl::AnswerEarly() {
  node_.io.Start();
  node_.shutdown.Add(StopPhase::kThreads, [this] { node_.io.Stop(); });
  node_.early = std::make_unique<StartupResponder>(
      StartupResponder::Parts{node_.io.first(), state_.health, [this] { return Listen(); },
                              settings_.tls && settings_.tls->certificate_file.empty()},
      EarlyFacts{settings_.admin.socket, settings_.node_id, settings_.hostname, clock_.Now(),
                 state_.level.build().min, state_.level.build().max, nullptr,
                 [this] { return forming_.load(); }, settings_.admin.tcp,
                 [this](const peer_call::Rebuild& request) {
                   return store_wait_.RequestRebuild(request);
                 }});
  node_.shutdown.Add(StopPhase::kAnnounce, [this] { node_.early->LeaveSocket(); });
  node_.room.OnWaiting([this](const std::string& why) { node_.early->OnWaiting(why); });
  admin_.ServeHttp();
}

absl::Status Node::Impl::CheckRebuildCount(const raft::Store& store) const {
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord control, store.LoadGroup(kControlGroup));
  if (node_.room.alone() || control.conf_state.empty()) return absl::OkStatus();
  const NodeRow row = RowOfNode(settings_.node_id, ReadNodes(*store.Reader(kControlGroup)));
  const FormingRecord record = node_.room.record();
  if (row.removed || (row.rebuild.count == record.rebuild_count &&
                      (record.rebuild_count == 0 || row.token == record.token)))
    return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kDataLoss,
                    "{}: the store or the file `forming` is from before the node's last rebuild",
                    settings_.data_dir);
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
    // The disk may be mounted while the node waits for its peers.
    const auto ends = [&] {
      if (NodeStoreExists(settings_, clock_).value_or(false)) node_.process.restart();
      return give_up();
    };
    if (joins()) return node_.room.Join(ends);
    forming_.store(true);
    absl::StatusOr<FirstNodes> first = node_.room.Form(ends);
    forming_.store(false);
    return first;
  };
  absl::StatusOr<OpenedStore> opened =
      OpenNodeStore(settings_, clock_, node_.room.cluster_id(), first_nodes);
  HOLDFAST_RETURN_IF_ERROR(opened.status());
  HOLDFAST_RETURN_IF_ERROR(CheckRebuildCount(*opened->store));
  node_.store = std::move(opened->store);
  save_lost_files_ = std::move(opened->save_lost_files);
  node_.shutdown.Add(StopPhase::kStorage, [this] {
    const absl::Status closed = node_.store->Close();
    if (!closed.ok()) Log(LogLevel::kError, "close_failed", {{"reason", Message(closed)}});
  });
  first_level_ = opened->first_level;
  restarted_ = !opened->created || joins();
  HOLDFAST_RETURN_IF_ERROR(CheckVoters());
  if (!opened->created) HOLDFAST_RETURN_IF_ERROR(JoinAgain(give_up));
  HOLDFAST_RETURN_IF_ERROR(node_.room.SetFormed());
  if (!opened->created) seed_status_ = check_seed();
  node_.disk_watch =
      node_.shutdown.Make<DiskWatch>(StopPhase::kStorage, *node_.store, state_.health);
  node_.disk_watch->Look();
  return absl::OkStatus();
}

bool Node::Impl::Listen() {
  if (listening_.exchange(true)) return false;
  node_.listener->Start();
  return true;
}

absl::Status Node::Impl::JoinAgain(const std::function<bool()>& give_up) {
  if (!joins()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord record, node_.store->LoadGroup(kControlGroup));
  if (record.applied != raft::LogIndex{}) return absl::OkStatus();
  return node_.room.Join(give_up).status();
}

absl::Status Node::Impl::CheckVoters() const {
  if (!node_.room.alone()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const raft::GroupRecord record, node_.store->LoadGroup(kControlGroup));
  if (record.conf_state.voters == std::vector<NodeId>{settings_.node_id}) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "{}: this data directory belongs to a cluster of several nodes; name its peers "
                    "in the node file (cluster {{ peers ... }})",
                    settings_.data_dir);
}

void Node::Impl::MakeLoadWatch() {
  std::vector<LagProbe::Post> contexts;
  for (Context* context : {static_cast<Context*>(node_.raft_context.get()),
                           static_cast<Context*>(node_.apply_context.get())}) {
    contexts.push_back([context](auto task) { return context->TryPost(std::move(task)); });
  }
  for (const boost::asio::any_io_executor& executor : node_.io.executors()) {
    contexts.push_back([executor](auto task) {
      boost::asio::post(executor, std::move(task));
      return true;
    });
  }
  node_.load = std::make_unique<LoadWatch>(
      LoadWatch::Parts{clock_, [this] { return node_.store->Counters(); }, state_.health,
                       state_.registry, std::move(contexts), [this] { return MemoryUsed(); },
                       [this] { return node_.relay->queues().gate().crowded(); },
                       *node_.apply_context},
      LoadWatchOptionsOf(settings_));
}

double Node::Impl::MemoryUsed() const {
  uint64_t undecided_bytes = 0;
  for (const raft::GroupStatus& group : node_.host->Statuses())
    undecided_bytes += group.undecided_bytes;
  const auto share = [](uint64_t used, uint64_t max) {
    return static_cast<double>(used) / static_cast<double>(std::max<uint64_t>(max, 1));
  };
  return std::max(
      share(node_.relay->submit().memory_used_bytes(), settings_.sessions.memory_bytes_max),
      share(undecided_bytes, HostOptionsOf(settings_).undecided_bytes_max));
}

absl::Status Node::Impl::MakeRelay() {
  HOLDFAST_ASSIGN_OR_RETURN(AttemptEdges attempts,
                            NetworkEdges(node_.io, settings_.resolver, settings_.BeyondLoopback()));
  node_.dnssec = attempts.dnssec;
  // Asked when the node runs, and there are records.
  attempts.read_secret = [this](const std::string& name) {
    return StoredSecret(*node_.records, name);
  };
  attempts.tokens = &node_.tokens.source();
  attempts.dkim = &node_.dkim_keys;
  HOLDFAST_ASSIGN_OR_RETURN(auto resolver,
                            MakeResolver(node_.io.first().get_executor(), settings_.resolver));
  node_.sts = std::make_unique<StsPolicyFetcher>(
      StsPolicyFetcher::Parts{state_.destinations, clock_,
                              [this](HttpsRequest request, HttpsClient::Done done) {
                                node_.policies_https.Fetch(std::move(request), std::move(done));
                              }},
      node_.io.first().get_executor(), std::move(resolver));
  node_.shutdown.Add(StopPhase::kStorage, [this] { node_.sts.reset(); });
  attempts.sts = node_.sts.get();
  attempts.watches = &node_.watches;
  (void)node_.own_hosts.Current();  // What it can't find out is said at the start.
  // Twice the attempts: those of this process, and as many suspects that wait for their turn.
  HOLDFAST_ASSIGN_OR_RETURN(
      node_.notes,
      AttemptNotes::Open(AttemptNotesPath(settings_),
                         {.units_max = 2 * settings_.attempts.connections_max,
                          .quarantine_after = settings_.attempts.quarantine_after_crashes}));
  node_.shutdown.Add(StopPhase::kStorage, [this] { node_.notes->Close(); });
  Random luck = Random::FromKernel();
  const uint64_t boot_id = luck.Next();
  RelayOptions options;
  options.queue_groups = kQueueGroupsDefault;
  options.restarted = restarted_;
  if (node_.room.record().rebuild_count == 0) options.seed_policy_text = seed_policy_text_;
  options.first_level = first_level_;
  options.dot_notes = DotNotes::Open(settings_.data_dir + "/dots.notes",
                                     {2 * settings_.attempts.connections_max, ReadKernelBootId()});
  if (options.dot_notes != nullptr)
    node_.shutdown.Add(StopPhase::kStorage, [notes = options.dot_notes] { notes->Seal(); });
  options.on_begun = [this] { ForgetFirstLevel(settings_); };
  HOLDFAST_RETURN_IF_ERROR(
      UseExclusionFiles(settings_.data_dir, node_.room.incarnation(), &options));
  node_.relay = node_.shutdown.Make<Relay>(
      StopPhase::kConsensus, settings_, state_,
      RelayEdges{*node_.host, *node_.store, node_.room, *node_.apply_context, *node_.timers_context,
                 *node_.background_context, clock_, *node_.load, std::move(attempts), *node_.notes,
                 node_.own_hosts, boot_id, std::move(luck), node_.history.listener(),
                 &ProcessClock()},
      options);
  node_.shutdown.Add(StopPhase::kStorage, [this] { node_.relay->Close(); });
  return absl::OkStatus();
}

void Node::Impl::StartInboundChecks() {
  const auto read_secret = [this](const std::string& name) -> absl::StatusOr<std::string> {
    HOLDFAST_ASSIGN_OR_RETURN(LoginSecret secret, StoredSecret(*node_.records, name));
    return std::move(secret.value);
  };
  const boost::asio::any_io_executor executor = node_.io.first().get_executor();
  node_.filters = std::make_unique<MailFilters>(MailFilters::Parts{
      node_.env(), settings_, executor, [this] { return node_.own_hosts.Current()->names; }});
  node_.checks.Set(InboundChecks::kFilters, node_.filters.get());
  node_.checks.Set(InboundChecks::kPolicyServers, &node_.filters->policy_servers());
  node_.inbound = std::make_unique<InboundServices>(
      node_.checks, Blocklists::Parts{node_.env(), read_secret, executor, [this, executor] {
                                        return MakeInboundResolver(executor, settings_.resolver);
                                      }});
}

void Node::Impl::StartContexts() {
  // Whatever they do for many messages together, a sync or a packet, costs as much as for one.
  constexpr auto kOthersFirst = ThreadContext::Haste::kOthersFirst;
  node_.raft_context = std::make_unique<ThreadContext>("hf-raft", kContextTasksMax, kOthersFirst);
  node_.storage_context =
      std::make_unique<ThreadContext>("hf-storage", kContextTasksMax, kOthersFirst);
  node_.apply_context = std::make_unique<ThreadContext>("hf-apply", kContextTasksMax);
  node_.timers_context = std::make_unique<ThreadContext>("hf-timers", kContextTasksMax);
  node_.background_context = std::make_unique<ThreadContext>("hf-background", kContextTasksMax);
  node_.shutdown.Add(StopPhase::kThreads, [this] {
    node_.raft_context->Stop();
    node_.storage_context->Stop();
    node_.io.Stop();  // Attempts post to the apply context until then.
    node_.apply_context->Stop();
  });
}

absl::Status Node::Impl::MakeServices() {
  const NodeEnv& env = node_.env();
  node_.limits.Start(node_);
  node_.sink.Set(&node_.relay->submit());
  node_.checks.Set(InboundChecks::kRecipients, &node_.relay->recipients());
  node_.checks.Set(InboundChecks::kEtrn, &state_.etrn);
  node_.forwarding = std::make_unique<ForwardingServices>(Forwarder::Parts{env, node_.secret_keys},
                                                          node_.relay->recipients());
  state_.health.local_accounts().SetAliases(
      std::bind_front(&SrsBounces::TargetsOfOwnMail, &node_.forwarding->bounces));
  node_.checks.Set(InboundChecks::kSrsBounces, &node_.forwarding->bounces);
  node_.checks.Set(InboundChecks::kForwarding, &node_.forwarding->mail);
  node_.records = std::make_unique<RecordStore>(
      RecordStore::Parts{state_.records, node_.secret_keys, node_.relay->groups(), clock_,
                         [this] { return state_.health.MayStamp(); }, &node_.room});
  node_.logins.slow().ConvertWith(
      std::bind_front(StoreConvertedUser, std::ref(*node_.records), std::cref(clock_)));
  HOLDFAST_ASSIGN_OR_RETURN(
      node_.domains, DomainServices::Open({env, settings_, *node_.records, node_.certificates,
                                           node_.io.first().get_executor(),
                                           [this] { return node_.relay->control().leads(); }}));
  node_.shutdown.Add(StopPhase::kLookups, [this] { node_.domains->Stop(); });
  node_.shutdown.Add(StopPhase::kStorage, [this] { node_.domains.reset(); });
  node_.cluster = std::make_unique<ClusterVerbs>(ClusterVerbs::Parts{
      env, node_.relay->cluster(), node_.room, *node_.store, node_.relay->queues(),
      settings_.timing.drain_deadline, [this](bool paused) { node_.listener->SetPaused(paused); },
      [this] { node_.listener->EndSessions(); }, [this] { return node_.listener->sessions(); },
      admin_port(), PortsOf(settings_),
      [this](uint64_t id) { return StoredHostnameOf(*state_.records.Current(), id); }});
  node_.shutdown.Add(StopPhase::kAnnounce, [this] { node_.cluster->SetStopping(); });
  bulk_.Start();
  return absl::OkStatus();
}

peer_call::Beat Node::Impl::MakeBeat() {
  peer_call::Beat beat = node_.relay->MakeBeat();
  beat.set_admin_port(admin_port());
  node_.domains->acme().AddToBeat(&beat);
  *beat.mutable_ports() = PortsOf(settings_);
  if (!settings_.store_only) node_.domains->AddToBeat(&beat);
  AddFindings(LocalProblems({node_.own_hosts, state_.health, node_.certificates, node_.dnssec.get(),
                             node_.history.history()}),
              node_.relay->queues().logins().Refused(*state_.policy.Current()), &beat);
  return beat;
}

absl::Status Node::Impl::StartGroups() {
  raft::GroupHostOptions host_options = HostOptionsOf(settings_);
  HOLDFAST_RETURN_IF_ERROR(UseDivergenceFile(settings_.data_dir, &host_options));
  HOLDFAST_RETURN_IF_ERROR(node_.history.Start(settings_, *node_.store, node_.room, clock_));
  node_.shutdown.Add(StopPhase::kThreads, [this] { node_.history.Stop(); });
  node_.session_log.SetRejectionListener(node_.history.rejection_listener());
  StartContexts();
  node_.host = node_.shutdown.Make<raft::GroupHost>(
      StopPhase::kConsensus, host_options,
      raft::GroupHostContexts{*node_.raft_context, *node_.storage_context, *node_.apply_context},
      *node_.store, node_.room.transport(), clock_,
      [this](GroupId group) -> raft::StateMachine& { return node_.relay->Machine(group); });
  MakeLoadWatch();
  HOLDFAST_RETURN_IF_ERROR(MakeRelay());
  HOLDFAST_RETURN_IF_ERROR(MakeServices());
  HOLDFAST_RETURN_IF_ERROR(node_.relay->Load());
  HOLDFAST_RETURN_IF_ERROR(node_.host->Start());
  node_.relay->Serve(node_.room.gate());
  node_.cluster->Serve(node_.room.gate());
  // A removed node with an old configuration must get no vote from a replica that is still empty.
  const std::vector<NodeRow> rows = node_.relay->cluster().nodes();
  if (RowOfNode(settings_.node_id, rows).rebuild.count > 0)
    node_.room.gate().SetRemoved(RemovedNodes(rows));
  node_.room.Open(*node_.host, [this] { return MakeBeat(); });
  StartInboundChecks();
  AddDuties();
  StartTicker();
  return absl::OkStatus();
}

void Node::Impl::StartTicker() {
  node_.ticker = std::make_unique<raft::Ticker>(settings_.timing.tick, [this] {
    node_.host->Tick();
    node_.env().duties.Tick();
  });
  node_.shutdown.Add(StopPhase::kLeadership, [this] { HandOverGroups(); });
  node_.shutdown.Add(StopPhase::kDeliveries, [this] {
    FlushConfirms();
    DrainAttempts();
  });
  node_.shutdown.Add(StopPhase::kConsensus, [this] {
    node_.background_context->Stop();  // A pass may wait for a proposal, which needs the ticks.
    node_.ticker->Stop();
    node_.timers_context->Stop();
  });
}

void Node::Impl::FlushConfirms() {
  const absl::Duration until = clock_.SinceBoot() + kFlushConfirmsTimeout;
  while (!node_.relay->replays().FlushConfirms() && clock_.SinceBoot() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void Node::Impl::AddDuties() {
  const NodeEnv& env = node_.env();
  const auto readiness = [this, level = state_.level.agreed()](const DutyPass&) mutable {
    // Until the heartbeat shows the minimum level, no node hands a group to this one.
    if (const uint32_t now = state_.level.agreed(); std::exchange(level, now) != now)
      node_.room.BeatSoon();
    node_.early->OnTick(state_.policy.known());
    state_.health.SetSessionsFull(node_.listener->sessions() >= sessions_max_);
    if (state_.policy.Current()->version() > seed_compared_with_)
      state_.health.Report({Problem::kUnappliedPolicy, "", ""});
    if (ready_owed_ && state_.health.MayAccept().ok() && ready_owed_.exchange(false)) SayReady();
  };
  const auto links = [this, commits = SlowCommits()](const DutyPass&) mutable {
    std::string slow = node_.room.CheckPacketLoss();
    if (slow.empty())
      slow = SlowLinkWarning(node_.room.peers(), node_.room.beats().All(),
                             settings_.timing.election_min);
    const absl::Duration timeout = settings_.timing.commit_timeout;
    const std::string late = commits.Add(CommitTotals(state_.metrics, timeout), timeout);
    if (!node_.room.alone()) state_.health.Report({Problem::kReplicationStalled, "", late});
    state_.health.Report({Problem::kSlowLink, "", slow});
    state_.health.Report({Problem::kDuplicateNode, "", node_.room.DuplicateWarning()});
    state_.health.Report(node_.logins.slow().FindProblem());
  };
  const auto files = [this,
                      backoff_end = clock_.SinceBoot() + crash_file_->Backoff()](const DutyPass&) {
    state_.health.SetCrashBackoff(clock_.SinceBoot() < backoff_end);
    clock_file_->Tick();
    state_.health.Report(crash_file_->ProblemAt(clock_.Now()));
    node_.disk_watch->Look();
    if (!settings_.store_only) InspectSecrets();
    node_.certificates.Look();
  };
  env.duties.AddTicked("load", env.timers, *node_.load);
  env.duties.AddTicked("milters", env.timers, *node_.filters, kCheckInterval);
  env.duties.Add({.name = "readiness", .context = env.timers, .pass = readiness});
  env.duties.Add(
      {.name = "links", .context = env.timers, .interval = kCheckInterval, .pass = links});
  env.duties.Add(
      {.name = "files", .context = env.background, .interval = kCheckInterval, .pass = files});
  node_.sts->AddDuties(env);
  AddStoreDuties();
  if (ProcessLogWriter() != nullptr) AddLogWatch(env, *ProcessLogWriter());
}

void Node::Impl::AddStoreDuties() {
  RecordMount(settings_.data_dir);
  file_watch_ = node_.shutdown.Make<FileWatch>(
      StopPhase::kStorage, FileWatch::Parts{node_.env(), settings_.data_dir, save_lost_files_});
  if (node_.room.alone()) return;
  const auto is_rebuilt = [this] {
    const RebuildRow own = RowOfNode(settings_.node_id, node_.relay->cluster().nodes()).rebuild;
    // While it catches up, the node also applies the end of its earlier rebuilds.
    return own.count > 0 && own.count == node_.room.record().rebuild_count &&
           own.phase == RebuildRow::Phase::kNone;
  };
  store_duties_ = node_.shutdown.Make<StoreDuties>(
      StopPhase::kJobs,
      StoreDuties::Parts{node_.env(), settings_, *node_.store, node_.room.gate(), is_rebuilt});
}

void Node::Impl::CheckPolicyFile() {
  constexpr uint32_t kVersionsMax = 100;
  if (settings_.policy_file.empty()) return;
  seed_compared_with_ = node_.relay->control().PolicyVersion();
  absl::Time last_change = absl::InfinitePast();
  std::vector<std::string> versions;
  for (const PolicyVersionRow& row : node_.relay->control().PolicyHistory(kVersionsMax)) {
    last_change = std::max(last_change, absl::FromUnixMicros(row.stamped_us));
    versions.push_back(node_.relay->control().FindPolicy(row.version).value_or(row).text);
  }
  if (versions.empty()) return;
  Problem problem{
      Problem::kUnappliedPolicy, "", "", {"policy apply", {settings_.policy_file}}, "; run "};
  if (HasUnappliedEdit(settings_, last_change, versions)) {
    problem.text = "the policy file was changed, but is not in effect";
    Log(LogLevel::kWarn, "policy_file_ignored", {{"reason", problem.Warning()}});
  }
  state_.health.Report(std::move(problem));
}

void Node::Impl::InspectSecrets() {
  Problem problem = node_.records->UnreadableProblem();
  if (problem.text == no_secrets_) return;
  no_secrets_ = problem.text;
  if (!no_secrets_.empty()) Log(LogLevel::kError, "no_secrets", {{"reason", no_secrets_}});
  state_.health.Report(std::move(problem));
}

absl::Status Node::Impl::WaitForLeadership() {
  if (!node_.room.alone()) return absl::OkStatus();
  if (node_.relay->control().PolicyVersion() == 0) {
    HOLDFAST_RETURN_IF_ERROR(seed_status_);
    const uint32_t level = std::max({first_level_, state_.level.agreed(), kMinimumLevel});
    HOLDFAST_RETURN_IF_ERROR(CheckSeedLevel(settings_, seed_policy_text_, level));
  }
  const absl::Duration until = clock_.SinceBoot() + kStartTimeout;
  while (clock_.SinceBoot() < until) {
    bool all = node_.relay->control().leads() && state_.policy.known();
    for (uint32_t group = 1; group <= kQueueGroupsDefault; ++group) {
      all &= state_.leaders.Leads(GroupId{group});
      const auto rows = node_.env().groups.Rows(GroupId{group});
      all &=
          queue::ReadStateVersion(GroupReader(*rows)).value_or(UINT32_MAX) >= state_.level.agreed();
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
  clock_file_.emplace(settings_.data_dir, ReadKernelBootId(), ProcessClock());
  AnswerEarly();
  const absl::StatusOr<bool> has_store = store_wait_.FindStore();
  HOLDFAST_RETURN_IF_ERROR(OfGrpcServer(node_.room.Start(has_store)));
  const auto open = [&] { return OpenStore(give_up); };
  HOLDFAST_RETURN_IF_ERROR(store_wait_.Run(has_store, open, give_up));
  crash_file_ =
      node_.shutdown.Make<CrashFile>(StopPhase::kStorage, settings_.data_dir, clock_.Now());
  state_.health.SetCrashBackoff(crash_file_->Backoff() > absl::ZeroDuration());
  node_.early->WaitsNoMore();
  // It may crash again before its first heartbeat.
  if (const Problem crashes = crash_file_->ProblemAt(clock_.Now()); !crashes.text.empty())
    store_wait_.TellPeers(crashes);
  const absl::Status started = StartGroups();
  if (absl::IsDataLoss(started) && node_.host != nullptr &&
      !raft::ReportsSystemError(Message(started)))
    RecordDamage(settings_.data_dir, std::string(Message(started)));
  if (!started.ok()) return store_wait_.RestartAfter(started);
  HOLDFAST_RETURN_IF_ERROR(WaitForLeadership());
  if (node_.process.config_file.empty() && node_.room.alone()) {
    SetLogLevel(settings_.log_level);
    // As the leader it has applied its whole log, and no client can store a secret yet.
    if (std::ranges::none_of(node_.records->Current()->All(), RecordStore::HasSecret))
      CreateStandaloneKey(settings_);
  }
  admin_.Start(bulk_);
  node_.early->LeaveSocket();
  HOLDFAST_RETURN_IF_ERROR(OfGrpcServer(admin_.ServeGrpc()));
  HOLDFAST_RETURN_IF_ERROR(admin_.ReportChangedNodeFile(give_up));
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
  for (const smtp::Endpoint& endpoint : node_.listener->bound()) {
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
  node_.relay->queues().Drain();
  const absl::Duration until = clock_.SinceBoot() + settings_.timing.drain_deadline;
  while (clock_.SinceBoot() < until) {
    if (node_.relay->queues().AskIdle(until - clock_.SinceBoot())) return;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  Log(LogLevel::kWarn, "drain_deadline",
      {{"attempts", node_.relay->queues().attempts_running()},
       {"advice", "those past their final dot are in doubt until the next start"}});
}

void Node::Impl::HandOverGroups() {
  if (node_.room.alone()) return;
  node_.relay->cluster().HandOverAll();
  const absl::Duration until = clock_.SinceBoot() + kHandOverTimeout;
  while (clock_.SinceBoot() < until && node_.relay->cluster().LeadsAnything()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void Node::Impl::StopListener() {
  if (!listening_) return;
  const Awaited<bool> ended;
  node_.listener->Stop(settings_.timing.drain_deadline, [ended] { ended.Set(true); });
  state_.health.SetStopping();
  ended.Wait();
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
