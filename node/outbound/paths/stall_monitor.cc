#include "node/outbound/paths/stall_monitor.h"

#include <algorithm>
#include <map>

#include "base/log.h"
#include "base/text.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/connect_probe.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/route_selector.h"
#include "node/outbound/pools/shared_addresses.h"

namespace holdfast::node {

struct StallSample {
  std::shared_ptr<const PolicySnapshot> policy;
  std::string destination;
  MailPath path;
  StageProbe probe;
  std::vector<Source> sources;
  std::string why;
  AttemptStage stage;
  std::string next_hop_name;  // If set, it is examined only after the ConnectFaultMonitor.

  const RouteSettings& route() const {
    return policy->RouteFor(destination, probe.transaction.reverse_path);
  }
};

namespace {

constexpr absl::Duration kStallAfter = absl::Seconds(8);
// Receivers scan a message before they answer its dot.
constexpr absl::Duration kStallAfterDot = absl::Seconds(30);
constexpr uint64_t kComparedBytesMax = 128 << 10;
// The first recipient may be one that the host refuses.
constexpr size_t kProbeRecipientsMax = 3;
// For how long an attempt is compared with the deliveries of other nodes.
constexpr absl::Duration kComparedFor = absl::Minutes(5);
// For the header fields that are added on the way out.
constexpr uint64_t kFillerExtraBytes = 2048;
constexpr uint64_t kFirstTrialBytes = 1500;
constexpr size_t kRetriesPerCommand = 200;
constexpr size_t kPathEvidenceBytesMax = 300;

PathReach ReachOf(const AttemptTask& task, smtp::Phase phase) {
  if (phase < smtp::Phase::kContent) return {phase};
  return {phase, std::min(task.transaction.content_bytes, kComparedBytesMax)};
}

// What Suspect() reads, without the task's reservations.
std::shared_ptr<const AttemptTask> EnvelopeCopyOf(const AttemptTask& task) {
  auto copy = std::make_shared<AttemptTask>();
  copy->queue_id = task.queue_id;
  copy->destination = task.destination;
  copy->mailer = task.mailer;
  copy->transaction = task.transaction;
  copy->policy = task.policy;
  copy->source = std::make_shared<Source>();
  if (task.source) {
    copy->source->ip = task.source->ip;
    copy->source->holder = task.source->holder;
  }
  return copy;
}

PausedMail PausedMailOf(const PathKey& key) {
  return {.kind = PausedKind::kNextHop, .place = key.hop, .source = key.address};
}

// A name may resolve to a host that exists on each node, or only on this one.
bool IsOnThisMachine(const AttemptStage& stage, const std::string& source) {
  const smtp::IpAddress& target = stage.hop.endpoint.address;
  const std::optional<smtp::IpAddress> from = smtp::IpAddress::Parse(WithoutNode(source));
  return target.IsLinkLocal() || (target.IsLoopback() && !(from && from->IsLoopback()));
}

}  // namespace

struct StallMonitor::View {
  const AttemptTask& task;
  MailPath path;
  std::vector<std::string> open = {};
  // The attempt's address is paused for stalls, and another one can take its mail.
  bool is_paused = false;
  // Attempts that began earlier have had their pause.
  absl::Time last_end = absl::InfinitePast();

  PathKey key() const { return {path.used, path.hop}; }
};

StallMonitor::View StallMonitor::ViewOf(const AttemptTask& task) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  View view{task, parts_.sources.PathOf(task)};
  const std::vector<const Pause*> pauses = PausesOnPath(*policy, view.path, task.mailer);
  view.open = OpenAddresses(view.path, pauses, now);
  for (const Pause* pause : pauses) {
    if (!pause->is_path_fault() || pause->mail.source != view.path.used) continue;
    view.is_paused |= pause->Holds(now) && !view.open.empty();
    view.last_end = std::max(view.last_end, pause->until);
  }
  return view;
}

bool StallMonitor::OnAttempt(const AttemptTask& task, const AttemptReport& report) {
  if (report.not_sent || report.hosts.empty()) return false;
  const smtp::RecipientOutcome* const lost = FindUnanswered(report);
  if (lost == nullptr && check_.empty() && expiry_.empty()) return false;
  const View view = ViewOf(task);
  if (view.path.addresses.size() < 2) return false;
  const bool tunnel_failed =
      lost != nullptr && task.source && parts_.sources.TunnelFailed(*task.source, report.started);
  expiry_.Note({report, view.path, tunnel_failed});
  if (lost == nullptr) {
    const auto last = std::ranges::max_element(report.outcomes, {}, &smtp::RecipientOutcome::phase);
    if (!last->answer.from_remote) return false;
    check_.OnWork(view.key(), ReachOf(task, last->phase),
                  report.ended - report.started < kStallAfter, parts_.clock.SinceBoot());
    return false;
  }
  // Also mail in doubt: its regular retry would risk the same duplicate, only later.
  if (view.is_paused) return true;
  if (tunnel_failed || report.broken_at == nullptr) return false;
  const bool awaits_connect_check =
      ReachedNoHost(report) && !(task.source && task.source->IsBound());
  if (report.broken_at->dot_sent) {
    if (in_doubt_.size() < kInDoubtMax)
      in_doubt_.push_back({EnvelopeCopyOf(task), *report.broken_at, {}});
  } else if (!Suspect(view, *report.broken_at, lost->answer.lines.front(), awaits_connect_check)) {
    return false;
  }
  if (deferred_.size() >= kDeferredMax) deferred_.pop_front();
  deferred_.push_back({view.key(), task.group, task.queue_id});
  return false;
}

void StallMonitor::ReviewInDoubt() {
  std::erase_if(in_doubt_, [this](const SlowAttempt& one) {
    // The address gets some time for a delivery that refutes the failure.
    const absl::Duration age = parts_.clock.Now() - *one.stage.dot_sent;
    if (age < kStallAfter) return false;
    const View view = ViewOf(*one.task);
    return Suspect(view, one.stage, "no reply to the final dot", /*awaits_connect_check=*/false) ||
           age > kComparedFor;
  });
}

void StallMonitor::OnSlow(const SlowAttempt& slow) {
  if (parts_.on_slow) parts_.on_slow(slow);
  const AttemptTask& task = *slow.task;
  const smtp::Phase phase = slow.stage.phase;
  parts_.sources.NoteEndpoint(slow.stage.hop.endpoint.address);
  const View view = ViewOf(task);
  if (slow.silent == absl::ZeroDuration()) {
    // A narrow link: one connection may starve while others still make progress.
    if (phase != smtp::Phase::kContent) return;
    return check_.OnWork(view.key(), {phase, kComparedBytesMax}, /*prompt=*/false,
                         parts_.clock.SinceBoot());
  }
  if (view.is_paused) {
    const bool is_trial = task.source && !task.source->trial.empty();
    if (is_trial && slow.silent < StallCheck::kWitnessTimeout) return;
    parts_.runner.GiveUpOn(slow.task);
    if (slow.stage.dot_sent) parts_.return_permits(task);
    return;
  }
  if (slow.silent < (phase == smtp::Phase::kFinalDot ? kStallAfterDot : kStallAfter)) return;
  const std::string why =
      format("{}: no progress for {} s", smtp::ToString(phase), absl::ToInt64Seconds(slow.silent));
  // The ConnectFaultMonitor's probes choose among all hosts, so one dead host of several misleads
  // them.
  const bool fits_connect_check = phase <= smtp::Phase::kGreeting && slow.stage.is_only_host &&
                                  !(task.source && task.source->IsBound());
  const bool awaits_connect_check = fits_connect_check && phase == smtp::Phase::kConnect;
  const bool is_compared = Suspect(view, slow.stage, why, awaits_connect_check);
  if (awaits_connect_check || (fits_connect_check && !is_compared))
    parts_.connect_faults.OnStall(task, why);
}

void StallMonitor::OnRecorded(const queue::AttemptRecorded& attempt, uint64_t bytes) {
  if (attempt.delivered == 0) return;
  const absl::Duration took = attempt.ended - attempt.started;
  // The other node's clock may be ahead.
  const absl::Time started = std::min(attempt.started, parts_.clock.Now() - took);
  parts_.successes.Add({.domain = attempt.destination}, started);
  // The second entry is read if nodes share the address. An outcome names only its leader.
  for (const uint64_t node : {uint64_t{0}, attempt.attempt.node_id}) {
    Coordinates at{.source = attempt.local, .node = node, .host = attempt.remote};
    parts_.successes.Add(at, started);
    at.prompt_bytes = bytes;
    if (took < kStallAfter) parts_.successes.Add(at, started);
  }
}

absl::Time StallMonitor::LastDelivery(const MailPath& path, const Source& source,
                                      const AttemptStage& stage, uint64_t prompt_bytes) const {
  const bool is_shared = IsSharedName(SourceAssignment::NameOn(path, source));
  return parts_.successes.Last({.source = source.For(stage.hop.endpoint.address)->ToString(),
                                .node = is_shared ? source.holder.value() : 0,
                                .host = stage.remote,
                                .prompt_bytes = prompt_bytes});
}

std::vector<Source> StallMonitor::SourcesToCompare(const View& view,
                                                   const AttemptStage& stage) const {
  const bool after_dot = stage.phase == smtp::Phase::kFinalDot && stage.dot_sent;
  std::vector<Source> chosen(1);
  std::set<NodeId> nodes = {view.path.HolderOf(view.path.used)};
  for (const Source& source : parts_.sources.SourcesOf(view.task)) {
    const std::string address = SourceAssignment::NameOn(view.path, source);
    if (!source.For(stage.hop.endpoint.address) || !std::ranges::contains(view.open, address)) {
      continue;
    }
    const auto last = [&](uint64_t bytes) { return LastDelivery(view.path, source, stage, bytes); };
    if (address == view.path.used) {
      if (!after_dot || last(0) < *stage.dot_sent) chosen.front() = source;
    } else if (!after_dot || last(view.task.transaction.content_bytes) > *stage.dot_sent) {
      if (nodes.insert(source.holder).second) chosen.push_back(source);
    }
  }
  if (!chosen.front().ip || chosen.size() < 2) chosen.clear();
  return chosen;
}

bool StallMonitor::Suspect(const View& view, const AttemptStage& stage, const std::string& why,
                           bool awaits_connect_check) {
  const AttemptTask& task = view.task;
  if (!task.policy->settings().pause_when_refused || view.path.hop.empty() ||
      IsOnThisMachine(stage, view.path.used)) {
    return false;
  }
  if (stage.started <= view.last_end) return true;
  auto sample = std::make_shared<StallSample>();
  sample->sources = SourcesToCompare(view, stage);
  if (sample->sources.empty()) return false;
  const PathReach reach = ReachOf(task, stage.phase);
  sample->policy = task.policy;
  sample->destination = task.destination;
  sample->path = view.path;
  sample->probe.hop = stage.hop;
  sample->probe.phase = stage.phase;
  smtp::Transaction& transaction = sample->probe.transaction;
  transaction.reverse_path = task.route_sender();
  transaction.smtputf8 = task.transaction.smtputf8;
  for (size_t i = 0; i < std::min(task.recipients.size(), kProbeRecipientsMax); ++i) {
    transaction.recipients.push_back(task.recipients[i].recipient);
  }
  transaction.content_bytes = reach.bytes + kFillerExtraBytes;
  sample->why = smtp::Printable(format("{}: {}", stage.remote, why), kPathEvidenceBytesMax);
  sample->stage = stage;
  if (awaits_connect_check) sample->next_hop_name = ConnectFaultMonitor::NextHopName(task);
  check_.OnFailure(view.key(), {reach, task.queue_id, sample->sources.size() - 1, sample},
                   parts_.clock.SinceBoot());
  return true;
}

bool StallMonitor::TryProbe(StallOrder order) {
  const StallSample& sample = *order.sample;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const queue::LimitKey destination = queue::LimitKey::Destination(sample.destination);
  const queue::DestinationLimits limits = LimitsOf(*policy, sample.destination);
  const auto hop = parts_.next_hops.For(*policy, sample.route(), sample.destination);
  std::vector<queue::PermitWant> wants = {{destination, limits}};
  if (hop) wants.push_back({hop->key, hop->limits});
  order.started = parts_.clock.SinceBoot();
  parts_.permits.Advance(order.started);
  if (!parts_.permits.TakeForProbe(wants, sample.probe.phase >= smtp::Phase::kMail)) return false;
  StageProbe probe = sample.probe;
  probe.timeout = order.timeout;
  const auto finish = [this, order, destination, hop,
                       started = parts_.clock.Now()](StageResult result) {
    parts_.permits.GiveBackProbe(destination);
    if (hop) parts_.permits.GiveBackProbe(hop->key);
    const Source& source = order.sample->sources[order.source];
    if (result == StageResult::kUnanswered && parts_.sources.TunnelFailed(source, started)) {
      result = StageResult::kInconclusive;
    } else if (result == StageResult::kInconclusive && order.source != 0 &&
               LastDelivery(order.sample->path, source, order.sample->stage, /*prompt_bytes=*/1) >
                   started - kComparedFor) {
      result = StageResult::kPassed;  // Greylisting refuses the probe, but not the witness's mail.
    }
    check_.OnProbe(order, result, parts_.clock.SinceBoot());
  };
  parts_.runner.ProbeStage(sample.route(), sample.sources[order.source], probe,
                           [&apply = parts_.apply, finish](StageResult result) {
                             apply.Post([finish, result] { finish(result); });
                           });
  return true;
}

void StallMonitor::BeginPause(const StallFinding& finding) {
  const StallSample& sample = *finding.failure.sample;
  const PausedMail mail = PausedMailOf(finding.key);
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const Pause* const former = policy->pauses() == nullptr ? nullptr : policy->pauses()->Find(mail);
  if (!policy->settings().pause_when_refused ||
      (former != nullptr && sample.stage.started <= former->until)) {
    return;
  }
  PauseTest test;
  test.interval = std::min(test.interval, LimitsOf(*policy, sample.destination).backoff.first);
  test.destination = sample.destination;
  test.sender = sample.probe.transaction.reverse_path;
  test.route = BackoffKey(sample.route(), sample.destination);
  test.receiver = mail.place == "*" ? mail.place : sample.path.receiver;
  test.failing_node = sample.sources.front().holder.value();
  // If the fault is back soon after a trial, that message may have been too small to show it.
  const bool is_back = former != nullptr && former->IsOnProbation(parts_.clock.Now());
  test.trial_bytes_min =
      std::min(finding.failure.reach.bytes, is_back ? kComparedBytesMax : kFirstTrialBytes);
  const std::string reason =
      format("deliveries from node {} stall or break where node {} succeeds ({})",
             test.failing_node, sample.sources[finding.witness].holder.value(), sample.why);
  if (!pause_store_.Begin(mail, kAutoPauseDuration, reason, test)) return;
  Log(LogLevel::kError, "address_paused",
      {{"address", mail.source},
       {"receiver", test.receiver},
       {"seconds", absl::ToInt64Seconds(test.interval)},
       {"reason", reason}});
}

void StallMonitor::RetryDeferred() {
  const std::shared_ptr<const Pauses> pauses = parts_.policy.Current()->pauses();
  if (std::exchange(pauses_, pauses) == pauses || pauses == nullptr) return;
  std::set<PathKey> paused;
  for (const Pause& pause : pauses->records()) {
    if (!pause.is_path_fault() || !pause.Holds(parts_.clock.Now())) continue;
    paused.insert({pause.mail.source, pause.mail.place});
  }
  if (paused.empty()) return;
  std::map<GroupId, std::set<std::string>> batches;
  std::erase_if(deferred_, [&](const Deferred& one) {
    if (!paused.contains(one.key) && !paused.contains({one.key.address, "*"})) return false;
    std::set<std::string>& batch = batches[one.group];
    batch.insert(one.queue_id);
    if (batch.size() == kRetriesPerCommand) parts_.retry(one.group, std::exchange(batch, {}));
    return true;
  });
  for (const auto& [group, batch] : batches) parts_.retry(group, batch);
}

void StallMonitor::Tick() {
  const absl::Duration now = parts_.clock.SinceBoot();
  parts_.runner.Inspect([this](std::vector<SlowAttempt> found) {
    parts_.apply.Post([this, found = std::move(found)] {
      for (const SlowAttempt& slow : found) OnSlow(slow);
    });
  });
  ReviewInDoubt();
  const auto may_probe = [this](const StallFailure& failure) {
    const std::string& name = failure.sample->next_hop_name;
    return name.empty() || parts_.connect_faults.IsIsolatedFault(name);
  };
  for (const StallOrder& order : check_.Next(now, may_probe)) orders_.push_back(order);
  std::erase_if(orders_,
                [this](const StallOrder& one) { return !check_.Awaits(one) || TryProbe(one); });
  for (const StallFinding& finding : check_.TakeFindings()) BeginPause(finding);
  RetryDeferred();
}

std::optional<ExpiryDelay> StallMonitor::DelayExpiry(const AttemptTask& task,
                                                     const AttemptVerdict& verdict) {
  const AttemptReport& report = verdict.report;
  const View view = ViewOf(task);
  if (report.broken_at && IsOnThisMachine(*report.broken_at, view.path.used)) return std::nullopt;
  command::SourceHistory history;
  if (verdict.history) {
    history = *verdict.history;
  } else if (task.source) {
    history = task.source->outcome ? task.source->outcome->history() : task.source->history;
  }
  const bool tunnel_failed =
      task.source && parts_.sources.TunnelFailed(*task.source, report.started);
  auto delay = expiry_.Judge({report, view.path, tunnel_failed}, view.open, &history);
  if (delay) delay->history = std::move(history);
  return delay;
}

}  // namespace holdfast::node
