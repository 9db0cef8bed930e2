#include "node/outbound/paths/connect_fault_monitor.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/text.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPeerProbeTimeout = absl::Seconds(50);
constexpr absl::Duration kProbeSlack = absl::Seconds(3);
// A host that has answered is more likely at fault itself. If its connections stall, StallMonitor
// can move just that mail in this time.
constexpr absl::Duration kAnsweredHostDelay = absl::Seconds(45);

// The peer is still running, and has had all the time that a call allows. Hosts with broken DNS can
// take longer than that. A call that ends otherwise says nothing about the next hop.
bool ProbeTookTooLong(const std::optional<HeardBeat>& heartbeat, absl::Duration asked,
                      absl::Duration now) {
  return heartbeat && now - heartbeat->heard < kProbeSlack &&
         now - asked > kPeerProbeTimeout - kProbeSlack;
}

PathResult ReadPathResult(const peer_call::Probe& probe) {
  const uint32_t phase = std::min(probe.phase(), static_cast<uint32_t>(smtp::Phase::kData));
  return {static_cast<smtp::Phase>(phase),
          probe.permanent(),
          probe.refused(),
          probe.bytes_max(),
          probe.eight_bit(),
          probe.smtputf8()};
}

void WritePathResult(const PathResult& result, peer_call::Probe* probe) {
  static_assert(static_cast<int>(smtp::Phase::kMail) == 6, "the numbers are sent to other builds");
  probe->set_reached(Overcomes(result, {smtp::Phase::kRoute}));
  probe->set_phase(static_cast<uint32_t>(result.phase));
  probe->set_permanent(result.permanent);
  probe->set_refused(result.refused);
  probe->set_bytes_max(result.bytes);
  probe->set_eight_bit(result.eight_bit);
  probe->set_smtputf8(result.smtputf8);
}

ProbeResult ProbeResultOf(const absl::StatusOr<PathResult>& answer, const ConnectTarget& target,
                          bool took_too_long) {
  if (answer.ok()) {
    return Overcomes(*answer, target.failure ? *target.failure : PathResult())
               ? ProbeResult::kReached
               : ProbeResult::kNotReached;
  }
  if (absl::IsDeadlineExceeded(answer.status()) && took_too_long) return ProbeResult::kNotReached;
  return ProbeResult::kNoAnswer;
}

}  // namespace

absl::Duration ConnectFaultMonitor::OnAttempt(const AttemptTask& task, const AttemptReport& report,
                                              const smtp::RecipientOutcome* refuted,
                                              const std::function<bool()>& expired) {
  if (IsOff() || report.not_sent || report.outcomes.empty()) return absl::ZeroDuration();
  ConnectTarget target{NextHopName(task), task.destination, task.route_sender()};
  const absl::Duration now = parts_.clock.SinceBoot();
  const smtp::RecipientOutcome& first = refuted != nullptr ? *refuted : report.outcomes.front();
  const bool is_tunneled = task.source && !task.source->is_local;
  const std::optional<PathResult> failure = PathFailureOf(first, task);
  if (!failure || (refuted == nullptr && !report.destination_failed &&
                   (failure->permanent || failure->phase != smtp::Phase::kRcpt))) {
    if (first.phase == smtp::Phase::kRoute) return absl::ZeroDuration();
    MutexLock lock(mutex_);
    is_tunneled ? check_.OnBypassed(target.name) : check_.OnReached(target, now);
    return absl::ZeroDuration();
  }
  // With a tunnel, only DNS and TLS are this node's work.
  if (is_tunneled && first.phase != smtp::Phase::kRoute && first.phase != smtp::Phase::kStartTls)
    return absl::ZeroDuration();
  target.failure = std::make_shared<const PathResult>(*failure);
  if (refuted == nullptr && !ReachedNoHost(report)) target.delay = kAnsweredHostDelay;
  if (failure->refused && !failure->permanent &&
      NeedsRareProbes(*task.policy, task.destination, task.route_sender())) {
    target.deferred_by = report.host.address.empty() ? report.host.remote : report.host.address;
    if (IsSpecificToDestination(first)) target.deferred_by += " for " + task.destination;
  }
  // Other mail for that next hop succeeds, and must not clear this failure.
  if (failure->phase == smtp::Phase::kMail) target.name += " with all its extensions";
  const bool is_expired = expired();
  const std::vector<std::string>& lines = first.answer.lines;
  MutexLock lock(mutex_);
  // A report without hosts is from ReportWithoutAttempt(), which only repeats an earlier failure of
  // any kind.
  if (!report.hosts.empty()) {
    check_.OnFailed(target, task.group, lines.empty() ? "" : lines.front(), now);
  }
  return is_expired ? check_.ExpiryDelay(target.name, now) : absl::ZeroDuration();
}

// All destinations behind one smarthost are one next hop for each login. The name is logged, and a
// user name may be an API key.
std::string ConnectFaultMonitor::NextHopName(const AttemptTask& task) {
  const RouteSettings& route = task.policy->RouteFor(task.destination, task.route_sender());
  return format("{}:{}{}", route.kind == NextHopKind::kMx ? task.destination : route.host,
                route.port,
                route.login ? format(" (login {:08x})", Crc32c(route.login->account())) : "");
}

void ConnectFaultMonitor::OnStall(const AttemptTask& task, std::string why) {
  OnWaiting(task, PathResult(), std::move(why));
}

void ConnectFaultMonitor::OnLoginFailed(const AttemptTask& task, std::string why) {
  // Another leader would send from the same address.
  if (task.source && (!task.source->is_local || !task.source->request.pool.empty())) return;
  OnWaiting(task, {smtp::Phase::kAuth}, std::move(why));
}

void ConnectFaultMonitor::OnWaiting(const AttemptTask& task, const PathResult& failure,
                                    std::string why) {
  if (IsOff()) return;
  const ConnectTarget target{NextHopName(task), task.destination, task.route_sender(),
                             std::make_shared<const PathResult>(failure)};
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  check_.OnFailed(target, task.group, std::move(why), now);
}

bool ConnectFaultMonitor::IsIsolatedFault(const std::string& next_hop_name) const {
  MutexLock lock(mutex_);
  return check_.IsIsolatedFault(next_hop_name);
}

void ConnectFaultMonitor::OnHandedOver(GroupId group) {
  MutexLock lock(mutex_);
  check_.OnHandedOver(group);
}

ConnectFaultState ConnectFaultMonitor::State() const {
  MutexLock lock(mutex_);
  return check_.State();
}

void ConnectFaultMonitor::Tick() {
  if (IsOff()) return;
  const absl::Duration now = parts_.clock.SinceBoot();
  const std::vector<NodeId> peers = parts_.peers.peers();
  std::vector<ProbeOrder> orders;
  {
    MutexLock lock(mutex_);
    orders = check_.Next(peers, now);
  }
  for (const ProbeOrder& order : orders) Start(order);
}

void ConnectFaultMonitor::Probe(NodeId node, RouteProbeTask task, absl::Duration timeout,
                                std::function<void(absl::StatusOr<PathResult>)> done) {
  if (node == self_) return parts_.probe(std::move(task), std::move(done));
  peer_call::Request request;
  request.mutable_probe()->set_destination(task.destination);
  request.mutable_probe()->set_sender(task.sender.value_or(""));
  request.mutable_probe()->set_dns_only(!task.connect);
  request.mutable_probe()->set_envelope(task.envelope);
  request.mutable_probe()->set_login(task.login);
  parts_.peers.Call(node, std::move(request), timeout,
                    [done = std::move(done)](const absl::StatusOr<peer_call::Answer>& answer) {
                      if (!answer.ok()) return done(answer.status());
                      done(ReadPathResult(answer->probe()));
                    });
}

void ConnectFaultMonitor::Start(const ProbeOrder& order) {
  const auto finish = [this, order,
                       asked = parts_.clock.SinceBoot()](const absl::StatusOr<PathResult>& answer) {
    const absl::Duration now = parts_.clock.SinceBoot();
    const bool took_too_long = ProbeTookTooLong(parts_.peers.beats().Of(order.node), asked, now);
    MutexLock lock(mutex_);
    check_.OnProbe(order, ProbeResultOf(answer, order.target, took_too_long), now);
  };
  const ConnectTarget& target = order.target;
  RouteProbeTask task{target.destination, target.sender, parts_.policy.Current()};
  task.envelope = target.failure && target.failure->phase == smtp::Phase::kRcpt;
  task.login = target.failure && target.failure->phase == smtp::Phase::kAuth;
  Probe(order.node, std::move(task), kPeerProbeTimeout, finish);
}

void ConnectFaultMonitor::Answer(const peer_call::Probe& asked, PeerAnswer reply) {
  if (IsOff()) return reply(absl::UnimplementedError("this node does not probe"));
  // The default policy would route the mail elsewhere.
  if (!parts_.policy.known()) return reply(absl::UnavailableError("the policy is not known yet"));
  if (probes_for_peers_.fetch_add(1) >= kProbesForPeersMax * (asked.dns_only() ? 4 : 1)) {
    probes_for_peers_.fetch_sub(1);
    return reply(absl::ResourceExhaustedError("too many probes are running"));
  }
  parts_.probe({asked.destination(), asked.sender(), parts_.policy.Current(), !asked.dns_only(),
                asked.envelope(), /*of_fallback=*/false, asked.login()},
               [this, reply = std::move(reply)](const PathResult& result) {
                 probes_for_peers_.fetch_sub(1);
                 peer_call::Answer answer;
                 WritePathResult(result, answer.mutable_probe());
                 reply(std::move(answer));
               });
}

}  // namespace holdfast::node
