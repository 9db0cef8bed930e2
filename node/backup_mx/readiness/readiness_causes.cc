#include "node/backup_mx/readiness/readiness_causes.h"

#include <absl/strings/str_join.h>

#include <algorithm>
#include <set>

#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::node {
namespace {

constexpr size_t kCauseTextBytesMax = 600;
constexpr int kDomainsInTextMax = 3;
constexpr std::string_view kOtherCauses = "others";

bool NamesDomain(const readiness::Cause& cause, const std::string& domain) {
  return std::ranges::binary_search(cause.domains(), domain);
}

readiness::Cause CauseOfFinding(const ReadinessFinding& finding) {
  readiness::Cause cause;
  cause.set_key(MendUtf8(finding.cause.substr(0, kCauseTextBytesMax)));
  cause.set_subject(finding.subject);
  cause.set_is_unreachable(finding.is_unreachable);
  cause.set_text(MendUtf8(finding.text.substr(0, kCauseTextBytesMax)));
  cause.mutable_node_ids()->Assign(finding.nodes.begin(), finding.nodes.end());
  return cause;
}

bool IsUndecided(const readiness::Cause& cause, const ReadinessReport& report) {
  bool any = false;
  std::set<uint64_t> untested;
  for (const ReadinessFinding& one : report.findings) {
    if (one.verdict != Verdict::kUnknown || one.subject != cause.subject()) continue;
    any = true;
    untested.insert(one.nodes.begin(), one.nodes.end());
  }
  return any &&
         std::ranges::all_of(cause.node_ids(), [&](uint64_t id) { return untested.contains(id); });
}

// The entry of `cause` in `failures`, which is made if there is none.
readiness::Cause& EntryOfCause(readiness::Cause cause, readiness::Failures* failures) {
  auto& all = *failures->mutable_causes();
  const auto find = [&] { return std::ranges::find(all, cause.key(), &readiness::Cause::key); };
  if (find() == all.end() && all.size() >= kCausesMax) {
    cause.Clear();
    cause.set_key(std::string(kOtherCauses));
    cause.set_text("there are further causes");
  }
  const auto found = find();
  readiness::Cause& entry = found == all.end() ? *all.Add() : *found;
  // The text may quote a reply about a domain that has recovered.
  if (entry.domains().empty()) {
    cause.clear_domains();
    cause.set_more_domains(entry.more_domains());
    entry = std::move(cause);
  }
  return entry;
}

void AddToCause(const readiness::Cause& cause, const std::string& domain, CheckOccasion occasion,
                readiness::Failures* failures) {
  readiness::Cause& entry = EntryOfCause(cause, failures);
  if (NamesDomain(entry, domain)) return;
  if (entry.domains_size() < kNamedDomainsMax) {
    entry.add_domains(domain);
    std::sort(entry.mutable_domains()->begin(), entry.mutable_domains()->end());
  } else if (occasion == CheckOccasion::kAllDomains) {
    entry.set_more_domains(entry.more_domains() + 1);
  } else if (entry.more_domains() == 0) {
    failures->clear_checked_us();
  }
}

}  // namespace

void NoteReadiness(const readiness::Failures& before, const std::vector<ReadinessReport>& reports,
                   CheckOccasion occasion, readiness::Failures* failures) {
  for (const ReadinessReport& report : reports) {
    for (readiness::Cause& cause : *failures->mutable_causes()) {
      auto& domains = *cause.mutable_domains();
      const auto found = std::ranges::find(domains, report.domain);
      if (found != domains.end()) domains.erase(found);
    }
    bool was_failing = false;
    for (const readiness::Cause& cause : before.causes()) {
      if (!NamesDomain(cause, report.domain)) continue;
      was_failing = true;
      if (IsUndecided(cause, report)) AddToCause(cause, report.domain, occasion, failures);
    }
    if (occasion == CheckOccasion::kAfterChange && !was_failing) continue;
    for (const ReadinessFinding& one : report.findings) {
      if (one.verdict == Verdict::kFail)
        AddToCause(CauseOfFinding(one), report.domain, occasion, failures);
    }
  }
  auto& causes = *failures->mutable_causes();
  for (auto cause = causes.begin(); cause != causes.end();) {
    // Those that were only counted may have recovered with the named ones.
    if (cause->more_domains() > 0 && cause->domains_size() < kNamedDomainsMax)
      failures->clear_checked_us();
    cause = cause->domains().empty() ? causes.erase(cause) : cause + 1;
  }
}

std::vector<std::string> NamedDomains(const readiness::Failures& failures) {
  std::set<std::string> all;
  for (const readiness::Cause& cause : failures.causes())
    all.insert(cause.domains().begin(), cause.domains().end());
  return {all.begin(), all.end()};
}

std::vector<Problem> ReadinessProblems(const readiness::Failures& failures) {
  std::vector<Problem> problems;
  for (const readiness::Cause& cause : failures.causes()) {
    if (cause.domains().empty()) continue;
    const int shown = std::min(cause.domains_size(), kDomainsInTextMax);
    const uint32_t more =
        static_cast<uint32_t>(cause.domains_size() - shown) + cause.more_domains();
    std::string names =
        absl::StrJoin(cause.domains().begin(), cause.domains().begin() + shown, ", ");
    // Only a check of all domains counts those beyond the named ones.
    const bool is_minimum = cause.domains_size() == kNamedDomainsMax && cause.more_domains() == 0;
    if (more > 0) names += format(" and {}{} more", is_minimum ? "at least " : "", more);
    const bool is_single = shown == 1 && more == 0;
    problems.push_back(
        {Problem::kDomainNotReady, is_single ? names : "",
         format("{} {} not ready: {}", names, is_single ? "is" : "are", cause.text()),
         is_single ? Remedy{"domain check", {names}}
                   : Remedy{"domain check", {}, {{"all"}, {"problems"}}}});
  }
  return problems;
}

}  // namespace holdfast::node
