#include "smtp/dns/mx_plan.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr EnhancedCode kNoSuchDomain{5, 1, 2};     // Bad destination system address
constexpr EnhancedCode kNullMx{5, 1, 10};          // Recipient address has null MX
constexpr EnhancedCode kUnroutable{5, 4, 4};       // Unable to route
constexpr EnhancedCode kLoop{5, 4, 6};             // Routing loop detected
constexpr EnhancedCode kLeadsBack{4, 4, 6};        // The same, and it may be mended
constexpr EnhancedCode kNobodyBetter{4, 4, 4};     // Unable to route
constexpr EnhancedCode kDirectoryFailed{4, 4, 3};  // Directory server failure

constexpr uint16_t kSmtpPort = 25;

}  // namespace

const char* DeniedReason(const IpAddress& address) {
  if (address.IsUnspecified()) return "unspecified address";
  if (address.IsLoopback()) return "loopback address";
  if (address.IsLinkLocal()) return "link-local address";
  if (address.IsMulticast()) return "multicast address";
  if (address.IsBroadcast()) return "broadcast or reserved address";
  return nullptr;
}

MxPlan::MxPlan(Route route, const MxPlanOptions& options, uint64_t seed)
    : route_(std::move(route)), options_(options), luck_(seed) {
  switch (route_.kind) {
    case Route::Kind::kMx:
      wants_mx_ = true;
      break;
    case Route::Kind::kHost:
      hosts_.push_back({route_.host, 0});
      PlanByHostsFile();
      break;
    case Route::Kind::kAddress:
      PlanLiteral();
      break;
  }
}

// splitmix64: enough to share load, and the same everywhere for one seed.
uint64_t MxPlan::Draw(uint64_t bound) {
  luck_ += 0x9e3779b97f4a7c15;
  uint64_t mixed = luck_;
  mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
  return (mixed ^ (mixed >> 31)) % bound;
}

void MxPlan::Fail(bool permanent, int code, EnhancedCode enhanced, std::string text) {
  failure_ = RouteFailure{permanent, code, enhanced, std::move(text)};
  hosts_.clear();
  hops_.clear();
}

void MxPlan::PlanLiteral() {
  const std::string literal = route_.address.ToLiteral();
  if (!route_.is_explicit) {
    if (!options_.allow_address_literals) {
      Fail(true, 550, kNoSuchDomain, format("{}: mail to address literals is not sent", literal));
      return;
    }
    if (const char* denied = DeniedReason(route_.address)) {
      Fail(true, 550, kUnroutable, format("{}: {}", literal, denied));
      return;
    }
    if (options_.own_addresses.count(route_.address) > 0) {
      Fail(true, 554, kLoop, format("{} is this mail system itself", literal));
      return;
    }
  }
  if (options_.own_listeners.count({route_.address, route_.port}) > 0) {
    leads_back_ = true;
    return;
  }
  hops_.push_back({literal, Endpoint{route_.address, route_.port}});
}

bool MxPlan::PlanByHostsFile() {
  AddressAnswer by_family[2];  // IPv4, IPv6.
  for (const IpAddress& address : options_.addresses_in_hosts_file) {
    if (!(address.is_v4() ? options_.use_ipv4 : options_.use_ipv6)) continue;
    by_family[address.is_v4() ? 0 : 1].records.push_back(address);
  }
  if (!route_.is_explicit || (by_family[0].records.empty() && by_family[1].records.empty())) {
    return false;
  }
  for (AddressAnswer& answer : by_family) {
    answer.status = answer.records.empty() ? DnsStatus::kNoData : DnsStatus::kOk;
  }
  OnAddresses(by_family[0], by_family[1]);
  return true;
}

bool MxPlan::NamedByRoute() const {
  return route_.is_explicit && (implicit_mx_ || route_.kind != Route::Kind::kMx);
}

bool MxPlan::MayBeOurs() const {
  // Who wrote a port of its own into the route may mean another program of this machine.
  const auto same_port = [this](const Endpoint& own) { return own.port == route_.port; };
  return !NamedByRoute() &&
         (!route_.is_explicit || route_.port == kSmtpPort ||
          std::any_of(options_.own_listeners.begin(), options_.own_listeners.end(), same_port));
}

void MxPlan::OnMx(const MxAnswer& answer) {
  HOLDFAST_CHECK(wants_mx_ && hosts_.empty() && !failure_);
  wants_mx_ = false;
  mx_secure_ = answer.secure;
  switch (answer.status) {
    case DnsStatus::kNxDomain:
      no_such_domain_ = true;
      // Name servers of container networks know addresses only, and deny the name otherwise.
      if (!route_.is_explicit) return;
      break;
    case DnsStatus::kFailed:
    case DnsStatus::kBogus:
      // Not knowing the MX records is not the same as having none: falling back to the domain's
      // address now could hand mail to a web server. Where a person wrote both the route and the
      // host's address on this machine, there is nothing to guess.
      implicit_mx_ = true;
      hosts_.push_back({NormalName(route_.host), 0});
      if (PlanByHostsFile()) return;
      Fail(false, 451, kDirectoryFailed,
           format("MX of {}: {}{}{}", route_.host, ToString(answer.status),
                  answer.why.empty() ? "" : ": ", answer.why));
      return;
    case DnsStatus::kNoData:
      break;
    case DnsStatus::kOk:
      KeepMxHosts(answer.records);
      break;
  }
  if (failure_) return;
  if (hosts_.empty()) {
    // RFC 5321 5.1: "If an empty list of MXs is returned, the address is treated as if it was
    // associated with an implicit MX RR, with a preference of 0, pointing to that host."
    implicit_mx_ = true;
    hosts_.push_back({NormalName(route_.host), 0});
    if (PlanByHostsFile()) return;
  }
  if (!MayBeOurs()) return;
  const auto ours = std::find_if(hosts_.begin(), hosts_.end(), [this](const Host& host) {
    return options_.own_names.count(host.name) > 0;
  });
  if (ours == hosts_.end()) return;
  leads_back_ = true;
  RemoveFrom(ours->preference);  // Sorted: the first of ours is the best.
}

void MxPlan::KeepMxHosts(const std::vector<MxRecord>& records) {
  for (const MxRecord& record : records) {
    if (!record.host.empty()) hosts_.push_back({record.host, record.preference});
  }
  if (hosts_.empty()) {
    // RFC 7505 section 3: "MX 0 ." alone. Beside other records it has no meaning.
    Fail(true, 556, kNullMx, format("{} does not accept mail (null MX)", route_.host));
    return;
  }
  // RFC 5321 5.1: "sorted in order of preference ... If there are multiple destinations with the
  // same preference ... the sender-SMTP MUST randomize them to spread the load".
  for (size_t i = hosts_.size(); i > 1; --i) std::swap(hosts_[i - 1], hosts_[Draw(i)]);
  std::stable_sort(hosts_.begin(), hosts_.end(), [](const Host& left, const Host& right) {
    return left.preference < right.preference;
  });
}

// RFC 5321 5.1: a relay that finds itself in the list discards the records of its own preference
// and of all higher numbers, or two backup hosts would hand mail to each other for ever.
void MxPlan::RemoveFrom(uint16_t preference) {
  std::erase_if(hosts_, [&](const Host& host) { return host.preference >= preference; });
  std::erase_if(hops_, [&](const NextHop& hop) { return hop.preference >= preference; });
  next_host_ = std::min(next_host_, hosts_.size());
}

std::optional<std::string> MxPlan::NextHost() {
  HOLDFAST_CHECK(!wants_mx_);
  if (next_host_ >= std::min(hosts_.size(), options_.hosts_max)) return std::nullopt;
  // Once there are enough addresses the rest of their preference is still looked at, for one of
  // those hosts may turn out to be ourselves.
  const bool same_preference =
      next_host_ > 0 && hosts_[next_host_].preference == hosts_[next_host_ - 1].preference;
  if (hops_.size() >= options_.addresses_max && !same_preference) return std::nullopt;
  return hosts_[next_host_].name;
}

void MxPlan::Shuffle(std::vector<IpAddress>& addresses) {
  for (size_t i = addresses.size(); i > 1; --i) std::swap(addresses[i - 1], addresses[Draw(i)]);
}

void MxPlan::OnAddresses(const AddressAnswer& ipv4, const AddressAnswer& ipv6) {
  HOLDFAST_CHECK(next_host_ < hosts_.size());
  const Host host = hosts_[next_host_++];
  std::vector<IpAddress> by_family[2];
  if (options_.use_ipv6) by_family[0] = ipv6.records;
  if (options_.use_ipv4) by_family[1] = ipv4.records;
  const AddressAnswer* answers[] = {&ipv6, &ipv4};
  for (const AddressAnswer* answer : answers) {
    if (!IsUnknown(answer->status)) continue;
    lookup_failed_ = true;
    lookup_failed_why_ = format("address of {}: {}", host.name, ToString(answer->status));
  }
  const auto is_ours = [this](const IpAddress& address) {
    return DeniedReason(address) == nullptr && options_.own_addresses.count(address) > 0;
  };
  for (const AddressAnswer* answer : answers) {
    const std::vector<IpAddress>& addresses = answer->records;
    if (!MayBeOurs() || std::none_of(addresses.begin(), addresses.end(), is_ours)) continue;
    leads_back_ = true;
    RemoveFrom(host.preference);
    return;
  }
  Shuffle(by_family[0]);
  Shuffle(by_family[1]);
  size_t kept = 0;
  // The families take turns, so that one that leads nowhere costs one attempt and not all.
  for (size_t i = 0; i < std::max(by_family[0].size(), by_family[1].size()); ++i) {
    for (size_t family = 0; family < 2; ++family) {
      if (i >= by_family[family].size() || kept >= options_.addresses_per_host_max) continue;
      const IpAddress& address = by_family[family][i];
      const char* denied = route_.is_explicit ? nullptr : DeniedReason(address);
      if (denied != nullptr) {
        denied_why_ = format("{} [{}]: {}", host.name, address.ToString(), denied);
        continue;
      }
      if (options_.own_listeners.count({address, route_.port}) > 0) {
        leads_back_ = true;
        if (NamedByRoute()) continue;
        RemoveFrom(host.preference);
        return;
      }
      ++kept;
      const std::string& canonical = answers[family]->canonical_name;
      hops_.push_back({host.name, Endpoint{address, route_.port}, host.preference,
                       answers[family]->secure, canonical == host.name ? "" : canonical});
      hops_.back().is_backup = host.preference > hosts_.front().preference;
    }
  }
}

// RFC 5321 5.1 has such mail returned. It is, when it expires: until then a backup MX waits for its
// primary, and people can mend what is wrong with the DNS or the policy.
RouteFailure MxPlan::LeadsBack() const {
  RouteFailure failure{false, 451, kLeadsBack, "", true};
  if (!hosts_.empty() && !NamedByRoute()) {
    failure.leads_back = false;
    failure.enhanced = kNobodyBetter;
    failure.text =
        format("no MX host of {} that comes before this mail system has an address", route_.host);
  } else if (route_.is_explicit) {
    const std::string next_hop = route_.host.empty() ? route_.address.ToLiteral() : route_.host;
    failure.text = format("the route to {} leads back to this mail system", next_hop);
  } else {
    failure.text = format(
        "this mail system is itself the best MX host of {}, and no route says where its mail goes",
        route_.host);
  }
  return failure;
}

RouteFailure MxPlan::NothingUsable() const {
  if (lookup_failed_) return {false, 451, kDirectoryFailed, lookup_failed_why_};
  if (leads_back_) return LeadsBack();
  if (no_such_domain_) {
    return {true, 550, kNoSuchDomain, format("{}: no such domain", route_.host)};
  }
  if (!denied_why_.empty()) return {true, 550, kUnroutable, denied_why_};
  if (implicit_mx_) {
    return {true, 550, kUnroutable, format("{} has neither MX nor address", route_.host)};
  }
  if (route_.kind == Route::Kind::kHost) {
    return {true, 550, kUnroutable, format("{} has no address", route_.host)};
  }
  // RFC 5321 5.1: "If MX records are present, but none of them are usable, or the implicit MX is
  // unusable, this situation MUST be reported as an error." No fall-back to the domain's address.
  return {true, 550, kUnroutable, format("no MX host of {} has an address", route_.host)};
}

RoutePlan MxPlan::Finish() {
  HOLDFAST_CHECK(!wants_mx_);
  RoutePlan plan;
  // Hosts of equal preference were all looked up, so that chance does not choose among them here.
  const auto site = std::min_element(hops_.begin(), hops_.end(), [](const auto& a, const auto& b) {
    return std::tie(a.preference, a.host, a.endpoint) < std::tie(b.preference, b.host, b.endpoint);
  });
  if (site != hops_.end()) plan.site = *site;
  const auto insert = [](auto& sorted, const auto& value) {
    const auto place = std::lower_bound(sorted.begin(), sorted.end(), value);
    if (place == sorted.end() || *place != value) sorted.insert(place, value);
  };
  for (const NextHop& hop : hops_) {
    insert(plan.hosts, hop.host);
    insert(plan.addresses, hop.endpoint.address);
  }
  if (hops_.size() > options_.addresses_max) hops_.resize(options_.addresses_max);
  plan.hops = std::move(hops_);
  plan.mx_secure = mx_secure_;
  plan.incomplete = lookup_failed_;
  if (!plan.hops.empty()) return plan;
  plan.failure = failure_ ? *failure_ : NothingUsable();
  if (route_.is_explicit && plan.failure->permanent) {
    // A next hop that somebody mistyped must not bounce the mail of a day.
    plan.failure->permanent = false;
    plan.failure->code = 451;
    plan.failure->enhanced.class_digit = 4;
  }
  return plan;
}

}  // namespace holdfast::smtp
