#include "node/outbound/delivery/connect_probe.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "node/common/await_callback.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/delivery/sts_enforcement.h"
#include "smtp/dns/mx_lookup.h"
#include "smtp/dns/unbound_resolver.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kConnectProbeTimeout = absl::Seconds(10);
constexpr size_t kConnectProbeHostsMax = 3;

PathResult OffersOf(const smtp::Capabilities& host) {
  return {.phase = smtp::Phase::kMail,
          .bytes = host.size_bytes_max.value_or(UINT64_MAX),
          .eight_bit = host.eight_bit_mime,
          .smtputf8 = host.smtputf8};
}

// Returns whether an attempt would go on to the next host.
boost::asio::awaitable<bool> TryEnvelope(smtp::Connection& connection, const RouteProbeTask& task,
                                         PathResult* ended) {
  smtp::Transaction transaction;
  transaction.reverse_path = task.sender.value_or("");
  transaction.recipients.emplace_back().mailbox =
      "postmaster@" + std::string(DomainOfDestination(task.destination));
  smtp::TransactionResult result = co_await connection.Verify(std::move(transaction));
  ApplyReplyRules({task.policy->settings().reply_rules}, &result);
  const smtp::RecipientOutcome& one = result.recipients.front();
  const bool passed =
      one.answer.from_remote && one.phase >= smtp::Phase::kRcpt && !RefusesAnyMail(one);
  *ended = {smtp::Phase::kRcpt, one.outcome == smtp::OutcomeClass::kPermanent,
            one.answer.from_remote};
  if (passed) *ended = {smtp::Phase::kData};
  co_return !passed && one.elsewhere;
}

// A login that this node has seen refused is tried only when its pause allows, and the result
// counts. Any other result is not recorded, because no later attempt here might correct it.
boost::asio::awaitable<smtp::Connection::Opened> OpenForProbe(const ProbeTarget& target,
                                                              const RouteProbeTask& task,
                                                              const smtp::NextHop& hop) {
  const RouteSettings* const route = &task.Route();
  ProviderAuthGate* const logins = &target.logins;
  const bool is_retry = task.login && logins->IsRefused(*route);
  smtp::ConnectionOptions options = target.options;
  smtp::Connection::Opened opened;
  LoginPass pass;
  if (task.login && route->login) {
    auto ask = [logins, route, is_retry](auto handler) {
      const std::function<void(LoginPass)> done(std::move(handler));
      is_retry ? logins->Enter(*route, done) : logins->PassOf(*route, done, /*new_token=*/false);
    };
    pass = co_await AwaitCallback<LoginPass>(ask);
    if (!pass.status.ok()) {
      opened.failures.emplace_back().failure.phase = smtp::Phase::kAuth;
      co_return opened;
    }
    options.core.credentials = CredentialsOf(*route->login, pass.secret);
  }
  std::vector<smtp::NextHop> hops(1, hop);
  opened = co_await smtp::Connection::Open(target.executor, std::move(hops), std::move(options));
  if (is_retry) {
    const LoginAnswer answer =
        LoginAnswerOf(opened.connection ? nullptr : &opened.failures.back().failure);
    logins->Leave(*route, pass, answer.end, answer.text);
  }
  co_return opened;
}

}  // namespace

bool ReachedNoHost(const AttemptReport& report) {
  return report.destination_failed && !report.outcomes.empty() &&
         std::ranges::all_of(report.outcomes, [](const smtp::RecipientOutcome& one) {
           return one.outcome == smtp::OutcomeClass::kTemporary &&
                  one.phase <= smtp::Phase::kGreeting && !one.answer.from_remote;
         });
}

std::optional<PathResult> PathFailureOf(const smtp::RecipientOutcome& one,
                                        const AttemptTask& task) {
  const bool by_mx =
      RefusesAnyMail(one) &&
      !ReplyContextOf(*task.policy, task.destination, task.route_sender()).configured;
  return PathFailureOf(one, task.transaction.content_bytes, by_mx);
}

bool Overcomes(const PathResult& probe, const PathResult& failure) {
  using enum smtp::Phase;
  if (failure.phase == kRcpt) return probe.phase > kRcpt;
  if (probe.phase == kRoute)
    return failure.phase == kRoute && probe.permanent && !failure.permanent;
  if (failure.phase <= kGreeting && !failure.refused) {
    return probe.phase > kGreeting || probe.refused;
  }
  return probe.phase == kMail && probe.bytes >= failure.bytes &&
         (probe.eight_bit || !failure.eight_bit) && (probe.smtputf8 || !failure.smtputf8);
}

boost::asio::awaitable<PathResult> RunConnectProbe(ProbeTarget target, RouteProbeTask task) {
  const std::optional<smtp::Route> route = RouteOf(task.Route(), task.destination);
  if (!route) co_return PathResult{smtp::Phase::kRoute, /*permanent=*/true};
  // That cache is small, and can be emptied without slowing other mail.
  if (task.uncached) target.resolver.ForgetConfiguredHosts();
  smtp::Resolver& dns = task.uncached ? target.resolver.ForConfiguredHosts() : target.resolver;
  smtp::RoutePlan plan = co_await smtp::PlanRoute(dns, *route, std::move(target.plan), target.seed);
  if (plan.hops.empty()) co_return PathResult{smtp::Phase::kRoute, plan.failure->permanent};
  if (task.clears_cache) smtp::ForgetCachedAnswers();
  PathResult furthest;
  if (!task.connect) co_return furthest;
  StsEnforcement their_policy(target.sts, task.policy->settings(), task.Route(), task.destination,
                              target.clock);
  their_policy.Begin(target.executor, target.resolver);
  co_await their_policy.Await();
  their_policy.Demand(&plan);
  smtp::ClientTimeouts& timeouts = target.options.timeouts;
  for (absl::Duration* one : {&timeouts.connect, &timeouts.greeting, &timeouts.command,
                              &timeouts.tls_handshake, &timeouts.quit}) {
    *one = std::min(*one, kConnectProbeTimeout);
  }
  if (plan.hops.size() > kConnectProbeHostsMax) plan.hops.resize(kConnectProbeHostsMax);
  const bool spares_receiver =
      NeedsRareProbes(*task.policy, task.destination, task.sender.value_or(""));
  for (const smtp::NextHop& hop : plan.hops) {
    // Its other hosts would only count further refusals.
    if (spares_receiver && furthest.refused && !furthest.permanent) break;
    smtp::Connection::Opened opened = co_await OpenForProbe(target, task, hop);
    if (opened.connection != nullptr) {
      furthest = OffersOf(opened.connection->capabilities());
      bool goes_on = false;
      if (task.envelope) goes_on = co_await TryEnvelope(*opened.connection, task, &furthest);
      co_await opened.connection->Quit();
      if (goes_on) continue;
      break;
    }
    smtp::NoteNotReached(target.resolver, *route);
    const smtp::SessionFailure& failure = opened.failures.back().failure;
    if (std::tie(failure.phase, failure.answer.from_remote) >
        std::tie(furthest.phase, furthest.refused)) {
      furthest = {failure.phase, failure.outcome == smtp::OutcomeClass::kPermanent,
                  failure.answer.from_remote};
    }
    if (failure.phase == smtp::Phase::kAuth) break;
  }
  co_return furthest;
}

}  // namespace holdfast::node
