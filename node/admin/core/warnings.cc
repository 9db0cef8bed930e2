#include "node/admin/core/warnings.h"

#include <algorithm>

#include "base/text.h"
#include "node/outbound/reputation/pause_store.h"
#include "node/replication/control/pauses.h"
#include "node/security/auth/users.h"
#include "proto/admin.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kWarnBefore = absl::Hours(30 * 24);

}  // namespace

absl::Time SecretEnds(const RecordRow& row) {
  record::Secret secret;
  (void)secret.ParseFromString(RecordStore::OpenPart(row));
  return secret.expires_us() == 0 ? absl::InfiniteFuture()
                                  : absl::FromUnixMicros(secret.expires_us());
}

std::vector<std::string> SecretWarnings(const RecordSnapshot& records, absl::Time now) {
  std::vector<std::string> warnings;
  for (const RecordRow& row : records.All(kSecretKind)) {
    const absl::Time expires = SecretEnds(row);
    if (expires > now + kWarnBefore) continue;
    const int64_t days = absl::ToInt64Hours(expires - now) / 24;
    warnings.push_back(
        expires <= now
            ? format("the secret {} has expired: set a new value", row.name)
            : format("the secret {} expires in {} day{}", row.name, days, days == 1 ? "" : "s"));
  }
  return warnings;
}

std::vector<std::string> UserWarnings(const RecordSnapshot& records) {
  std::vector<std::string> warnings;
  for (const RecordRow& row : records.All(kUserKind)) {
    const record::User user = FindUser(records, row.name).value_or(record::User());
    if (!user.stopped_by_itself()) continue;
    warnings.push_back(
        format("{0} is suspended: {1}; run `holdfast user start {0}` to let it send again",
               row.name, user.stopped_reason()));
  }
  return warnings;
}

std::vector<std::string> PauseWarnings(const PolicySnapshot& policy, absl::Time now) {
  std::vector<std::string> warnings;
  if (policy.pauses() == nullptr) return warnings;
  for (const Pause& pause : policy.pauses()->records()) {
    if (!pause.Holds(now)) continue;
    if (!pause.mail.stops_mail()) {
      const char* const state = pause.mail.avoided_for.empty() ? "is paused" : "is avoided";
      warnings.push_back(format("{} {}: {}; see `holdfast action list`", pause.TargetText(),
                                pause.mail.is_fault ? "refuses this relay" : state, pause.reason));
      continue;
    }
    const std::string until =
        pause.is_tested()
            ? "a trial succeeds"
            : absl::FormatTime("%Y-%m-%d %H:%M UTC", pause.until, absl::UTCTimeZone());
    warnings.push_back(pause.mail.is_everybodys()
                           ? format("delivery to {} is paused until {}: {}", pause.TargetText(),
                                    until, pause.Because())
                           : format("delivery of mail from {} is paused until {}: {}",
                                    pause.TargetText(), until, pause.Because()));
  }
  if (PauseStore::IsFull(policy.pauses().get(), now)) {
    warnings.insert(warnings.begin(),
                    "no further automatic pause can begin, because too many are in force; see "
                    "`holdfast action list`");
  }
  return warnings;
}

std::vector<std::string> MemberWarnings(const admin::ClusterStatusResponse& cluster) {
  std::vector<std::string> warnings;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    if (std::ranges::count(node.diverged_node_ids(), cluster.node_id()) > 0) {
      warnings.push_back(
          format("the history of node {} differs from this node's; see `holdfast cluster status`",
                 node.node_id()));
    } else if (node.stalled() && node.diverged_node_ids().empty()) {
      warnings.push_back(
          format("node {} has stalled replication; see `holdfast cluster status`", node.node_id()));
    }
    if (node.store_damaged() && node.node_id() != cluster.node_id()) {
      warnings.push_back(format("node {} has a damaged store; see `holdfast cluster scrub --watch`",
                                node.node_id()));
    }
    if (node.state() != admin::SILENT || node.awaited()) continue;
    warnings.push_back(
        format("node {} does not answer; see `holdfast cluster status`", node.node_id()));
  }
  return warnings;
}

}  // namespace holdfast::node
