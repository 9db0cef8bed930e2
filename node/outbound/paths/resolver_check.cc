#include "node/outbound/paths/resolver_check.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/replication/env/node_health.h"

namespace holdfast::node {

void ResolverCheck::OnDelivered(const std::string& destination) {
  auto known = std::ranges::find(recent_, destination, &Domain::name);
  if (known == recent_.end()) {
    // Other routes reach domains that DNS need not know.
    if (destination.starts_with('[') ||
        env_.policy.Current()->RouteFor(destination).kind != NextHopKind::kMx)
      return;
    if (recent_.size() <= kLookupsMax) recent_.emplace_back();
    known = recent_.end() - 1;
    known->name = destination;
  }
  known->delivered = env_.clock.SinceBoot();
  std::rotate(recent_.begin(), known, known + 1);
}

std::vector<std::string> ResolverCheck::DomainsOtherThan(const std::string& destination) const {
  std::vector<std::string> names;
  for (const Domain& one : recent_) {
    const bool is_recent = denies_all_ || env_.clock.SinceBoot() < one.delivered + kDomainLifetime;
    if (is_recent && one.name != destination && names.size() < kLookupsMax)
      names.push_back(one.name);
  }
  return names;
}

void ResolverCheck::Await(const std::string& destination, std::function<void()> go) {
  std::vector<std::string> others = DomainsOtherThan(destination);
  if (HasResult() || others.empty() || !probes_.CanProbe()) return go();
  waiters_.push_back(std::move(go));
  if (!asked_.empty()) return;
  asked_ = std::move(others);
  denied_ = 0;
  LookUpNext();
}

void ResolverCheck::LookUpNext() {
  RouteProbeTask task{asked_[denied_], std::nullopt, env_.policy.Current(), /*connect=*/false};
  task.uncached = true;
  task.clears_cache = denies_all_;
  probes_.Probe(env_.self, std::move(task), absl::InfiniteDuration(),
                [this](const absl::StatusOr<PathResult>& answer) {
                  const bool has_host = answer.ok() && answer->phase > smtp::Phase::kRoute;
                  const bool is_denied = !has_host && answer.ok() && answer->permanent;
                  // A lookup that fails neither begins a fault nor ends one.
                  env_.apply.Post([this, has_host, is_denied] {
                    OnAnswer(is_denied || (denies_all_ && !has_host));
                  });
                });
}

void ResolverCheck::OnAnswer(bool is_denied) {
  if (is_denied && ++denied_ < asked_.size()) return LookUpNext();
  checked_ = env_.clock.SinceBoot();
  has_recovered_ = std::exchange(denies_all_, is_denied) && !is_denied;
  Problem problem{Problem::kResolverDenies, "", "", {"doctor"}};
  if (is_denied) {
    problem.text = format("DNS denies even the domains that recently accepted mail: {}",
                          fmt::join(asked_, ", "));
  }
  env_.health.Report(std::move(problem));
  asked_.clear();
  for (const auto& go : std::exchange(waiters_, {})) go();
}

bool ResolverCheck::Doubts(const std::string& destination) const {
  if (denies_all_) return true;
  if (HasResult()) return has_recovered_;
  return probes_.CanProbe() && !DomainsOtherThan(destination).empty();
}

void ResolverCheck::Tick() {
  if (denies_all_ && asked_.empty()) Await("", [] {});
}

}  // namespace holdfast::node
