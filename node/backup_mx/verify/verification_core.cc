#include "node/backup_mx/verify/verification_core.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

using AddressKind = AddressResult::Kind;

constexpr absl::Duration kPrimaryStateLifetime = absl::Minutes(10);
constexpr size_t kWitnessesMax = 3;

// By spelling: a primary that refuses "USER" may still accept "user".
std::string RefusalKey(const VerificationFacts& domain, const LocalPart& address) {
  return format("{} {}@{}", domain.primary, address.spelling, domain.name);
}

// Whether the primary accepts the last address of `results`, which is random. nullopt: unknown.
std::optional<bool> AcceptsRandomAddress(const std::vector<AddressResult>& results) {
  const AddressKind random = results.back().kind;
  if (random == AddressKind::kAccepted) return true;
  const bool accepts_another = std::any_of(results.begin(), results.end(), [](const auto& one) {
    return one.kind == AddressKind::kAccepted;
  });
  if (random == AddressKind::kNoSuchAddress) return false;
  if (random == AddressKind::kRejected && accepts_another) return false;
  return std::nullopt;
}

bool DeniesAddress(const VerificationFacts& domain, const AddressResult& answer) {
  return answer.kind == AddressKind::kNoSuchAddress ||
         (domain.any_5xx && answer.kind == AddressKind::kRejected && !answer.refuses_probe);
}

bool FindsAMailbox(const ProbePlan& plan, const RcptProbeResult& result) {
  for (size_t i = 0; i < plan.addresses.size(); ++i) {
    if (result.addresses[i].kind == AddressKind::kAccepted && !IsRoleAddress(plan.addresses[i].key))
      return true;
  }
  return false;
}

void AddConfirmation(const VerificationFacts& domain, const LocalPart& address, absl::Time now,
                     VerifiedRowChanges* rows) {
  (*rows)[{kVerifiedTable, domain.name, address.key}] =
      ConfirmedAddress{now, address.spelling}.Encode(address.key);
}

}  // namespace

LocalPart LocalPart::Of(std::string_view spelling) {
  return {std::string(spelling), smtp::ToLowerAscii(smtp::UnquoteLocalPart(spelling))};
}

std::optional<LocalPart> LocalPart::Base(std::string_view delimiters) const {
  const size_t bytes = smtp::WithoutExtension(key, delimiters).size();
  if (bytes == key.size()) return std::nullopt;
  if (!spelling.starts_with('"')) return Of(spelling.substr(0, bytes));
  std::string quoted = "\"";
  for (const char c : smtp::UnquoteLocalPart(spelling).substr(0, bytes)) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  quoted += '"';
  return Of(quoted);
}

AddressQuery AddressQuery::Of(std::string_view spelling, std::string_view delimiters) {
  AddressQuery query;
  query.address = LocalPart::Of(spelling);
  query.base = query.address.Base(delimiters);
  query.base_counts = query.base.has_value();
  // Many primaries accept any tag after '+'. Clients must not be able to add a row for each.
  if (!query.base) query.base = query.address.Base("+");
  return query;
}

bool VerificationCore::AcceptsAll(const VerificationFacts& domain) {
  return domain.check && domain.check->primary == domain.primary && domain.check->accepts_all;
}

const CatchAllCheck* VerificationCore::CurrentCheck(const VerificationFacts& domain,
                                                    absl::Time now) {
  if (!domain.check || domain.check->primary != domain.primary) return nullptr;
  return now - domain.check->at < domain.catch_all_interval ? &*domain.check : nullptr;
}

bool VerificationCore::BeginProbe(const VerificationFacts& domain, absl::Duration now) {
  Primary& primary = PrimaryOf(domain);
  ProbeRate& rate = rates_[domain.primary];
  if ((primary.away && now < primary.retry_at) || !rate.Allows(now)) return false;
  rate.Count(now);
  primary.probed = now;
  // Only one client at a time waits to find out whether the primary is back.
  primary.retry_at = now + options_.probe_timeout;
  return true;
}

RcptDecision VerificationCore::Decide(const VerificationFacts& domain, const AddressQuery& query,
                                      VerificationTime now) {
  if (query.confirmed) return {RcptBasis::kConfirmedEarlier, "", query.confirmed->at};
  if (!domain.distrusted && !query.ask_again) {
    const std::string* const reply =
        refusals_.Find(RefusalKey(domain, query.address), now.since_boot);
    if (reply != nullptr) return {RcptBasis::kRefusedEarlier, *reply};
  }
  if (query.base_counts && query.base_confirmed) {
    // The delimiter is our setting, and the primary may not have it.
    const bool is_known = !query.ask_again && extensions_.Find(RefusalKey(domain, *query.base),
                                                               now.since_boot) != nullptr;
    const absl::Time since = query.base_confirmed->at;
    if (is_known || !MayRefresh(domain) || !BeginProbe(domain, now.since_boot)) {
      return {RcptBasis::kConfirmedEarlier, "", since};
    }
    return {.plan = {.addresses = {query.address, *query.base},
                     .extended = true,
                     .witnesses = 1,
                     .base = query.base,
                     .covered_since = since}};
  }
  if (domain.down) return {RcptBasis::kPrimaryAway, "it did not answer the last delivery attempt"};
  const Primary& primary = PrimaryOf(domain);
  const bool checked = CurrentCheck(domain, now.wall) != nullptr;
  const bool answered_lately =
      !primary.away && now.since_boot - primary.answered < options_.catch_all_probe_interval;
  if (AcceptsAll(domain) && checked && answered_lately) return {RcptBasis::kCatchAll};
  if (!BeginProbe(domain, now.since_boot)) {
    if (primary.away) return {RcptBasis::kPrimaryAway, *primary.away};
    return {AcceptsAll(domain) ? RcptBasis::kCatchAll : RcptBasis::kProbeLimit};
  }
  RcptDecision decision;
  decision.plan = {{query.address}, query.base.has_value(), !checked};
  decision.plan.base = query.base;
  if (query.base && !query.base_confirmed) decision.plan.addresses.push_back(*query.base);
  return decision;
}

RcptDecision VerificationCore::Conclude(const VerificationFacts& domain, const ProbePlan& plan,
                                        const RcptProbeResult& result) {
  if (plan.covered_since &&
      (result.kind != RcptProbeResult::Kind::kAnswered || domain.distrusted ||
       !DeniesAddress(domain, result.addresses.front()) || !FindsAMailbox(plan, result))) {
    return {RcptBasis::kConfirmedEarlier, "", *plan.covered_since};
  }
  if (result.kind == RcptProbeResult::Kind::kAway) return {RcptBasis::kPrimaryAway, result.reason};
  if (result.kind == RcptProbeResult::Kind::kNotAsked) {
    return {AcceptsAll(domain) ? RcptBasis::kCatchAll : RcptBasis::kNotAsked, result.reason};
  }
  const AddressResult& first = result.addresses.front();
  if (first.kind == AddressKind::kAccepted) {
    if (result.by_backup) return {RcptBasis::kAcceptedByBackup, first.reply};
    return {AcceptsAll(domain) ? RcptBasis::kCatchAll : RcptBasis::kConfirmedNow, first.reply};
  }
  if (!DeniesAddress(domain, first)) return {RcptBasis::kUnclear, first.reply};
  return {domain.distrusted ? RcptBasis::kDistrusted : RcptBasis::kRefusedNow, first.reply};
}

std::optional<ProbePlan> VerificationCore::PlanUpkeep(const VerificationFacts& domain,
                                                      std::vector<LocalPart> due,
                                                      const std::vector<std::string>& known,
                                                      VerificationTime now) {
  ProbePlan plan;
  plan.refresh = true;
  plan.random = CurrentCheck(domain, now.wall) == nullptr;
  if (MayRefresh(domain)) plan.addresses = std::move(due);
  if (domain.down || (plan.addresses.empty() && !plan.random)) return std::nullopt;
  if (!BeginProbe(domain, now.since_boot)) return std::nullopt;
  for (const std::string& spelling : known) {
    if (plan.addresses.empty() || plan.witnesses == kWitnessesMax) break;
    const LocalPart witness = LocalPart::Of(spelling);
    if (std::ranges::contains(plan.addresses, witness.key, &LocalPart::key)) continue;
    plan.addresses.push_back(witness);
    ++plan.witnesses;
  }
  return plan;
}

VerifiedRowChanges VerificationCore::Learn(const VerificationFacts& domain, const ProbePlan& plan,
                                           const RcptProbeResult& result, VerificationTime now) {
  Primary& primary = PrimaryOf(domain);
  primary.retry_at = now.since_boot + options_.away_retry;
  if (result.kind == RcptProbeResult::Kind::kAway) primary.away = result.reason;
  if (result.kind != RcptProbeResult::Kind::kAnswered) return {};
  primary.away.reset();
  if (result.by_backup) return {};
  primary.answered = now.since_boot;

  VerifiedRowChanges rows;
  // Without a random address, the check was current when the probe began.
  bool selective = !plan.random && domain.check && !domain.check->accepts_all &&
                   domain.check->primary == domain.primary;
  if (const auto all = plan.random ? AcceptsRandomAddress(result.addresses) : std::nullopt) {
    rows[{kCatchAllTable, domain.name, std::string(kCatchAllCheckKey)}] =
        CatchAllCheck{now.wall, *all, domain.primary}.Encode();
    selective = !*all;
  }
  // A primary that has lost its user database denies confirmed addresses too.
  const bool was_confirmed = plan.refresh || plan.covered_since;
  const bool believed =
      !domain.distrusted && (!was_confirmed || (!domain.returning && FindsAMailbox(plan, result)));
  for (size_t i = 0; i < plan.addresses.size() - plan.witnesses; ++i) {
    const LocalPart& address = plan.addresses[i];
    const AddressResult& answer = result.addresses[i];
    if (plan.refresh) extensions_.Remove(RefusalKey(domain, address));
    if (answer.kind == AddressKind::kAccepted) {
      if (plan.base && i == 0) extensions_.Add(RefusalKey(domain, *plan.base), "", now.since_boot);
      refusals_.Remove(RefusalKey(domain, address));
      // An address with an extension gets a row only if it is a mailbox of its own.
      const bool by_base =
          plan.extended && i == 0 &&
          (plan.addresses.size() == 1 || result.addresses[1].kind != AddressKind::kNoSuchAddress);
      if (selective && !by_base) AddConfirmation(domain, address, now.wall, &rows);
    } else if (believed && DeniesAddress(domain, answer)) {
      refusals_.Add(RefusalKey(domain, address), answer.reply, now.since_boot);
      if (plan.refresh && answer.kind == AddressKind::kNoSuchAddress)
        rows[{kVerifiedTable, domain.name, address.key}] = std::nullopt;
    }
  }
  if (domain.parent.empty() || domain.check) return rows;
  // Clients choose the names of subdomains, so only one with a mailbox gets rows.
  if (!selective || !domain.parent_has_room || !FindsAMailbox(plan, result)) return {};
  rows[{kSubdomainsTable, domain.parent, domain.name}] = "";
  return rows;
}

std::optional<VerifiedRowChanges> VerificationCore::LearnDelivery(const VerificationFacts& domain,
                                                                  const AddressQuery& query,
                                                                  absl::Time now) {
  VerifiedRowChanges rows;
  // Renewing a confirmation at half its age saves the probe, and costs two writes a week.
  const bool is_recent = query.confirmed && now - query.confirmed->at < domain.refresh / 2;
  if (is_recent || (query.base && !query.confirmed)) return rows;
  const CatchAllCheck* const check = CurrentCheck(domain, now);
  if (check == nullptr) return std::nullopt;
  if (!check->accepts_all) AddConfirmation(domain, query.address, now, &rows);
  return rows;
}

void VerificationCore::Expire(absl::Duration now) {
  std::erase_if(rates_, [now](const auto& entry) { return entry.second.IsIdle(now); });
  std::erase_if(primaries_, [now](const auto& entry) {
    return now - entry.second.probed >= kPrimaryStateLifetime;
  });
}

}  // namespace holdfast::node
