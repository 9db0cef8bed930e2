#include "node/runtime/dispatch/queue_groups.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/awaited.h"
#include "node/backup_mx/outage/outage_service.h"
#include "node/outbound/paths/receiver_permits.h"
#include "node/outbound/paths/source_assignment.h"
#include "node/outbound/paths/stall_monitor.h"
#include "node/outbound/pools/pools.h"
#include "node/outbound/suppression/pending_forwarder.h"
#include "node/outbound/suppression/send_check.h"
#include "node/runtime/dispatch/attempt_judge.h"
#include "node/runtime/dispatch/refusal_reports.h"

namespace holdfast::node {
namespace {

// Attempts of a group that begin or end together share log entries.
constexpr absl::Duration kTurnOfGroup = absl::Milliseconds(50);
// No attempt should queue behind one that has lasted longer than this.
constexpr absl::Duration kQuickAttempt = absl::Milliseconds(500);

ShareExchange::Options ShareOptionsOf(const QueueGroups::Options& options) {
  ShareExchange::Options shares;
  shares.self = options.self;
  shares.boot_id = options.boot_id;
  shares.queue_groups = options.queue_groups;
  shares.permits.idle_lifetime = OpenAfterAttempt(options.attempts);
  shares.permits.idle_timeout = options.attempts.idle_connection_timeout;
  shares.permits.behind_within = kQuickAttempt;
  shares.permits.turn = kTurnOfGroup;
  return shares;
}

}  // namespace

QueueGroups::QueueGroups(const Parts& parts, const Options& options, AttemptEdges edges,
                         Random& rng)
    : parts_(parts),
      options_(options),
      gate_(options.attempts.connections_max, options.attempts.memory_bytes_max),
      shares_(ShareParts(), ShareOptionsOf(options)),
      logins_(
          parts.clock, edges.read_secret, [&peers = parts.peers] { return peers.nodes().size(); },
          edges.tokens),
      connect_faults_(options.self, ConnectFaultParts()) {
  edges.seed = rng.Next();
  MakePools(edges);
  IntentRecorder* intents = this;
  if (options.watch_intents) {
    watch_ = options.watch_intents(*this);
    intents = watch_.get();
  }
  runner_ = std::make_unique<AttemptRunner>(
      AttemptRunnerOptions{options.hostname, options.attempts, &parts.own_hosts, &logins_},
      std::move(edges), parts.store, *intents, parts.clock);
  const auto retry = [this](GroupId group, const auto& ids) {
    duties_[Place(group)]->ProposeRetry(ids);
  };
  fallbacks_ = std::make_unique<RouteFallbacks>(
      RouteFallbacks::Parts{parts_, *runner_, logins_, connect_faults_, successes_, retry});
  MakeStallMonitor();
  MakeOutageService();
  OutageService* const guard =
      options_.mutation == NodeMutation::kNoRefusalGuard ? nullptr : outages_.get();
  judge_ = std::make_unique<AttemptJudge>(
      AttemptJudge::Parts{parts_, shares_.next_hops(), successes_, *sources_, *stalls_,
                          connect_faults_, *fallbacks_, guard, retry});
  if (parts.tables != nullptr)
    send_check_ = std::make_unique<SendCheck>(*parts.tables, parts.clock);
  const auto notices = [this](GroupId group) {
    return NoticeWriter(parts_, parts_.store, group, parts_.next_queue_id);
  };
  refusals_ = std::make_unique<RefusalReports>(
      RefusalReports::Parts{parts_, shares_.next_hops(), notices, parts_.next_queue_id});
  MakeDuties(rng);
  AddDuties();
}

QueueGroups::~QueueGroups() = default;

ShareExchange::Parts QueueGroups::ShareParts() {
  return {parts_,
          [this](uint32_t asker) {
            if (asker != kProbeAsker) duties_.at(asker - 1)->Wake();
          },
          [this](const queue::SurplusConnection& one, std::function<void()> done) {
            runner_->CloseSlot(one.key.text(), one.slot, std::move(done));
          }};
}

ConnectFaultMonitor::Parts QueueGroups::ConnectFaultParts() {
  ConnectFaultMonitor::Parts parts{parts_, nullptr};
  if (options_.mutation == NodeMutation::kNoRouteProbe) return parts;
  parts.probe = [this](RouteProbeTask task, std::function<void(PathResult)> done) {
    runner_->ProbeConnection(std::move(task), std::move(done));
  };
  return parts;
}

void QueueGroups::MakePools(const AttemptEdges& edges) {
  const auto read_local = [read = edges.local_addresses, attempts = options_.attempts] {
    return read ? read(attempts) : LocalAddresses();
  };
  pools_ = std::make_unique<Pools>(Pools::Parts{
      parts_, options_.boot_id, edges.lanes.back().executor, *edges.connector, read_local});
  sources_ = std::make_unique<SourceAssignment>(
      SourceAssignment::Parts{parts_, *pools_, shares_.permits(), shares_.next_hops(), &logins_});
  receivers_ = std::make_unique<ReceiverPermits>(ReceiverPermits::Parts{
      parts_, shares_.permits(), shares_.next_hops(), pools_->holders(), parts_.leaders,
      [this](GroupId group, const auto& ids) { duties_[Place(group)]->ProposeRetry(ids); }});
}

void QueueGroups::AddToBeat(peer_call::Beat* beat) const {
  pools_->holders().AddToBeat(beat);
  receivers_->AddToBeat(beat);
}

void QueueGroups::MakeStallMonitor() {
  stalls_ = std::make_unique<StallMonitor>(StallMonitor::Parts{
      parts_, *runner_, *sources_, connect_faults_, shares_.permits(), shares_.next_hops(),
      successes_,
      [this](GroupId group, const auto& ids) { duties_[Place(group)]->ProposeRetry(ids); },
      [this](const AttemptTask& task) { duties_[Place(task.group)]->ReturnPermits(task); },
      [this](const SlowAttempt& slow) { fallbacks_->OnSlow(slow); }});
}

void QueueGroups::MakeOutageService() {
  if (parts_.tables == nullptr || parts_.outages == nullptr) return;
  const auto probe = [this](PrimaryProbeTask task, std::function<void(PrimaryProbeReport)> done) {
    runner_->ProbePrimary(std::move(task), std::move(done));
  };
  outages_ =
      std::make_unique<OutageService>(OutageParts{parts_, *parts_.tables, *parts_.outages, probe},
                                      shares_.permits(), shares_.next_hops());
}

void QueueGroups::MakeDuties(Random& rng) {
  const DutyParts parts{parts_,
                        parts_.host,
                        parts_.store,
                        parts_.metrics,
                        *runner_,
                        gate_,
                        suspects_gate_,
                        parts_.notes,
                        shares_.permits(),
                        shares_.next_hops(),
                        logins_,
                        *judge_,
                        parts_.next_queue_id,
                        outages_.get(),
                        send_check_.get(),
                        sources_.get(),
                        receivers_.get(),
                        refusals_.get()};
  DutyOptions options;
  options.hostname = options_.hostname;
  options.node = options_.self;
  options.boot_id = options_.boot_id;
  options.started = parts_.clock.Now();
  options.submission_max = options_.submission_max;
  options.lease = options_.lease;
  options.election_min = options_.election_min;
  options.dot_notes = options_.dot_notes;
  options.mutation = options_.mutation;
  options.scheduler.attempts_max = options_.attempts.connections_max;
  for (uint32_t number = 1; number <= options_.queue_groups; ++number) {
    const GroupId group{number};
    options.scheduler.first_attempt_id = (uint64_t{number} << 40) + 1;
    options.scheduler.seed = rng.Next();
    options.seed = rng.Next();
    duties_.push_back(std::make_unique<GroupDuties>(group, parts, options));
    machines_.push_back(std::make_unique<QueueMachine>(
        group, *duties_.back(), parts_.leaders, parts_.metrics, parts_.level, parts_.applied));
  }
}

absl::Status QueueGroups::Load() const {
  for (const auto& machine : machines_) HOLDFAST_RETURN_IF_ERROR(machine->Load());
  return absl::OkStatus();
}

void QueueGroups::Serve(PeerGate& gate) {
  pools_->Serve(gate);
  gate.Serve(peer_call::Request::kUnderWay, [this](NodeId, peer_call::Request request, auto reply) {
    parts_.apply.Post([this, asked = request.under_way(), reply = std::move(reply)] {
      if (asked.group() < 1 || asked.group() > duties_.size()) {
        return reply(absl::NotFoundError("no such group"));
      }
      peer_call::Answer answer;
      peer_call::UnderWay& under_way = *answer.mutable_under_way();
      const std::vector<uint64_t> attempts(asked.attempt_ids().begin(), asked.attempt_ids().end());
      for (const uint64_t one : duties_[asked.group() - 1]->UnderWay(asked.boot_id(), attempts)) {
        under_way.add_attempt_ids(one);
      }
      reply(std::move(answer));
    });
  });
  gate.Serve(peer_call::Request::kProbe, [this](NodeId, peer_call::Request request, auto reply) {
    parts_.apply.Post([this, asked = request.probe(), reply = std::move(reply)] {
      connect_faults_.Answer(asked, reply);
    });
  });
  gate.Serve(peer_call::Request::kShares,
             [this](NodeId peer, peer_call::Request request, auto reply) {
               shares_.OnAsks(peer, std::move(*request.mutable_shares()), std::move(reply));
             });
}

void QueueGroups::AddDuties() {
  Duties& duties = parts_.duties;
  Context& apply = parts_.apply;
  duties.AddTicked("limit_shares", apply, shares_);
  duties.AddTicked("provider_logins", apply, logins_, ProviderAuthGate::kTickInterval);
  duties.AddTicked("outbound_probes", apply, connect_faults_, ConnectFaultMonitor::kTickInterval);
  duties.AddTicked("receiver_limits", apply, *receivers_, ReceiverPermits::kTickInterval);
  duties.AddTicked("tunnels", apply, pools_->server());
  duties.AddTicked("ip_pools", apply, *pools_, Pools::kTickInterval);
  duties.AddTicked("delivery_paths", apply, *stalls_, StallMonitor::kTickInterval);
  if (options_.mutation != NodeMutation::kNoPauseTrials)
    duties.AddTicked("pause_trials", apply, judge_->trials());
  duties.AddTicked("path_evidence", apply, judge_->evidence(), PathEvidence::kTickInterval);
  duties.AddTicked("unproven_mail", apply, judge_->unproven(), UnprovenMail::kTickInterval);
  duties.AddTicked("resolver_check", apply, judge_->confirmation().resolver(),
                   ResolverCheck::kTickInterval);
  duties.AddTicked("route_fallbacks", apply, *fallbacks_, RouteFallbacks::kTickInterval);
  PauseStore::AddCollector(parts_);
  if (outages_ != nullptr) duties.AddTicked("outages", apply, *outages_);
  if (send_check_ != nullptr) duties.AddTicked("suppression_checks", apply, *send_check_);
  if (parts_.tables != nullptr) AddPendingForwarders(parts_, *parts_.tables);
  const auto schedule = [this](const DutyPass&) {
    for (const auto& of_group : duties_) of_group->Tick();
  };
  duties.Add({.name = "scheduling", .context = apply, .pass = schedule});
  const auto attend = [this](const DutyPass&) {
    runner_->Tick();
    parts_.health.Report(runner_->FamilyProblem());
  };
  duties.Add({.name = "waiting_attempts", .context = apply, .pass = attend});
}

void QueueGroups::HandOver(GroupId group, NodeId target) {
  GroupDuties* const duties = duties_.at(Place(group)).get();
  parts_.apply.Post([duties, target] { duties->HandOver(target); });
}

void QueueGroups::RetryUnreached(GroupId group) {
  if (group == kControlGroup || Place(group) >= duties_.size()) return;
  parts_.apply.Post([duties = duties_[Place(group)].get()] { duties->RetryUnreached(); });
}

void QueueGroups::Drain() {
  parts_.apply.Post([this] {
    for (const auto& duties : duties_) duties->Drain();
    runner_->Drain();
    pools_->server().Drain();
  });
}

bool QueueGroups::idle() const {
  if (!pools_->server().idle()) return false;
  return std::all_of(duties_.begin(), duties_.end(),
                     [](const auto& duties) { return duties->idle(); });
}

bool QueueGroups::AskIdle(absl::Duration timeout) const {
  return Ask(parts_.apply, timeout, [this] { return idle(); }).value_or(false);
}

void QueueGroups::Close() {
  logins_.Close();
  pools_->Close();
  machines_.clear();
  duties_.clear();
  send_check_.reset();
  outages_.reset();
  runner_.reset();
}

void QueueGroups::RecordIntent(const AttemptTask& task, std::function<void(absl::Status)> done) {
  duties_[Place(task.group)]->RecordIntent(task, std::move(done));
}

bool QueueGroups::HasIntent(const AttemptTask& task) {
  return duties_[Place(task.group)]->HasIntent(task);
}

void QueueGroups::ConfirmLeadership(const AttemptTask& task,
                                    std::function<void(absl::Status)> done) {
  duties_[Place(task.group)]->ConfirmLeadership(task, std::move(done));
}

void QueueGroups::AddGauges(MetricRegistry& registry) const {
  const auto add = [&registry](std::string_view name, std::string_view help,
                               const std::atomic<uint64_t>& value) {
    registry.AddGaugeFunction(name, help, [&value] { return static_cast<double>(value.load()); });
  };
  pools_->AddGauges(registry);
  const ShareExchange::Counts& counts = shares_.counts();
  add("holdfast_limit_destinations",
      "Destinations and next hops with current or recent delivery attempts by this node.",
      counts.places);
  add("holdfast_limit_shares",
      "Destinations and next hops for which this node holds a share of the limit.", counts.grants);
  add("holdfast_limit_coordinated",
      "Destinations and next hops whose limit this node divides among nodes.", counts.coordinated);
}

}  // namespace holdfast::node
