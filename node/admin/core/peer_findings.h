// node/admin/core/peer_findings.h
// Problems that only one node can observe: its own warnings, and provider logins that were refused
// at its attempts. They travel in the status heartbeat, so that every node reports them.
// Threads: any; everything that is passed in is thread-safe.
// Limits:  a heartbeat carries kFindingsMax of each kind.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "node/admin/explain/wait_text.h"
#include "node/common/problem.h"
#include "node/config/settings.h"
#include "node/outbound/delivery/dnssec_status.h"
#include "node/outbound/delivery/own_hosts.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_health.h"
#include "node/replication/peers/beat_table.h"
#include "node/runtime/history/history.h"
#include "node/security/outbound_auth/provider_auth_gate.h"
#include "node/security/tls/certificates.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

inline constexpr size_t kFindingsMax = 8;

struct LocalSources {
  const OwnHostRegistry& own_hosts;
  const NodeHealth& health;
  const Certificates& certificates;
  const smtp::DnssecWatch* dnssec;  // May be null.
  const History* history;           // May be null.
};

// Problems of this node alone.
std::vector<Problem> LocalProblems(const LocalSources& sources);

void AddFindings(const std::vector<Problem>& problems, const RefusedLoginMap& logins,
                 peer_call::Beat* beat);

// The refused logins of this node and of all peers that are not silent. No mail waits for a node
// that cannot lead, so its logins are left out. `now` is Clock::SinceBoot().
RefusedLoginMap RefusedLogins(const ProviderAuthGate& gate, const NodeHealth& health,
                              const PolicySnapshot& policy, const BeatTable& beats,
                              absl::Duration now);

// One for each distinct reason.
std::vector<Problem> LoginProblems(const RefusedLoginMap& logins, const PolicySnapshot& policy);

// The delay of mail on this route, if its login is refused.
std::optional<WaitText> LoginWait(const RefusedLoginMap& logins, const RouteSettings& route);

// For a node that sends no heartbeats because of `problem`.
peer_call::Absence AbsenceOf(const Problem& problem);

}  // namespace holdfast::node
