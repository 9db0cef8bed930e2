#include "node/outbound/delivery/connect_probe.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/outbound/delivery/route_options.h"
#include "smtp/dns/mx_lookup.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kConnectProbeTimeout = absl::Seconds(10);
constexpr size_t kConnectProbeHostsMax = 3;

bool IsSilence(smtp::OutcomeClass outcome, smtp::Phase phase, const smtp::Answer& answer) {
  return outcome == smtp::OutcomeClass::kTemporary && phase <= smtp::Phase::kGreeting &&
         !answer.from_remote;
}

}  // namespace

bool ReachedNoHost(const AttemptReport& report) {
  return report.destination_failed && !report.outcomes.empty() &&
         std::ranges::all_of(report.outcomes, [](const smtp::RecipientOutcome& one) {
           return IsSilence(one.outcome, one.phase, one.answer);
         });
}

boost::asio::awaitable<bool> RunConnectProbe(ProbeTarget target, RouteProbeTask task) {
  const std::optional<smtp::Route> route = RouteOf(task.Route(), task.destination);
  if (!route) co_return true;
  smtp::RoutePlan plan =
      co_await smtp::PlanRoute(target.resolver, *route, std::move(target.plan), target.seed);
  if (plan.hops.empty()) co_return plan.failure->permanent;
  smtp::ClientTimeouts& timeouts = target.options.timeouts;
  for (absl::Duration* one : {&timeouts.connect, &timeouts.greeting, &timeouts.command,
                              &timeouts.tls_handshake, &timeouts.quit}) {
    *one = std::min(*one, kConnectProbeTimeout);
  }
  if (plan.hops.size() > kConnectProbeHostsMax) plan.hops.resize(kConnectProbeHostsMax);
  for (const smtp::NextHop& hop : plan.hops) {
    std::vector<smtp::NextHop> hops(1, hop);
    smtp::Connection::Opened opened =
        co_await smtp::Connection::Open(target.executor, std::move(hops), target.options);
    if (opened.connection != nullptr) {
      co_await opened.connection->Quit();
      co_return true;
    }
    smtp::NoteNotReached(target.resolver, *route);
    const smtp::SessionFailure& failure = opened.failures.back().failure;
    if (!IsSilence(failure.outcome, failure.phase, failure.answer)) co_return true;
  }
  co_return false;
}

}  // namespace holdfast::node
