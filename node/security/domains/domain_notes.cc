#include "node/security/domains/domain_notes.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::node {
namespace {

constexpr size_t kProblemsMax = 1000;
constexpr size_t kTextBytesMax = 200;

// The first failed check, or empty.
std::string ProblemIn(const std::vector<Finding>& findings) {
  const auto found = std::find_if(findings.begin(), findings.end(),
                                  [](const Finding& one) { return one.verdict == Verdict::kFail; });
  if (found == findings.end()) return "";
  // The text may quote a DNS record with arbitrary bytes.
  return MendUtf8(format("{}: {}", found->subject, found->text).substr(0, kTextBytesMax));
}

}  // namespace

DomainCheckUpdate NextDomainCheck(const record::DomainCheck& before,
                                  const std::vector<DomainReport>& reports, bool all,
                                  absl::Time now) {
  std::map<std::string, std::string> known;
  for (const record::DomainProblem& one : before.problems()) known[one.domain()] = one.text();
  std::map<std::string, std::string> next;
  if (!all) next = known;
  DomainCheckUpdate updates;
  for (const DomainReport& report : reports) {
    std::string problem = ProblemIn(report.findings);
    const auto was = known.find(report.domain);
    const bool unsure =
        std::any_of(report.findings.begin(), report.findings.end(),
                    [](const Finding& one) { return one.verdict == Verdict::kUnknown; });
    if (problem.empty() && unsure && was != known.end()) problem = was->second;
    if (problem.empty()) {
      next.erase(report.domain);
      if (was != known.end()) updates.recovered.push_back(report.domain);
      continue;
    }
    next[report.domain] = problem;
    if (was != known.end()) continue;
    record::DomainProblem& one = updates.broken.emplace_back();
    one.set_domain(report.domain);
    one.set_text(problem);
  }
  updates.now = before;
  updates.now.clear_problems();
  if (all) {
    updates.now.set_checked_us(absl::ToUnixMicros(now));
    updates.now.set_domains(static_cast<uint32_t>(reports.size()));
  }
  updates.now.set_problems_total(static_cast<uint32_t>(next.size()));
  for (auto& [domain, text] : next) {
    if (updates.now.problems_size() == static_cast<int>(kProblemsMax)) break;
    record::DomainProblem& one = *updates.now.add_problems();
    one.set_domain(domain);
    one.set_text(text);
  }
  return updates;
}

}  // namespace holdfast::node
