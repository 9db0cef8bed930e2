#include "node/security/mta_sts/sts_policy_cache.h"

#include <algorithm>
#include <cstdint>

namespace holdfast::node {
namespace {

// Overhead of the map node and the shared value, excluding names.
constexpr size_t kPolicyBytes = 300;

size_t BytesOfKnown(const std::string& domain, const StsPolicy& policy) {
  size_t bytes = kPolicyBytes + domain.size();
  for (const std::string& host : policy.rules.mx) bytes += sizeof(std::string) + host.size();
  return bytes;
}

// Half of its lifetime has passed.
bool IsOld(const StsPolicy& policy, absl::Time now) {
  return now - policy.fetched >= std::max(policy.age_max() / 2, StsPolicy::kAgeMin);
}

}  // namespace

const StsPolicy* StsPolicyCache::Current(const std::string& domain, absl::Time now) const {
  const auto found = known_.find(domain);
  if (found == known_.end() || found->second.policy->ends() <= now) return nullptr;
  return found->second.policy.get();
}

std::shared_ptr<const StsPolicy> StsPolicyCache::Find(const std::string& domain,
                                                      absl::Time now) const {
  MutexLock lock(mutex_);
  return Current(domain, now) == nullptr ? nullptr : known_.at(domain).policy;
}

StsStep StsPolicyCache::OnRecord(const std::string& domain, const std::string& id, absl::Time now) {
  MutexLock lock(mutex_);
  if (id.empty()) return StsStep::kGoOn;
  const StsPolicy* const known = Current(domain, now);
  const bool is_other = known == nullptr || known->id != id;
  if (!is_other && !IsOld(*known, now)) return StsStep::kGoOn;
  const auto tried = tries_.find(domain);
  if (tried != tries_.end() && tried->second.id == id) {
    const Try& last = tried->second;
    if (last.failures > 0 && now < last.next) return StsStep::kGoOn;
    // Nodes may see different ids while a DNS change propagates.
    if (last.failures == 0 && known != nullptr && !IsOld(*known, now)) return StsStep::kGoOn;
  }
  if (reach_.closed()) {
    // An outdated cached policy may block mail, so it is always refetched.
    const bool is_outdated = known != nullptr && is_other;
    return is_outdated || reach_.MayTry(now) ? StsStep::kFetchBehind : StsStep::kGoOn;
  }
  return is_other ? StsStep::kFetch : StsStep::kFetchBehind;
}

void StsPolicyCache::NoteTry(const std::string& domain, const std::string& id, bool failed,
                             absl::Time now) {
  if (tries_.size() >= limits_.tries && !tries_.contains(domain)) {
    std::erase_if(tries_, [now](const auto& one) { return one.second.next <= now; });
    if (tries_.size() >= limits_.tries) tries_.clear();
  }
  Try& one = tries_[domain];
  if (one.id != id || !failed) one = {id, 0, now};
  if (!failed) return;
  one.next = now + std::min(kRetryMin * (int64_t{1} << std::min(one.failures, 10)), kRetryMax);
  ++one.failures;
}

bool StsPolicyCache::OnFetched(const std::string& domain, const std::string& id, bool for_mail,
                               const absl::StatusOr<smtp::MtaStsPolicy>& fetched, absl::Time now) {
  MutexLock lock(mutex_);
  NoteTry(domain, id, !fetched.ok(), now);
  if (!fetched.ok()) return tries_.at(domain).failures == 1 && !reach_.closed();
  const StsPolicy* const before = Current(domain, now);
  const absl::Time wanted = for_mail || before == nullptr ? now : before->wanted;
  unsaved_.insert(domain);
  Put(domain, {id, *fetched, now, wanted});
  return false;
}

HttpsReach::Transition StsPolicyCache::OnAnswer(const std::string& domain, bool reached,
                                                absl::Time now) {
  MutexLock lock(mutex_);
  return reach_.OnAnswer(domain, reached, now);
}

std::vector<std::string> StsPolicyCache::Ending(absl::Time now, size_t max,
                                                std::string* after) const {
  MutexLock lock(mutex_);
  std::vector<std::string> names;
  auto next = after->empty() ? known_.begin() : known_.upper_bound(*after);
  for (; next != known_.end() && names.size() < max; ++next) {
    const StsPolicy& policy = *next->second.policy;
    const absl::Duration age = policy.age_max();
    const bool is_used = now - policy.wanted < age + kUnusedMax;
    // From half of the lifetime on, mail itself triggers a refresh.
    const bool is_due = policy.ends() > now && policy.ends() - now < age / 3;
    if (is_used && is_due && IsOld(policy, now)) names.push_back(next->first);
  }
  *after = next == known_.end() ? "" : names.back();
  return names;
}

void StsPolicyCache::DropEnded(absl::Time now) {
  MutexLock lock(mutex_);
  for (auto next = known_.begin(); next != known_.end();) {
    const auto one = next++;
    if (one->second.policy->ends() > now) continue;
    const std::string domain = one->first;
    Forget(domain);
    unsaved_.insert(domain);
  }
}

std::vector<StsPolicyCache::Row> StsPolicyCache::TakeUnsaved(size_t bytes_max) {
  MutexLock lock(mutex_);
  std::vector<Row> rows;
  size_t bytes = 0;
  while (!unsaved_.empty() && bytes < bytes_max) {
    const std::string domain = std::move(unsaved_.extract(unsaved_.begin()).value());
    const auto known = known_.find(domain);
    Row& row = rows.emplace_back(domain, std::nullopt);
    if (known != known_.end()) row.second = BytesOf(*known->second.policy);
    bytes += domain.size() + (row.second ? row.second->size() : 0);
  }
  return rows;
}

void StsPolicyCache::KeepUnsaved(const std::vector<Row>& rows) {
  MutexLock lock(mutex_);
  for (const Row& row : rows) unsaved_.insert(row.first);
}

void StsPolicyCache::OnAllRows(const std::vector<Row>& rows) {
  MutexLock lock(mutex_);
  for (auto next = known_.begin(); next != known_.end();) {
    const std::string domain = (next++)->first;
    if (!unsaved_.contains(domain)) Forget(domain);
  }
  for (const Row& row : rows) TakeRow(row);
}

void StsPolicyCache::OnRows(const std::vector<Row>& rows) {
  MutexLock lock(mutex_);
  for (const Row& row : rows) TakeRow(row);
}

void StsPolicyCache::TakeRow(const Row& row) {
  // This node has a later change that is not replicated yet.
  if (unsaved_.contains(row.first)) return;
  std::optional<StsPolicy> policy = row.second ? StsPolicyOf(*row.second) : std::nullopt;
  if (policy) return Put(row.first, *std::move(policy));
  Forget(row.first);
}

void StsPolicyCache::Put(const std::string& domain, StsPolicy policy) {
  Forget(domain);
  const size_t bytes = BytesOfKnown(domain, policy);
  bytes_ += bytes;
  known_[domain] = {std::make_shared<const StsPolicy>(std::move(policy)), bytes};
  MakeRoom();
}

void StsPolicyCache::Forget(const std::string& domain) {
  const auto found = known_.find(domain);
  if (found == known_.end()) return;
  bytes_ -= found->second.bytes;
  known_.erase(found);
}

void StsPolicyCache::MakeRoom() {
  const bool too_many = known_.size() > limits_.policies;
  if (!too_many && bytes_ <= limits_.bytes) return;
  // Over the byte limit, evict the largest first, so that a few huge policies cannot fill the
  // cache.
  std::vector<std::pair<int64_t, std::string>> order;
  for (const auto& [domain, known] : known_) {
    order.emplace_back(
        too_many ? absl::ToUnixMicros(known.policy->ends()) : -static_cast<int64_t>(known.bytes),
        domain);
  }
  std::sort(order.begin(), order.end());
  // Evict 1% extra, so that the next insertions need no eviction.
  for (const auto& [rank, domain] : order) {
    if (known_.size() <= limits_.policies - limits_.policies / 100 &&
        bytes_ <= limits_.bytes - limits_.bytes / 100) {
      return;
    }
    Forget(domain);
    unsaved_.insert(domain);
  }
}

size_t StsPolicyCache::size() const {
  MutexLock lock(mutex_);
  return known_.size();
}

}  // namespace holdfast::node
