#include "node/outbound/delivery/avoided_hosts.h"

#include <algorithm>
#include <utility>

#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/suppression/recent_outcomes.h"
#include "node/replication/control/pauses.h"

namespace holdfast::node {
namespace {

struct HostStanding {
  enum class Kind { kTrusted, kSuspected, kAvoided };
  Kind kind = Kind::kTrusted;
  RecentOutcomes::Flow flow = {};  // In which it is avoided.
};

HostStanding StandingOfHost(const AttemptTask& task, const Clock& clock, const std::string& host) {
  const Pauses* const pauses = task.policy->pauses().get();
  HostStanding standing;
  for (const std::string& domain : {std::string(), task.destination}) {
    const RecentOutcomes::Flow flow = RecentOutcomes::FlowOf({.domain = domain, .host = host});
    const PausedMail mail{
        .kind = PausedKind::kNextHop, .place = host, .avoided_for = domain.empty() ? "*" : domain};
    const Pause* const pause = pauses == nullptr ? nullptr : pauses->Find(mail);
    if (pause != nullptr && pause->Holds(clock.Now())) return {HostStanding::Kind::kAvoided, flow};
    if (task.policy->settings().pause_when_refused &&
        task.recent->AwaitsVerdict(flow, clock.SinceBoot())) {
      standing.kind = HostStanding::Kind::kSuspected;
    }
  }
  return standing;
}

}  // namespace

std::string HostAddress(const smtp::Endpoint& endpoint) {
  return HostPortName(endpoint.address.ToString(), endpoint.port);
}

void PutAvoidedHostsLast(const AttemptTask& task, const Clock& clock,
                         std::vector<smtp::NextHop>* hops) {
  if (task.recent == nullptr) return;
  const bool has_others = std::any_of(hops->begin(), hops->end(), [hops](const auto& hop) {
    return hop.endpoint != hops->front().endpoint;
  });
  const auto take_trial = [&](const RecentOutcomes::Flow& flow) {
    const absl::Duration backoff = LimitsOf(*task.policy, task.destination).backoff.first;
    return task.recent->TakeTrial(flow, std::min(PauseTest().interval, backoff), clock.SinceBoot());
  };
  std::vector<smtp::NextHop> last;
  for (smtp::NextHop& hop : std::exchange(*hops, {})) {
    const std::string host = HostAddress(hop.endpoint);
    task.recent->SetHasOtherHosts(host, has_others);
    const HostStanding standing = StandingOfHost(task, clock, host);
    const bool is_trial =
        standing.kind == HostStanding::Kind::kAvoided && hops->empty() && take_trial(standing.flow);
    (is_trial || standing.kind == HostStanding::Kind::kTrusted ? *hops : last)
        .push_back(std::move(hop));
  }
  hops->insert(hops->end(), last.begin(), last.end());
}

void DistrustAvoidedHost(const AttemptTask& task, const Clock& clock,
                         smtp::TransactionResult* result, AttemptReport* report) {
  if (task.recent == nullptr) return;
  for (smtp::RecipientOutcome& one : result->recipients) {
    if (one.outcome != smtp::OutcomeClass::kPermanent ||
        (one.answer.meaning.cause != smtp::ReplyCause::kNoSuchRecipient && !IsUnrecognized(one))) {
      continue;
    }
    const HostStanding standing = StandingOfHost(task, clock, HostAddress(result->remote.endpoint));
    if (standing.kind == HostStanding::Kind::kTrusted) break;
    one.elsewhere = true;
    if (standing.kind == HostStanding::Kind::kSuspected)
      report->wait = std::max(report->wait, RecentOutcomes::kVerdictWait);
    report->distrusts_host = true;
    one.outcome = smtp::OutcomeClass::kTemporary;
    one.answer.MakeTemporary();
  }
}

}  // namespace holdfast::node
