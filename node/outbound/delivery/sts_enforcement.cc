#include "node/outbound/delivery/sts_enforcement.h"

#include <optional>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "smtp/dns/host_security.h"

namespace holdfast::node {
namespace {

// When the destination's TLS exception expires; nullopt if none is active.
std::optional<absl::Time> ExceptionOf(const PolicySettings& settings,
                                      const std::string& destination, absl::Time now) {
  const auto found = settings.tls_exceptions.find(destination);
  if (found == settings.tls_exceptions.end() || found->second <= now) return std::nullopt;
  return found->second;
}

}  // namespace

StsEnforcement::StsEnforcement(StsPolicyFetcher* fetcher, const PolicySettings& settings,
                               const RouteSettings& route, std::string_view destination,
                               const Clock& clock)
    : destination_(DomainOfDestination(destination)), clock_(clock) {
  // MTA-STS does not apply to address literals or configured next hops. A route's own `tls` does
  // not disable it, because unlike an exception it never expires.
  if (route.kind != NextHopKind::kMx || destination_.starts_with('[')) return;
  const absl::Time now = clock.Now();
  if (const std::optional<absl::Time> end = ExceptionOf(settings, destination_, now)) {
    exception_ =
        format("ignored until {}, by tls_exceptions of the policy",
               FromAbsl(absl::FormatTime("%Y-%m-%d %H:%M UTC", *end, absl::UTCTimeZone())));
    return;
  }
  fetcher_ = fetcher;
  if (fetcher_ != nullptr) policy_ = fetcher_->cache().Find(destination_, now);
}

void StsEnforcement::Begin(const boost::asio::any_io_executor& executor, smtp::Resolver& resolver) {
  if (fetcher_ != nullptr) look_ = fetcher_->Begin(executor, resolver, destination_);
}

boost::asio::awaitable<void> StsEnforcement::Await() {
  if (look_ == nullptr) co_return;
  co_await look_->Wait();
  policy_ = fetcher_->cache().Find(destination_, clock_.Now());
}

bool StsEnforcement::is_enforced() const {
  return policy_ != nullptr && policy_->rules.mode == smtp::MtaStsPolicy::kEnforce;
}

bool StsEnforcement::Accepts(const std::string& host) const {
  return !is_enforced() || policy_->rules.Lists(host);
}

std::string StsEnforcement::Key() const {
  return !exception_.empty() ? ", but not now" : is_enforced() ? ", MTA-STS" : "";
}

void StsEnforcement::Demand(smtp::RoutePlan* plan) const {
  for (smtp::NextHop& hop : plan->hops) {
    if (!exception_.empty()) hop.demand = nullptr;
    if (policy_ == nullptr) continue;
    hop.demand = smtp::ChooseDemand({.dane = hop.demand,
                                     .mta_sts = DemandOf(destination_, *policy_, hop.host),
                                     .mx_signed = plan->mx_secure});
  }
}

bool StsEnforcement::IsReplacedByDane(const smtp::HostDemand* demand) const {
  return is_enforced() && demand != nullptr && demand->by == "DANE";
}

void StsEnforcement::OnSession(const smtp::RemoteFacts& remote) const {
  if (policy_ == nullptr) return;
  const std::string why = WouldRefuse(
      *policy_, remote.host, {remote.tls.active, remote.tls.verified, remote.tls.verify_error});
  if (why.empty() || !fetcher_->NoteMismatch(destination_, /*enforced=*/false)) return;
  Log(LogLevel::kInfo, "mta_sts_testing", {{"destination", destination_}, {"reason", why}});
}

void StsEnforcement::OnNoSession(const smtp::SessionFailure& failure) const {
  if (!is_enforced() || failure.answer.from_remote || failure.answer.lines.empty()) return;
  if (!failure.answer.lines.front().contains("MTA-STS)")) return;
  (void)fetcher_->NoteMismatch(destination_, /*enforced=*/true);  // The deferral has the reason.
}

std::string StsEnforcement::InWords() const {
  if (!exception_.empty()) return exception_;
  return policy_ == nullptr ? "" : node::InWords(*policy_, clock_.Now());
}

}  // namespace holdfast::node
