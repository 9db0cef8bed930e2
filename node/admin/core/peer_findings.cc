#include "node/admin/core/peer_findings.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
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

}  // namespace

std::vector<std::string> LocalWarnings(const LocalSources& sources) {
  std::vector<std::string> all = {
      sources.own_hosts.warning(),   sources.health.cannot_lead(),
      sources.health.slow_link(),    ProcessClock().Warning(),
      DnssecWarning(sources.dnssec), sources.history != nullptr ? sources.history->Warning() : ""};
  all.push_back(sources.health.duplicate_node());
  all.push_back(sources.health.outbound_fault());
  all.push_back(sources.health.store_damage());
  all.push_back(sources.health.backup().warning);
  all.push_back(sources.health.unapplied_policy());
  std::erase(all, "");
  for (std::string& one : sources.certificates.Warnings()) all.push_back(std::move(one));
  return all;
}

void AddFindings(const std::vector<std::string>& warnings, const RefusedLoginMap& logins,
                 peer_call::Beat* beat) {
  for (const std::string& warning : warnings) {
    if (static_cast<size_t>(beat->warnings_size()) == kFindingsMax) break;
    beat->add_warnings(FindingText(warning));
  }
  for (const auto& [login, reason] : logins) {
    if (static_cast<size_t>(beat->refused_logins_size()) == kFindingsMax) break;
    peer_call::RefusedLogin& one = *beat->add_refused_logins();
    one.set_login(FindingText(login));
    one.set_reason(FindingText(reason));
  }
}

RefusedLoginMap RefusedLogins(const ProviderAuthGate& gate, const PolicySnapshot& policy,
                              const BeatTable& beats, absl::Duration now) {
  RefusedLoginMap logins;
  for (auto& [login, reason] : gate.Refused(policy)) logins[FindingText(login)] = std::move(reason);
  for (const auto& [node, heard] : beats.All()) {
    if (now - heard.heard >= kSilentAfter) continue;
    for (const peer_call::RefusedLogin& one : heard.beat.refused_logins()) {
      logins.try_emplace(one.login(), one.reason());
    }
  }
  return logins;
}

std::vector<std::string> LoginWarnings(const RefusedLoginMap& logins) {
  std::vector<std::string> warnings;
  for (const auto& [login, reason] : logins) {
    std::string text = format("mail is deferred: {}", reason);
    if (std::find(warnings.begin(), warnings.end(), text) == warnings.end()) {
      warnings.push_back(std::move(text));
    }
  }
  return warnings;
}

std::optional<WaitText> LoginWait(const RefusedLoginMap& logins, const RouteSettings& route) {
  if (!route.login) return std::nullopt;
  const auto found = logins.find(FindingText(LoginName(route)));
  if (found == logins.end()) return std::nullopt;
  const std::string what =
      format("next hop {}: {}", HostPortName(route.host, route.port), found->second);
  return WaitText{format("waits for {}", what), what, std::nullopt};
}

}  // namespace holdfast::node
