// What Verifier does without a waiting client: it learns from deliveries, refreshes confirmations,
// repeats catch-all checks, and removes the rows of domains that are no longer hosted.
#include <algorithm>

#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/verify/verifier.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kDeliveredAddressesMax = 20'000;
// The next three bound one job on the reading thread, where clients' lookups wait behind it.
constexpr size_t kDeliveredPerJobMax = 200;
constexpr size_t kRefreshRowsPerJobMax = 2000;
constexpr size_t kRefreshDomainsPerJobMax = 100;
// Postfix slows a client down after ten errors.
constexpr size_t kRefreshedPerProbeMax = 9;
constexpr size_t kRefreshPageRows = 200;
constexpr absl::Duration kUncheckedRetry = absl::Minutes(5);
constexpr absl::Duration kUncheckedLifetime = absl::Hours(2);

const HostedDomain* VerifiedDomain(const TableReader& reader, const PolicySnapshot& policy,
                                   std::string_view name) {
  const HostedDomain* const domain = policy.Accepting(name);
  return domain != nullptr && IsVerified(reader, *domain, name) ? domain : nullptr;
}

// The time between two passes: a small part of the shortest interval that a profile has.
absl::Duration RefreshPassPause(const PolicySnapshot& policy) {
  absl::Duration pause = absl::Hours(1);
  if (policy.settings().domain_profiles == nullptr) return pause;
  for (const auto& [name, profile] : policy.settings().domain_profiles->by_name) {
    pause = std::min({pause, profile.verify_refresh / 8, profile.verify_catch_all_interval / 8});
  }
  return pause;
}

}  // namespace

void Verifier::OnAttempt(const AttemptTask& task, const AttemptReport& report) {
  // This thread must not read the disk, so domains with a recipient list are left out later.
  const HostedDomain* const domain = task.policy->Accepting(task.destination);
  if (domain == nullptr || !IsVerified(*domain, task.destination, /*has_list=*/false)) return;
  const bool by_fallback = task.policy->RouteFor(task.destination).is_fallback;
  MutexLock lock(mutex_);
  for (size_t i = 0; i < task.recipients.size() && i < report.outcomes.size(); ++i) {
    const smtp::RecipientOutcome& one = report.outcomes[i];
    const std::string& mailbox = task.recipients[i].recipient.mailbox;
    const std::string local = mailbox.substr(0, mailbox.rfind('@'));
    if (one.outcome == smtp::OutcomeClass::kDelivered) {
      const bool by_backup = by_fallback || (i < report.hosts.size() && report.hosts[i].is_backup);
      if (!by_backup && delivered_.size() < kDeliveredAddressesMax)
        delivered_.emplace_back(task.destination, local);
    } else if (one.answer.meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient)) {
      if (denied_.size() < kDeniedMax) denied_.emplace(task.destination, local);
    }
  }
}

bool Verifier::RecheckDenied() {
  const Policy policy = parts_.policy.Current();
  for (size_t i = 0; i < kRefreshDomainsPerJobMax; ++i) {
    std::pair<std::string, std::string> denied;
    {
      MutexLock lock(mutex_);
      if (denied_.empty()) break;
      denied = std::move(denied_.extract(denied_.begin()).value());
    }
    const HostedDomain* const domain =
        VerifiedDomain(parts_.tables.reader(), *policy, denied.first);
    if (domain == nullptr) continue;
    const AddressQuery query = ReadAddress(*domain, denied.first, denied.second);
    const auto& confirmed = query.confirmed ? query.confirmed : query.base_confirmed;
    // If the primary cannot be asked now, the next refused delivery brings the address back.
    if (confirmed && StartUpkeepProbe(policy, *domain, ReadFacts(*domain, denied.first),
                                      {LocalPart::Of(confirmed->spelling)})) {
      return true;
    }
  }
  return false;
}

void Verifier::LearnDeliveries() {
  std::set<std::pair<std::string, std::string>> delivered;
  {
    MutexLock lock(mutex_);
    while (!delivered_.empty() && delivered.size() < kDeliveredPerJobMax) {
      delivered.insert(std::move(delivered_.front()));
      delivered_.pop_front();
    }
  }
  const Policy policy = parts_.policy.Current();
  const VerificationTime now = Now();
  for (const auto& [name, spelling] : delivered) {
    const HostedDomain* const domain = VerifiedDomain(parts_.tables.reader(), *policy, name);
    if (domain == nullptr || smtp::IsPostmaster(spelling)) continue;
    const AddressQuery query = ReadAddress(*domain, name, spelling);
    // A listed address needs no second row. It must also be unknown again once it is unlisted.
    const auto listed = parts_.tables.reader().Find(kRecipientsTable, name, query.address.key);
    if (!listed.ok() || listed->row) continue;
    const VerificationFacts facts = ReadFacts(*domain, name);
    // Only a probe that finds a mailbox gives a subdomain its first rows.
    if (!facts.parent.empty() && !facts.check) continue;
    if (auto rows = VerificationCore::LearnDelivery(facts, query, now.wall)) {
      MutexLock lock(mutex_);
      unwritten_.Add(*std::move(rows));
    } else if (unchecked_count_ < kDeliveredAddressesMax) {
      Unchecked& unchecked =
          unchecked_.try_emplace(name, Unchecked{{}, now.since_boot, now.since_boot}).first->second;
      if (unchecked.spellings.insert(spelling).second) ++unchecked_count_;
    }
  }
}

bool Verifier::CheckForDeliveries() {
  const Policy policy = parts_.policy.Current();
  const VerificationTime now = Now();
  size_t domains_read = 0;
  for (auto entry = unchecked_.begin();
       entry != unchecked_.end() && domains_read < kRefreshDomainsPerJobMax;) {
    auto& [name, unchecked] = *entry;
    const HostedDomain* const domain = VerifiedDomain(parts_.tables.reader(), *policy, name);
    if (domain != nullptr && now.since_boot - unchecked.since < kUncheckedLifetime) {
      // The result of its probe is looked up once at the next step, and then at each retry.
      const bool may_probe = now.since_boot >= unchecked.probe_at;
      if (!may_probe && !std::exchange(unchecked.probed, false)) {
        ++entry;
        continue;
      }
      ++domains_read;
      VerificationFacts facts = ReadFacts(*domain, name);
      if (VerificationCore::CurrentCheck(facts, now.wall) == nullptr) {
        if (may_probe && StartUpkeepProbe(policy, *domain, std::move(facts), {})) {
          unchecked.probed = true;
          unchecked.probe_at = now.since_boot + kUncheckedRetry;
          return true;
        }
        ++entry;
        continue;
      }
      MutexLock lock(mutex_);
      for (const std::string& spelling : unchecked.spellings) {
        delivered_.emplace_back(name, spelling);
      }
    }
    unchecked_count_ -= unchecked.spellings.size();
    entry = unchecked_.erase(entry);
  }
  return false;
}

bool Verifier::StartUpkeepProbe(const Policy& policy, const HostedDomain& domain,
                                VerificationFacts facts, std::vector<LocalPart> due) {
  std::vector<std::string> known;
  if (!due.empty())
    known = KnownLocalParts(parts_.tables.reader(), *policy, facts.name, 2 * kRefreshedPerProbeMax);
  std::optional<ProbePlan> plan;
  {
    MutexLock lock(mutex_);
    plan = core_.PlanUpkeep(facts, std::move(due), known, Now());
  }
  if (!plan) return false;
  upkeep_probing_ = true;
  Probe(policy, domain, std::move(facts), *std::move(plan),
        [this](const VerificationFacts& probed, const RcptProbeResult& result) {
          MutexLock lock(mutex_);
          if (result.kind == RcptProbeResult::Kind::kAway) found_away_.insert(probed.primary);
          upkeep_probing_ = false;
        });
  return true;
}

void Verifier::Upkeep() {
  if (upkeep_probing_ || RecheckDenied() || CheckForDeliveries()) return;
  if (!parts_.tables.leads()) {
    pass_ = {};
    return;
  }
  if (pass_.policy == nullptr) {
    Policy policy = parts_.policy.Current();
    if (parts_.clock.SinceBoot() - pass_ended_ < RefreshPassPause(*policy)) return;
    BeginPass(std::move(policy));
  }
  ContinuePass();
}

void Verifier::BeginPass(Policy policy) {
  DropUnhosted(*policy);
  for (const HostedDomain* domain : policy->hosted_domains()->Sorted()) {
    if (IsVerified(*domain, domain->name, /*has_list=*/false))
      pass_.domains.push_back(domain->name);
    for (std::string& name : ReadSubdomains(*domain)) pass_.domains.push_back(std::move(name));
  }
  pass_.policy = std::move(policy);
  MutexLock lock(mutex_);
  found_away_.clear();
}

void Verifier::ContinuePass() {
  const Policy policy = parts_.policy.Current();
  size_t rows_read = 0;
  for (size_t i = 0; i < kRefreshDomainsPerJobMax && rows_read < kRefreshRowsPerJobMax; ++i) {
    if (pass_.next_domain == pass_.domains.size()) {
      pass_ = {};
      pass_ended_ = parts_.clock.SinceBoot();
      return;
    }
    const std::string& name = pass_.domains[pass_.next_domain];
    const HostedDomain* domain = VerifiedDomain(parts_.tables.reader(), *policy, name);
    if (domain != nullptr) {
      MutexLock lock(mutex_);
      if (found_away_.contains(domain->primary)) domain = nullptr;
    }
    bool probing = false;
    if (domain == nullptr) {
      pass_.next_key.clear();
    } else {
      VerificationFacts facts = ReadFacts(*domain, name);
      std::vector<LocalPart> due = ReadDue(facts, &rows_read);
      probing = StartUpkeepProbe(policy, *domain, std::move(facts), std::move(due));
    }
    if (pass_.next_key.empty()) ++pass_.next_domain;
    if (probing) return;
  }
}

std::vector<LocalPart> Verifier::ReadDue(const VerificationFacts& facts, size_t* rows_read) {
  const TableScan scan{.from = std::exchange(pass_.next_key, ""), .rows_max = kRefreshPageRows};
  if (!VerificationCore::MayRefresh(facts)) return {};
  const absl::StatusOr<TablePage> page =
      parts_.tables.reader().Scan(kVerifiedTable, facts.name, scan);
  if (!page.ok()) return {};  // The next pass tries again.
  *rows_read += page->rows.size();
  pass_.next_key = page->next.value_or("");
  const absl::Time now = parts_.clock.Now();
  std::vector<LocalPart> due;
  for (const TableRow& row : page->rows) {
    if (due.size() == kRefreshedPerProbeMax) {
      pass_.next_key = row.key;
      break;
    }
    const std::optional<ConfirmedAddress> confirmed = ConfirmedAddress::Decode(row.key, row.value);
    if (confirmed && VerificationCore::IsDue(facts, *confirmed, now)) {
      due.push_back({confirmed->spelling, row.key});
    }
  }
  return due;
}

std::vector<std::string> Verifier::ReadSubdomains(const HostedDomain& domain) const {
  std::vector<std::string> names;
  if (!domain.profile->include_subdomains) return names;
  const Policy policy = parts_.policy.Current();
  const auto add = [&](const TableRow& row) {
    const HostedDomain* const parent = policy->Accepting(row.key);
    if (parent != nullptr && parent->name == domain.name) names.emplace_back(row.key);
    return absl::OkStatus();
  };
  // The next pass tries again.
  parts_.tables.reader().ForEachRow(kSubdomainsTable, domain.name, add).IgnoreError();
  return names;
}

// A domain must be missing in two passes in a row, so that it keeps its addresses if it is removed
// and added again, or restored after them.
void Verifier::DropUnhosted(const PolicySnapshot& policy) {
  std::set<std::string> unhosted;
  TableBatch batch;
  for (const std::string_view table :
       {kVerifiedTable, kCatchAllTable, kDeletedMailboxesTable, kSubdomainsTable}) {
    const auto visit = [&](const TableList& list) {
      if (policy.Accepting(list.name) != nullptr) return absl::OkStatus();
      unhosted.insert(list.name);
      if (unhosted_.contains(list.name) && !batch.full()) batch.Drop(table, list.name);
      return absl::OkStatus();
    };
    parts_.tables.reader().ForEachList(table, visit).IgnoreError();  // The next pass tries again.
  }
  unhosted_ = std::move(unhosted);
  if (!batch.empty()) parts_.tables.Write(std::move(batch), [](const auto& /*retried*/) {});
}

}  // namespace holdfast::node
