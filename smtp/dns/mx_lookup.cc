#include "smtp/dns/mx_lookup.h"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "smtp/dns/dane.h"

namespace holdfast::smtp {
namespace {

using DemandPtr = std::shared_ptr<const HostDemand>;

// An alias is never the apex of a zone, so its parent name is in the same zone.
asio::awaitable<bool> IsAliasKnownUnsigned(Resolver* resolver, std::string alias) {
  const NameAnswer parent = co_await resolver->LookupNs(alias.substr(alias.find('.') + 1));
  const bool answered = !IsUnknown(parent.status);
  co_return answered && !parent.secure && parent.canonical_name.empty();
}

// `domain` is empty unless the MX answer was signed.
asio::awaitable<DemandPtr> LookUpDane(Resolver* resolver, NextHop hop, std::string domain) {
  if (!hop.secure && hop.canonical.empty()) co_return nullptr;
  // RFC 7672 2.2.2: if an alias leads into an unsigned zone, the records at the alias still apply.
  if (!hop.secure) hop.canonical.clear();
  for (const std::string& base : TlsaBases(hop.host, hop.canonical)) {
    const TlsaAnswer answer = co_await resolver->LookupTlsa(TlsaName(base, hop.endpoint.port));
    if (!hop.secure && answer.status == DnsStatus::kFailed) {
      // Servers of unsigned zones often fail on TLSA queries. Behind an unsigned MX answer, waiting
      // protects nothing: an attacker who can suppress this answer can forge that one.
      if (domain.empty()) break;
      const bool is_unsigned = co_await IsAliasKnownUnsigned(resolver, hop.host);
      if (is_unsigned) break;
    }
    DemandPtr demand = DemandOf({hop.host, base, domain}, answer);
    if (demand != nullptr) co_return demand;
  }
  co_return nullptr;
}

asio::awaitable<void> AskWhatHostsWant(Resolver* resolver, std::string domain, RoutePlan* plan) {
  if (!plan->mx_secure) domain.clear();
  std::map<std::string, DemandPtr> known;
  for (NextHop& hop : plan->hops) {
    if (!known.contains(hop.host)) {
      DemandPtr demand = co_await LookUpDane(resolver, hop, domain);
      known.emplace(hop.host, std::move(demand));
    }
    hop.demand = known.at(hop.host);
  }
}

struct HostAnswers {
  AddressAnswer ipv4;
  AddressAnswer ipv6;

  bool found() const { return !ipv4.records.empty() || !ipv6.records.empty(); }
  bool failed() const {
    return ipv4.status == DnsStatus::kFailed || ipv6.status == DnsStatus::kFailed;
  }
};

asio::awaitable<HostAnswers> LookUpHost(Resolver* dns, std::string host,
                                        const MxPlanOptions* options) {
  HostAnswers answers;
  answers.ipv4.status = answers.ipv6.status = DnsStatus::kNoData;
  if (options->use_ipv4) answers.ipv4 = co_await dns->LookupA(host);
  if (options->use_ipv6) answers.ipv6 = co_await dns->LookupAaaa(host);
  co_return answers;
}

// Replaces `answers`, which have no address, with those for `host` in a search domain. A failed
// lookup ends the search, because a later name may be another host.
asio::awaitable<void> SearchForHost(Resolver* dns, std::string host, const MxPlanOptions* options,
                                    HostAnswers* answers) {
  // Some servers, such as systemd-resolved, fail on every name without a dot.
  if (answers->failed() && host.find('.') != std::string::npos) co_return;
  const std::vector<std::string> names = dns->SearchNames(host);
  for (const std::string& name : names) {
    HostAnswers next = co_await LookUpHost(dns, name, options);
    if (!next.found() && !next.failed()) continue;
    *answers = std::move(next);
    break;
  }
}

bool IsConfiguredName(const Route& route) {
  return route.is_explicit && route.kind != Route::Kind::kAddress;
}

}  // namespace

void NoteNotReached(Resolver& resolver, const Route& route) {
  if (IsConfiguredName(route)) resolver.ForgetConfiguredHosts();
}

asio::awaitable<RoutePlan> PlanRoute(Resolver& resolver, Route route, MxPlanOptions options,
                                     uint64_t seed) {
  const bool uses_dane = !route.is_explicit && !route.is_trusting;
  const bool is_configured = IsConfiguredName(route);
  Resolver& dns = is_configured ? resolver.ForConfiguredHosts()
                  : uses_dane   ? resolver
                                : resolver.Unvalidated();
  if (is_configured) {
    options.addresses_in_hosts_file = resolver.AddressesInHostsFile(route.host);
  }
  MxPlan plan(std::move(route), options, seed);
  if (plan.wants_mx()) {
    MxAnswer answer = co_await dns.LookupMx(plan.route().host);
    plan.OnMx(answer);
  }
  while (true) {
    const std::optional<std::string> host = plan.NextHost();
    if (!host) break;
    HostAnswers answers = co_await LookUpHost(&dns, *host, &options);
    if (!answers.found() && plan.NamedByRoute()) {
      co_await SearchForHost(&dns, *host, &options, &answers);
    }
    plan.OnAddresses(answers.ipv4, answers.ipv6);
  }
  RoutePlan found = plan.Finish();
  if (found.hops.empty()) NoteNotReached(resolver, plan.route());
  if (uses_dane) co_await AskWhatHostsWant(&dns, plan.route().host, &found);
  co_return found;
}

}  // namespace holdfast::smtp
