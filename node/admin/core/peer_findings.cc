#include "node/admin/core/peer_findings.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/utf8.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/core/utf8_sanitizer.h"
#include "node/common/guarded_clock.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/replication/peers/peer_calls.h"
#include "node/runtime/cluster/cluster_view.h"
#include "node/security/outbound_auth/login_name.h"

namespace holdfast::node {
namespace {

// A peer cannot parse a heartbeat with invalid UTF-8, and reasons quote remote hosts.
std::string FindingText(std::string text) {
  text.resize(std::min(text.size(), kBeatTextBytesMax));
  for (char& c : text) {
    if (static_cast<unsigned char>(c) >= 0x80) c = '?';
  }
  return text;
}

void AddAddressProblems(const RefusedLoginMap& logins, const RouteSettings& route,
                        std::vector<Problem>* problems) {
  const std::string prefix = FindingText(LoginNameFrom(route, ""));
  for (const auto& [login, why] : logins) {
    if (!login.starts_with(prefix) || std::ranges::contains(*problems, why, &Problem::text))
      continue;
    problems->push_back(
        {Problem::kAddressLoginRefused, HostPortName(route.host, route.port), why, {"pool list"}});
  }
}

}  // namespace

std::vector<Problem> LocalProblems(const LocalSources& sources) {
  std::vector<Problem> all = sources.health.Problems();
  all.push_back({Problem::kClockJump, "", ProcessClock().Warning()});
  all.push_back({Problem::kUnknownAddresses, "", sources.own_hosts.warning()});
  all.push_back({Problem::kNoDnssec, "", DnssecWarning(sources.dnssec), {"node restart"}, ""});
  if (sources.history != nullptr)
    all.push_back({Problem::kHistorySuspended, "", sources.history->Warning()});
  std::erase_if(all, [](const Problem& one) { return one.text.empty(); });
  for (Problem& one : sources.certificates.Problems()) all.push_back(std::move(one));
  return all;
}

void AddFindings(const std::vector<Problem>& problems, const RefusedLoginMap& logins,
                 peer_call::Beat* beat) {
  for (const Problem& problem : problems) {
    if (static_cast<size_t>(beat->warnings_size()) == kFindingsMax) break;
    beat->add_warnings(FindingText(problem.Warning()));
    admin::NodeProblem message = ProblemMessage(problem);
    message.set_text(FindingText(problem.text));
    SanitizeStrings(&message);
    beat->add_problems(message.SerializeAsString());
  }
  for (const auto& [login, reason] : logins) {
    if (static_cast<size_t>(beat->refused_logins_size()) == kFindingsMax) break;
    peer_call::RefusedLogin& one = *beat->add_refused_logins();
    one.set_login(FindingText(login));
    one.set_reason(FindingText(reason));
  }
}

peer_call::Absence AbsenceOf(const Problem& problem) {
  peer_call::Absence absence;
  absence.set_kind(std::string(TraitsOf(problem.kind).name));
  absence.set_text(MendUtf8(CutUtf8(problem.text, kAbsenceBytesMax / 4)));
  absence.set_remedy(RemedyMessage(problem.remedy).SerializeAsString());
  return absence;
}

RefusedLoginMap RefusedLogins(const ProviderAuthGate& gate, const NodeHealth& health,
                              const PolicySnapshot& policy, const BeatTable& beats,
                              absl::Duration now) {
  RefusedLoginMap logins;
  for (auto& [login, reason] : gate.Refused(policy)) logins[FindingText(login)] = std::move(reason);
  if (!health.cannot_lead().empty()) logins.clear();
  for (const auto& [node, heard] : beats.All()) {
    if (now - heard.heard >= kSilentAfter || !heard.beat.fitness().cannot_lead().empty()) continue;
    for (const peer_call::RefusedLogin& one : heard.beat.refused_logins()) {
      logins.try_emplace(one.login(), one.reason());
    }
  }
  return logins;
}

std::vector<Problem> LoginProblems(const RefusedLoginMap& logins, const PolicySnapshot& policy) {
  std::vector<Problem> problems;
  if (logins.empty()) return problems;
  for (const auto& [key, route] : policy.settings().routes) {
    // The problem of a fallback in use names its cause.
    if (!route.login || policy.FallbackRecord(route, "") != nullptr) continue;
    // No mail waits for an idle fallback. The doctor warns of its login.
    if (route.is_fallback && policy.fallbacks_in_use() == 0) continue;
    const auto found = logins.find(FindingText(LoginName(route)));
    if (found == logins.end()) {
      AddAddressProblems(logins, route, &problems);
      continue;
    }
    const std::string text = format("mail is deferred: {}", found->second);
    if (std::ranges::contains(problems, text, &Problem::text)) continue;
    // An OAuth login has several secrets, and the text says which one is at fault.
    const std::string& secret = route.login->password_secret;
    problems.push_back({Problem::kLoginRefused, secret, text,
                        secret.empty() ? Remedy{"secret list"} : Remedy{"secret set", {secret}},
                        ""});
  }
  return problems;
}

std::optional<WaitText> LoginWait(const RefusedLoginMap& logins, const RouteSettings& route) {
  if (!route.login) return std::nullopt;
  const auto found = logins.find(FindingText(LoginName(route)));
  if (found == logins.end()) return std::nullopt;
  admin::Delay delay;
  delay.set_kind(admin::Delay::BACKOFF);
  delay.set_subject("next hop " + HostPortName(route.host, route.port));
  delay.set_reason(found->second);
  const std::string what = format("{}: {}", delay.subject(), delay.reason());
  return WaitText{format("waits for {}", what), what, std::nullopt, delay};
}

}  // namespace holdfast::node
