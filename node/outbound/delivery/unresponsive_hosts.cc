#include "node/outbound/delivery/unresponsive_hosts.h"

#include <algorithm>

#include "base/log.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kFamilyTimeoutsMin = 3;
constexpr size_t kFamilyWitnessesMin = 2;

template <typename Map>
typename Map::mapped_type* FindRecentFailure(Map* table, const typename Map::key_type& key,
                                             absl::Duration now) {
  const auto found = table->find(key);
  if (found == table->end()) return nullptr;
  if (now - found->second.failed < UnresponsiveHosts::kLifetime) return &found->second;
  table->erase(found);
  return nullptr;
}

// A full table loses its oldest entry.
template <typename Map>
typename Map::mapped_type& FindOrAddFailure(Map* table, const typename Map::key_type& key,
                                            absl::Duration now) {
  if (auto* const found = FindRecentFailure(table, key, now)) return *found;
  if (table->size() >= UnresponsiveHosts::kEntriesMax) {
    table->erase(
        std::ranges::min_element(*table, {}, [](const auto& one) { return one.second.failed; }));
  }
  return (*table)[key];
}

// The last two labels of one host name, the same in any order of the plan.
std::string ProviderOfPlan(const std::vector<smtp::NextHop>& hops) {
  const std::string& host = std::ranges::min_element(hops, {}, &smtp::NextHop::host)->host;
  const size_t dot = host.substr(0, host.rfind('.')).rfind('.');
  return dot == std::string::npos ? host : host.substr(dot + 1);
}

std::string FamilyFailureText(const std::string& source, bool is_v4,
                              const std::set<std::string>& witnesses) {
  return format("IPv{} connections from {} time out at {} and {}, where IPv{} works", is_v4 ? 4 : 6,
                source.empty() ? "this node" : source, *witnesses.begin(), *witnesses.rbegin(),
                is_v4 ? 6 : 4);
}

}  // namespace

bool IsTimeout(const smtp::SessionFailure& failure) {
  return failure.timed_out && failure.phase <= smtp::Phase::kGreeting;
}

bool UnresponsiveHosts::Family::FailsEverywhere() const {
  return timeouts >= kFamilyTimeoutsMin && witnesses.size() >= kFamilyWitnessesMin;
}

bool UnresponsiveHosts::Family::FailsAt(const std::string& provider) const {
  return FailsEverywhere() || (timeouts >= kFamilyTimeoutsMin && witnesses.contains(provider));
}

void UnresponsiveHosts::OnTimeout(const std::string& source, const smtp::Endpoint& host,
                                  absl::Duration now) {
  MutexLock lock(mutex_);
  FindOrAddFailure(&addresses_, {source, host}, now) = {Rank::kTimedOut, now, now + kTestInterval};
  siblings_.erase(AddressKey(source, host));
  Family& family = FindOrAddFailure(&families_, {source, host.address.is_v4()}, now);
  // Later timeouts may be those of dead hosts, which must not postpone the family's test.
  if (++family.timeouts <= kFamilyTimeoutsMin) family.next_test = now + kTestInterval;
  if (family.timeouts == 1) family.first_failed = now;
  family.failed = now;
}

void UnresponsiveHosts::OnBusy(const std::string& source, const smtp::Endpoint& host,
                               absl::Duration now) {
  MutexLock lock(mutex_);
  FindOrAddFailure(&addresses_, {source, host}, now) = {Rank::kBusy, now, now + kTestInterval};
}

void UnresponsiveHosts::OnSession(const std::string& source, const smtp::Endpoint& host,
                                  absl::Duration now) {
  const AddressKey key(source, host);
  const bool is_v4 = host.address.is_v4();
  MutexLock lock(mutex_);
  addresses_.erase(key);
  families_.erase(FamilyKey(source, is_v4));
  const auto sibling = siblings_.extract(key);
  Family* const other = FindRecentFailure(&families_, {source, !is_v4}, now);
  if (other == nullptr) return;
  if (!sibling.empty() && sibling.mapped().failed >= other->first_failed &&
      other->witnesses.size() < kFamilyWitnessesMin) {
    other->witnesses.insert(sibling.mapped().provider);
  }
  if (!other->FailsEverywhere() || std::exchange(other->is_logged, true)) return;
  const std::string reason = FamilyFailureText(source, !is_v4, other->witnesses);
  Log(LogLevel::kWarn, "address_family_fails", {{"reason", reason}});
}

void UnresponsiveHosts::PutLast(const std::string& source, absl::Duration now,
                                std::vector<smtp::NextHop>* hops) {
  if (hops->size() < 2) return;
  MutexLock lock(mutex_);
  if (addresses_.empty()) return;
  const std::string provider = ProviderOfPlan(*hops);
  std::multimap<Rank, smtp::NextHop> ranked;
  for (const smtp::NextHop& hop : *hops) {
    const bool is_v4 = hop.endpoint.address.is_v4();
    Address* const address = FindRecentFailure(&addresses_, {source, hop.endpoint}, now);
    Family* family = FindRecentFailure(&families_, {source, is_v4}, now);
    if (family != nullptr && !family->FailsAt(provider)) family = nullptr;
    Rank rank = family == nullptr ? Rank::kNormal : Rank::kFamilyFails;
    if (address != nullptr) rank = address->rank;
    for (const smtp::NextHop& other : *hops) {
      if (address == nullptr || rank != Rank::kTimedOut) break;
      if (other.host != hop.host || other.endpoint.address.is_v4() == is_v4) continue;
      FindOrAddFailure(&siblings_, {source, other.endpoint}, now) = {provider, address->failed};
    }
    // An address is tested only where it would be tried first. A family is moved there,
    // because no plan begins with IPv4 if the host also has IPv6.
    const bool is_tested =
        rank != Rank::kNormal && (address == nullptr || now >= address->next_test) &&
        (family == nullptr ? !ranked.contains(Rank::kNormal)
                           : now >= family->next_test && hop.host == hops->front().host);
    if (!is_tested) {
      ranked.emplace(rank, hop);
      continue;
    }
    if (address != nullptr) address->next_test = now + kTestInterval;
    if (family != nullptr) family->next_test = now + kTestInterval;
    ranked.emplace_hint(ranked.begin(), Rank::kNormal, hop);
  }
  hops->clear();
  for (auto& one : ranked) hops->push_back(std::move(one.second));
}

Problem UnresponsiveHosts::FamilyProblem(absl::Duration now) const {
  Problem problem{Problem::kAddressFamilyFails, "", "", {"doctor"}};
  MutexLock lock(mutex_);
  for (const auto& [key, family] : families_) {
    if (now - family.failed >= kLifetime || !family.FailsEverywhere()) continue;
    problem.text = FamilyFailureText(key.first, key.second, family.witnesses);
    break;
  }
  return problem;
}

}  // namespace holdfast::node
