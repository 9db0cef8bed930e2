#include "node/outbound/delivery/route_probe.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <functional>
#include <utility>

#include "base/text.h"
#include "node/common/await_callback.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/delivery/sts_enforcement.h"
#include "node/security/outbound_auth/token_request.h"
#include "smtp/dns/mx_lookup.h"
#include "smtp/stream/host_demand.h"

namespace holdfast::node {
namespace {

// Shorter than for attempts, because an operator is waiting.
constexpr absl::Duration kPatience = absl::Seconds(10);
constexpr size_t kHostsMax = 3;

std::string HopText(const smtp::NextHop& hop) {
  return hop.host.starts_with('[') || hop.host.empty()
             ? hop.endpoint.ToString()
             : format("{} [{}]:{}", hop.host, hop.endpoint.address.ToString(), hop.endpoint.port);
}

// The source address that the system would use. No packet is sent.
std::string OwnAddressTo(const smtp::Endpoint& to, const smtp::ConnectionOptions& options) {
  const std::optional<smtp::IpAddress>& fixed =
      to.address.is_v4() ? options.source_ipv4 : options.source_ipv6;
  if (fixed) return fixed->ToString();
  boost::asio::io_context context;
  boost::asio::ip::udp::socket socket(context);
  boost::system::error_code error;
  const auto address = boost::asio::ip::make_address(to.address.ToString(), error);
  if (!error) socket.connect({address, to.port}, error);
  const auto own = error ? boost::asio::ip::udp::endpoint() : socket.local_endpoint(error);
  return error ? "no local address" : own.address().to_string();
}

// DANE or MTA-STS forbids delivery to this host, whatever certificate it has.
bool IsExcluded(const smtp::NextHop& hop) {
  return hop.demand != nullptr && hop.demand->kind == smtp::HostDemand::Kind::kNothingWillDo;
}

// Reports the DNS result and the source address. If every host is excluded, `from` stays empty and
// a failed step says why.
void TellHosts(const smtp::RoutePlan& plan, const RouteSettings& route,
               const smtp::ConnectionOptions& options, RouteProbeReport* report) {
  report->tls = DescribeTls(route, plan.hops);
  for (const smtp::NextHop& hop : plan.hops) {
    const std::string port = hop.endpoint.port == 25 ? "" : format(":{}", hop.endpoint.port);
    const std::string name = hop.host.starts_with('[') ? "" : hop.host + " ";
    report->hosts.push_back(format("{}{}{}{}",
                                   hop.preference == 0 ? "" : format("{} ", hop.preference), name,
                                   hop.endpoint.address.ToString(), port));
  }
  const auto first = std::find_if_not(plan.hops.begin(), plan.hops.end(), IsExcluded);
  if (first == plan.hops.end()) {
    report->steps.push_back({false, smtp::InWords(*plan.hops.front().demand)});
    return;
  }
  report->from = format("{} as {}", OwnAddressTo(first->endpoint, options), options.core.ehlo_name);
}

std::string Advice(const RouteSettings& route, const smtp::SessionFailure& failure) {
  if (failure.phase == smtp::Phase::kAuth && failure.answer.from_remote && route.login->oauth) {
    return "; the token is valid, so ask the provider whether this application may send as that "
           "user";
  }
  if (failure.phase == smtp::Phase::kAuth && failure.answer.from_remote) {
    const smtp::ReplyMeaning& meaning = failure.answer.meaning;
    if (meaning.cause == smtp::ReplyCause::kAccount && meaning.explanation != nullptr) {
      return format("; {}", meaning.explanation->advice);
    }
    return format("; update the password with `holdfast secret set {}`",
                  route.login->password_secret);
  }
  if (failure.phase == smtp::Phase::kConnect && route.port == 25) {
    return "; many networks block outbound port 25; providers usually also offer 587 or 2525";
  }
  return "";
}

// Reports the steps that succeeded before `until`.
void TellPassed(const smtp::RemoteFacts& remote, smtp::Phase until, const RouteSettings& route,
                std::vector<RouteProbeStep>* steps) {
  if (until <= smtp::Phase::kConnect) return;
  // The handshake completed, but the certificate was not acceptable.
  if (remote.tls.active && until == smtp::Phase::kStartTls) return;
  if (remote.tls.active) {
    steps->push_back(
        {true,
         format("TLS: {} {}, certificate {}", remote.tls.version, remote.tls.cipher,
                remote.tls.verified ? "checked" : "not checked, as configured for the route")});
  } else if (until > smtp::Phase::kStartTls) {
    steps->push_back({true, "in clear text: no TLS"});
  }
  if (route.login && until > smtp::Phase::kAuth) {
    steps->push_back({true, format("logged in with the secret {}", route.login->secret_name())});
  }
}

RouteProbeStep ConnectedTo(const smtp::NextHop& hop) {
  return {true, format("connected to {}", HopText(hop)), /*is_connection=*/true};
}

void TellFailure(const smtp::HopFailure& last, const smtp::NextHop& hop, const RouteSettings& route,
                 std::vector<RouteProbeStep>* steps) {
  const smtp::Phase phase = last.failure.phase;
  if (phase > smtp::Phase::kConnect) {
    steps->push_back(ConnectedTo(hop));
  }
  TellPassed(last.remote, phase, route, steps);
  steps->push_back({false,
                    format("{} at {}: {}{}", smtp::ToString(phase), HopText(hop),
                           last.failure.answer.ToString(), Advice(route, last.failure)),
                    phase == smtp::Phase::kConnect});
}

boost::asio::awaitable<LoginPass> GetPass(ProviderAuthGate* logins, const RouteSettings* route) {
  auto start = [logins, route](auto done) {
    logins->PassOf(*route, std::function<void(LoginPass)>(std::move(done)));
  };
  LoginPass pass = co_await AwaitCallback<LoginPass>(start);
  co_return pass;
}

}  // namespace

std::string InWords(const RouteSettings& route) {
  std::string text = route.sender.empty()   ? "mail"
                     : route.sender == "<>" ? "notices"
                                            : format("mail of {}", route.sender);
  text += format(" to {} goes ", route.pattern);
  switch (route.kind) {
    case NextHopKind::kMx:
      text += "to each domain's MX hosts";
      break;
    case NextHopKind::kMxOf:
      text += format("to the MX hosts of {}", route.host);
      break;
    case NextHopKind::kHost:
      text += format("to {}", route.host);
      break;
  }
  text += format(", port {}", route.port);
  if (route.lmtp) text += ", by LMTP";
  if (route.login) text += format(", with the secret {}", route.login->secret_name());
  if (route.is_fallback) text += ", as the fallback";
  return text;
}

std::string DescribeTls(const RouteSettings& route) {
  switch (route.tls) {
    case TlsPolicy::kNone:
      return "never: mail is sent in clear text";
    case TlsPolicy::kMay:
      return "opportunistic: used if the host offers it, with any certificate";
    case TlsPolicy::kEncrypt:
      return "required, with any certificate";
    case TlsPolicy::kVerify:
      return "required, with a valid certificate for the host name";
  }
  return "";
}

std::string DescribeTls(const RouteSettings& route, const std::vector<smtp::NextHop>& hops) {
  std::vector<std::string> wishes;
  bool others = false;
  bool by_policy = false;
  for (const smtp::NextHop& hop : hops) {
    by_policy |= hop.demand != nullptr && hop.demand->by == "MTA-STS";
    if (hop.demand == nullptr || hop.demand->by == "MTA-STS") {
      others = true;
      continue;
    }
    std::string wish = smtp::DescribeDemand(*hop.demand);
    if (hop.demand->by != "DANE") wish += " and is valid for its name (MTA-STS)";
    if (std::find(wishes.begin(), wishes.end(), wish) == wishes.end()) wishes.push_back(wish);
  }
  const std::string rest =
      by_policy ? "required, with a valid certificate, by the MTA-STS policy" : DescribeTls(route);
  if (wishes.empty()) return rest;
  const std::string text = format("DANE, {}", fmt::join(wishes, "; "));
  return others ? format("{}; else {}", text, rest) : text;
}

boost::asio::awaitable<RouteProbeReport> RunProbe(ProbeTarget target, RouteProbeTask task) {
  const RouteSettings& route = task.Route();
  RouteProbeReport report;
  report.route = InWords(route);
  const std::optional<smtp::Route> smtp_route = RouteOf(route, task.destination);
  if (!smtp_route) {
    report.steps.push_back({false, "the destination is not a valid address literal"});
    co_return report;
  }
  LoginPass pass;
  if (route.login && task.connect) {
    pass = co_await GetPass(&target.logins, &route);
    if (!pass.status.ok()) {
      report.steps.push_back({false, std::string(Message(pass.status))});
      co_return report;
    }
    if (route.login->oauth) {
      report.steps.push_back({true, format("a token from {}", TokenServerOf(*route.login->oauth))});
    }
    target.options.core.credentials = CredentialsOf(*route.login, pass.secret);
  }
  smtp::ClientTimeouts& timeouts = target.options.timeouts;
  for (absl::Duration* one :
       {&timeouts.connect, &timeouts.greeting, &timeouts.command, &timeouts.tls_handshake}) {
    *one = std::min(*one, kPatience);
  }
  StsEnforcement their_policy(target.sts, task.policy->settings(), route, task.destination,
                              target.clock);
  their_policy.Begin(target.executor, target.resolver);
  smtp::RoutePlan plan =
      co_await smtp::PlanRoute(target.resolver, *smtp_route, std::move(target.plan), target.seed);
  co_await their_policy.Await();
  their_policy.Demand(&plan);
  report.their_policy = their_policy.InWords();
  if (plan.hops.empty()) {
    report.steps.push_back({false, format("DNS: {}", plan.failure->text)});
    co_return report;
  }
  TellHosts(plan, route, target.options, &report);
  if (!task.connect || report.from.empty()) co_return report;
  if (plan.hops.size() > kHostsMax) plan.hops.resize(kHostsMax);
  for (const smtp::NextHop& hop : plan.hops) {
    std::vector<smtp::NextHop> hops(1, hop);
    smtp::Connection::Opened opened =
        co_await smtp::Connection::Open(target.executor, std::move(hops), target.options);
    const bool failed = opened.connection == nullptr;
    if (route.login) {
      const LoginAnswer answer = LoginAnswerOf(failed ? &opened.failures.back().failure : nullptr);
      target.logins.Leave(route, pass, answer.end, answer.text);
    }
    if (!failed) {
      report.steps.push_back(ConnectedTo(hop));
      TellPassed(opened.connection->remote(), smtp::Phase::kMail, route, &report.steps);
      co_await opened.connection->Quit();
      report.ok = true;
      co_return report;
    }
    TellFailure(opened.failures.back(), hop, route, &report.steps);
  }
  co_return report;
}

}  // namespace holdfast::node
