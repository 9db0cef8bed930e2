#include "node/security/domains/dmarc_check.h"

#include <algorithm>
#include <iterator>

#include "base/text.h"
#include "node/security/domains/spf_advice.h"
#include "smtp/dns/dmarc_record.h"
#include "smtp/dns/public_suffix.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// After the domain itself, the walk skips names with more labels.
constexpr int kWalkLabelsMax = 7;

struct Dmarc {
  std::string at;                    // The domain that has the record.
  std::vector<std::string> records;  // Includes those that only RepairedDmarc() makes valid.
  bool known = true;
  std::optional<smtp::DmarcRecord> valid;  // What strict receivers read.
};

// The record with its beginning as receivers expect it. Empty: it is not meant as a DMARC record.
std::string RepairedDmarc(std::string_view text) {
  constexpr std::string_view kVersion = "v=DMARC1";
  text = WithoutPastedQuotes(text);
  if (smtp::IsDmarcRecord(text)) return std::string(text);
  if (!smtp::EqualsIgnoreCase(text.substr(0, kVersion.size()), kVersion)) return "";
  text.remove_prefix(std::min(text.find_first_not_of("; \t", kVersion.size()), text.size()));
  return format("{}; {}", kVersion, text);
}

Dmarc DmarcAt(const std::string& domain, smtp::DnsNotes& dns) {
  const smtp::TextAnswer* const texts = dns.Txt("_dmarc." + domain);
  Dmarc found{domain, {}, IsAnswered(texts), std::nullopt};
  if (!found.known) return found;
  std::copy_if(texts->records.begin(), texts->records.end(), std::back_inserter(found.records),
               [](const std::string& text) { return !RepairedDmarc(text).empty(); });
  if (std::ranges::count_if(found.records, smtp::IsDmarcRecord) != 1) return found;
  const auto record =
      smtp::ParseDmarcRecord(*std::ranges::find_if(found.records, smtp::IsDmarcRecord));
  if (record.ok()) found.valid = *record;
  return found;
}

struct TreeWalk {
  std::string organization;  // The organizational domain.
  Dmarc policy;              // Its record, or else that of the public suffix, or an unusable one.
};

TreeWalk WalkTree(const std::string& domain, smtp::DnsNotes& dns) {
  const std::string registered = smtp::OrganisationalDomain(domain);
  TreeWalk walk{domain, DmarcAt(domain, dns)};
  if (!walk.policy.known || (walk.policy.valid && walk.policy.valid->public_suffix)) return walk;
  for (std::string at = domain; at.contains('.');) {
    const std::string below = at;
    at.erase(0, at.find('.') + 1);
    if (std::ranges::count(at, '.') >= kWalkLabelsMax) continue;
    const Dmarc found = DmarcAt(at, dns);
    // Few registries have a record, so a failed lookup there does not void the check.
    if (!found.known && at.size() >= registered.size()) return {domain, found};
    if (!found.valid) {
      if (walk.policy.records.empty()) walk.policy = found.known ? found : walk.policy;
      continue;
    }
    if (found.valid->public_suffix.value_or(false)) {
      const Dmarc own = DmarcAt(below, dns);
      return {below, own.records.empty() ? found : own};
    }
    walk = {at, found};
    if (found.valid->public_suffix.has_value()) break;
  }
  return walk;
}

Dmarc FindDmarc(const std::string& domain, smtp::DnsNotes& dns) {
  const Dmarc own = DmarcAt(domain, dns);
  return own.records.empty() ? WalkTree(domain, dns).policy : own;
}

// False also if DNS does not tell.
bool IsUnaligned(const std::string& from, const std::string& other, bool strict,
                 smtp::DnsNotes& dns) {
  if (from == other || strict) return from != other;
  const TreeWalk of_from = WalkTree(from, dns);
  const TreeWalk of_other = WalkTree(other, dns);
  return of_from.policy.known && of_other.policy.known &&
         of_from.organization != of_other.organization;
}

std::string PolicyFor(const std::string& domain, const Dmarc& found, smtp::DnsNotes& dns) {
  if (found.at == domain) return found.valid->policy;
  const smtp::TextAnswer* const any = dns.Txt(domain);
  const bool exists = any == nullptr || any->status != smtp::DnsStatus::kNxDomain;
  return exists ? found.valid->subdomain_policy : found.valid->nonexistent_policy;
}

// A record for `domain` with the effect of the one that it inherits.
DnsRecord InheritedDmarc(const std::string& domain, const smtp::DmarcRecord& parent) {
  return {"_dmarc." + domain, "TXT",
          format("v=DMARC1; p={}{}{}{}; rua=mailto:postmaster@{}", parent.subdomain_policy,
                 parent.testing ? "; t=y" : "", parent.strict_dkim ? "; adkim=s" : "",
                 parent.strict_spf ? "; aspf=s" : "", domain),
          false};
}

bool Signs(const Finding& dkim) {
  return dkim.verdict == Verdict::kOk || dkim.verdict == Verdict::kWarn;
}

std::string WhatPolicyMeans(const std::string& policy) {
  if (policy == "none") return "receivers only report spoofed mail";
  if (policy == "quarantine") return "receivers treat spoofed mail as spam";
  return "receivers reject spoofed mail";
}

std::string FirstDmarcRecord(const std::string& domain) {
  return format("v=DMARC1; p=none; rua=mailto:postmaster@{}", domain);
}

Finding UnusableDmarc(const Dmarc& found) {
  std::string why = format("there are {} DMARC records", found.records.size());
  std::string advice = FirstDmarcRecord(found.at);
  if (found.records.size() == 1) {
    why = Message(smtp::ParseDmarcRecord(found.records.front()).status());
    if (WithoutPastedQuotes(found.records.front()).data() != found.records.front().data()) {
      why = "a space or a quote precedes v=DMARC1";
    }
  }
  // Lenient receivers apply such a record already, and strict ones apply the valid one of two. The
  // advice keeps that policy and its report addresses.
  std::vector<std::string> kept;
  std::copy_if(found.records.begin(), found.records.end(), std::back_inserter(kept),
               smtp::IsDmarcRecord);
  if (found.records.size() == 1) kept = {RepairedDmarc(found.records.front())};
  if (kept.size() == 1 && smtp::ParseDmarcRecord(kept.front()).ok()) advice = kept.front();
  return {Verdict::kFail,
          "DMARC",
          "receivers ignore the record: " + why,
          {{"_dmarc." + found.at, "TXT", advice, true}}};
}

}  // namespace

Finding DmarcOf(const DomainFacts& facts, const Finding& spf, const Finding& dkim,
                smtp::DnsNotes& dns) {
  const Dmarc found = FindDmarc(facts.domain, dns);
  if (!found.known) {
    return {Verdict::kUnknown, "DMARC", "DNS lookup failed for _dmarc." + found.at, {}};
  }
  if (found.records.empty()) {
    return {Verdict::kFail,
            "DMARC",
            "no record: Gmail, Yahoo and Outlook reject bulk mail",
            {{"_dmarc." + facts.domain, "TXT", FirstDmarcRecord(facts.domain), false}}};
  }
  if (found.records.size() > 1 || !found.valid) return UnusableDmarc(found);
  const smtp::DmarcRecord& record = *found.valid;
  const std::string policy = PolicyFor(facts.domain, found, dns);
  const std::string weaker = policy == "reject" ? "quarantine" : "none";
  const std::string text =
      format("p={}{}{}: {}", policy, found.at == facts.domain ? "" : " of " + found.at,
             record.testing ? ", in test mode (t=y)" : "",
             WhatPolicyMeans(record.testing ? weaker : policy));
  // Receivers that follow RFC 7489 look only at the domain and at its registered domain.
  const bool is_overlooked =
      found.at != facts.domain && !DmarcAt(smtp::OrganisationalDomain(facts.domain), dns).valid;
  Finding finding{Verdict::kWarn, "DMARC", text, {}};
  if (is_overlooked) finding.publish = {InheritedDmarc(facts.domain, record)};
  if (Signs(dkim) && IsUnaligned(facts.domain, facts.signer, record.strict_dkim, dns)) {
    finding.text += format("; {} requires a key for this exact domain",
                           record.strict_dkim ? "adkim=s" : "alignment");
    finding.remedy = {"dkim add", {facts.domain}};
  } else if (dkim.verdict == Verdict::kFail && spf.verdict == Verdict::kFail) {
    const bool harmless = policy == "none";
    if (!harmless) finding.verdict = Verdict::kFail;
    finding.text = format("p={}: the domain's own mail {}, because both SPF and DKIM fail", policy,
                          harmless ? "does not pass" : "is treated as spoofed");
  } else if (is_overlooked) {
    finding.text += ", but those that predate RFC 9989 do not find that record";
  } else {
    finding.verdict = Verdict::kOk;
  }
  return finding;
}

std::optional<Finding> AlignmentOf(const DomainFacts& facts, const ReturnDomainFacts& returns,
                                   const Finding& dkim, smtp::DnsNotes& dns) {
  const std::optional<smtp::DmarcRecord> record = FindDmarc(facts.domain, dns).valid;
  if (!record || !IsUnaligned(facts.domain, returns.domain, record->strict_spf, dns)) {
    return std::nullopt;
  }
  const bool passes =
      Signs(dkim) && !IsUnaligned(facts.domain, facts.signer, record->strict_dkim, dns);
  return Finding{passes ? Verdict::kOk : Verdict::kWarn,
                 "DMARC",
                 format("the return domain {} is not aligned{}, so mail that uses it passes only "
                        "with an aligned DKIM signature",
                        returns.domain, record->strict_spf ? " (aspf=s)" : ""),
                 {},
                 returns.domain};
}

}  // namespace holdfast::node
