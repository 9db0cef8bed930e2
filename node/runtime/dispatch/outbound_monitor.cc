#include "node/runtime/dispatch/outbound_monitor.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/outbound/delivery/connect_probe.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPeerProbeTimeout = absl::Seconds(50);
constexpr absl::Duration kProbeSlack = absl::Seconds(3);

// The peer is still running, and has had all the time that a call allows. Hosts with broken DNS can
// take longer than that. A call that ends otherwise says nothing about the next hop.
bool ProbeTookTooLong(const std::optional<HeardBeat>& heartbeat, absl::Duration asked,
                      absl::Duration now) {
  return heartbeat && now - heartbeat->heard < kProbeSlack &&
         now - asked > kPeerProbeTimeout - kProbeSlack;
}

ProbeResult ProbeResultOf(const absl::StatusOr<peer_call::Answer>& answer, bool took_too_long) {
  if (answer.ok()) {
    return answer->probe().reached() ? ProbeResult::kReached : ProbeResult::kNotReached;
  }
  if (absl::IsDeadlineExceeded(answer.status()) && took_too_long) return ProbeResult::kNotReached;
  return absl::IsUnimplemented(answer.status()) ? ProbeResult::kUnsupported
                                                : ProbeResult::kNoAnswer;
}

}  // namespace

absl::Duration OutboundMonitor::OnAttempt(const AttemptTask& task, const AttemptReport& report,
                                          const std::function<bool()>& expired) {
  if (IsOff() || report.not_sent || report.outcomes.empty()) return absl::ZeroDuration();
  const OutboundTarget target{NextHopName(task), task.destination, task.transaction.reverse_path};
  const absl::Duration now = parts_.clock.SinceBoot();
  if (!ReachedNoHost(report)) {
    MutexLock lock(mutex_);
    if (report.outcomes.front().phase > smtp::Phase::kRoute) check_.OnReached(target, now);
    return absl::ZeroDuration();
  }
  const bool is_expired = expired();
  const std::vector<std::string>& lines = report.outcomes.front().answer.lines;
  MutexLock lock(mutex_);
  // A report without hosts is from ReportWithoutAttempt(), which only repeats an earlier failure of
  // any kind.
  if (!report.hosts.empty()) {
    check_.OnFailed(target, task.group, lines.empty() ? "" : lines.front(), now);
  }
  return is_expired ? check_.ExpiryDelay(target.name, now) : absl::ZeroDuration();
}

// All destinations behind one smarthost are one next hop.
std::string OutboundMonitor::NextHopName(const AttemptTask& task) {
  const RouteSettings& route =
      task.policy->RouteFor(task.destination, task.transaction.reverse_path);
  return format("{}:{}", route.kind == NextHopKind::kMx ? task.destination : route.host,
                route.port);
}

void OutboundMonitor::OnStall(const AttemptTask& task, std::string why) {
  if (IsOff()) return;
  const OutboundTarget target{NextHopName(task), task.destination, task.transaction.reverse_path};
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  check_.OnFailed(target, task.group, std::move(why), now);
}

bool OutboundMonitor::IsIsolatedFault(const std::string& next_hop_name) const {
  MutexLock lock(mutex_);
  return check_.IsIsolatedFault(next_hop_name);
}

void OutboundMonitor::OnHandedOver(GroupId group) {
  MutexLock lock(mutex_);
  check_.OnHandedOver(group);
}

OutboundState OutboundMonitor::State() const {
  MutexLock lock(mutex_);
  return check_.State();
}

void OutboundMonitor::Tick() {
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

void OutboundMonitor::Start(const ProbeOrder& order) {
  if (order.node == self_) {
    parts_.probe({order.target.destination, order.target.sender, parts_.policy.Current()},
                 [this, order](bool reached) {
                   Finish(order, reached ? ProbeResult::kReached : ProbeResult::kNotReached);
                 });
    return;
  }
  peer_call::Request request;
  request.mutable_probe()->set_destination(order.target.destination);
  request.mutable_probe()->set_sender(order.target.sender);
  const absl::Duration asked = parts_.clock.SinceBoot();
  parts_.peers.Call(order.node, std::move(request), kPeerProbeTimeout,
                    [this, order, asked](const absl::StatusOr<peer_call::Answer>& answer) {
                      const bool took_too_long = ProbeTookTooLong(
                          parts_.peers.beats().Of(order.node), asked, parts_.clock.SinceBoot());
                      Finish(order, ProbeResultOf(answer, took_too_long));
                    });
}

void OutboundMonitor::Finish(const ProbeOrder& order, ProbeResult result) {
  const absl::Duration now = parts_.clock.SinceBoot();
  MutexLock lock(mutex_);
  check_.OnProbe(order, result, now);
}

void OutboundMonitor::Answer(const peer_call::Probe& asked, PeerAnswer reply) {
  if (IsOff()) return reply(absl::UnimplementedError("this node does not probe"));
  // The default policy would route the mail elsewhere.
  if (!parts_.policy.known()) return reply(absl::UnavailableError("the policy is not known yet"));
  if (probes_for_peers_.fetch_add(1) >= kProbesForPeersMax) {
    probes_for_peers_.fetch_sub(1);
    return reply(absl::ResourceExhaustedError("too many probes are running"));
  }
  parts_.probe({asked.destination(), asked.sender(), parts_.policy.Current()},
               [this, reply = std::move(reply)](bool reached) {
                 probes_for_peers_.fetch_sub(1);
                 peer_call::Answer answer;
                 answer.mutable_probe()->set_reached(reached);
                 reply(std::move(answer));
               });
}

}  // namespace holdfast::node
