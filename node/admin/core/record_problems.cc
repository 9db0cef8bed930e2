#include "node/admin/core/record_problems.h"

#include <algorithm>

#include "base/text.h"
#include "node/admin/core/problem_kinds.h"
#include "node/common/cluster_health.h"
#include "node/outbound/outcomes/pause_store.h"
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

std::vector<Problem> SecretProblems(const RecordSnapshot& records, absl::Time now) {
  std::vector<Problem> problems;
  for (const RecordRow& row : records.All(kSecretKind)) {
    const absl::Time expires = SecretEnds(row);
    if (expires > now + kWarnBefore) continue;
    const int64_t days = absl::ToInt64Hours(expires - now) / 24;
    problems.push_back(
        {Problem::kSecretExpires,
         row.name,
         expires <= now
             ? format("the secret {} has expired: set a new value", row.name)
             : format("the secret {} expires in {} day{}", row.name, days, days == 1 ? "" : "s"),
         {"secret set", {row.name}},
         ""});
  }
  return problems;
}

std::vector<Problem> UserProblems(const RecordSnapshot& records) {
  std::vector<Problem> problems;
  for (const RecordRow& row : records.All(kUserKind)) {
    const record::User user = FindUser(records, row.name).value_or(record::User());
    if (!user.stopped_by_itself()) continue;
    const Remedy remedy{"user start", {row.name}};
    problems.push_back({Problem::kUserSuspended, row.name,
                        format("{} is paused: {}", row.name, user.stopped_reason()), remedy,
                        "; to let it send again, run "});
  }
  return problems;
}

Problem ProblemOfPause(const Pause& pause) {
  const PausedMail& mail = pause.mail;
  const std::string place = mail.place == "*" ? "" : mail.place;
  const auto action = [&](Problem::Kind kind, std::string_view state) {
    return Problem{
        kind, place, format("{} {}: {}", pause.TargetText(), state, pause.reason), {"action list"}};
  };
  if (mail.is_fault) return action(Problem::kRouteFault, "refuses this relay");
  if (!mail.avoided_for.empty()) return action(Problem::kHostAvoided, "is avoided");
  if (pause.diverts()) return action(Problem::kFallbackInUse, "has failed");
  if (!mail.stops_mail())
    return action(pause.is_path_fault() ? Problem::kDeliveriesStall : Problem::kAddressPaused,
                  "is paused");
  const std::string until =
      pause.is_tested() ? "a trial succeeds"
                        : absl::FormatTime("%Y-%m-%d %H:%M UTC", pause.until, absl::UTCTimeZone());
  return {
      pause.actor == kPausedByNode ? Problem::kAutomaticPause : Problem::kOperatorPause, place,
      format("delivery {} {} is paused until {}: {}", mail.is_everybodys() ? "to" : "of mail from",
             pause.TargetText(), until, pause.Because()),
      mail.Resume(), ""};
}

static bool IsCoveredByFallback(const Pause& pause, const PolicySnapshot& policy) {
  const PausedMail& mail = pause.mail;
  if (policy.fallbacks_in_use() == 0 || pause.actor != kPausedByNode || !mail.is_everybodys() ||
      pause.diverts())
    return false;
  bool is_configured = false;
  for (const auto& [key, route] : policy.settings().routes) {
    if (route.kind == NextHopKind::kMx || mail.kind != PausedKind::kNextHop ||
        FallbackScope(route, "").place != mail.place)
      continue;
    if (policy.FallbackRecord(route, "") == nullptr) return false;
    is_configured = true;
  }
  if (is_configured || !pause.test) return is_configured;
  const std::string& destination =
      mail.kind == PausedKind::kDestination ? mail.place : pause.test->destination;
  const RouteSettings& first = policy.FirstRouteFor(destination, pause.test->sender);
  return first.kind == NextHopKind::kMx && policy.FallbackRecord(first, destination) != nullptr;
}

bool IsCoveredByOtherAction(const Pause& pause, const PolicySnapshot& policy, absl::Time now) {
  std::vector<const Pause*> there;
  if (pause.mail.is_fault && pause.test)
    policy.pauses()->At(PausedKind::kNextHop, pause.mail.place, &there);
  return IsCoveredByFallback(pause, policy) || std::ranges::any_of(there, [&](const Pause* one) {
           return one->is_tested() && !one->diverts() && one->Holds(now) &&
                  one->test->cause == pause.test->cause;
         });
}

std::vector<Problem> PauseProblems(const PolicySnapshot& policy, absl::Time now) {
  std::vector<Problem> problems;
  if (policy.pauses() == nullptr) return problems;
  for (const Pause& pause : policy.pauses()->records()) {
    if (pause.Holds(now) && !IsCoveredByOtherAction(pause, policy, now))
      problems.push_back(ProblemOfPause(pause));
  }
  if (PauseStore::IsFull(policy.pauses().get(), now)) {
    problems.insert(problems.begin(),
                    {Problem::kPausesFull,
                     "",
                     "no further automatic pause can begin, because too many are in force",
                     {"action list"}});
  }
  return problems;
}

std::string WithConnectionError(const std::string& text, const admin::ClusterNode& node) {
  return node.connection_error().empty() ? text : format("{} ({})", text, node.connection_error());
}

std::optional<Problem> CauseOfSilence(const admin::ClusterNode& node) {
  for (const admin::NodeProblem& one : node.problems()) {
    Problem problem = ProblemOfNode(node.node_id(), one);
    if (problem.kind == Problem::kRebuilding) return problem;
    if (problem.kind == Problem::kReplicationStalled) continue;
    if (problem.kind == Problem::kStoreUnusable && problem.remedy.verb.empty()) {
      const std::string host = node.hostname().empty() ? "HOST" : node.hostname();
      problem.remedy = {"cluster replace", {}, {{"node", problem.target}, {"new-node", host}}};
    }
    // Of two nodes that refuse each other, either may be at fault.
    problem.text.insert(
        0, problem.kind == Problem::kNodeRefused ? "not connected: " : "out of service: ");
    if (TraitsOf(problem.kind).origin == ProblemTraits::kNodes) return problem;
  }
  return std::nullopt;
}

std::vector<Problem> MemberProblems(const admin::ClusterStatusResponse& cluster) {
  std::vector<Problem> problems;
  const Remedy status{"cluster status"};
  if (const std::string loss = QuorumLoss(cluster); !loss.empty())
    problems.push_back({Problem::kNoQuorum, "", loss, status, ""});
  for (const admin::ClusterNode& node : cluster.nodes()) {
    const std::string id = std::to_string(node.node_id());
    if (std::ranges::contains(node.diverged_node_ids(), cluster.node_id())) {
      problems.push_back({Problem::kHistoriesDiffer, id,
                          format("the history of node {} differs from this node's", id), status});
    } else if (node.stalled() && node.diverged_node_ids().empty()) {
      problems.push_back({Problem::kReplicationStalled, id,
                          format("node {} has stalled replication", id), status});
    }
    if (node.store_damaged() && node.node_id() != cluster.node_id()) {
      problems.push_back({Problem::kStoreDamage,
                          id,
                          format("node {} has a damaged store", id),
                          {"cluster scrub", {}, {{"watch"}}}});
    }
    if (node.rebuild_steps_left() > 0 && node.state() != admin::SILENT &&
        node.node_id() != cluster.node_id())
      problems.push_back(
          {Problem::kRebuilding, id, format("node {} is being rebuilt", id), status});
    if (node.state() != admin::SILENT || node.awaited()) continue;
    const std::optional<Problem> cause = CauseOfSilence(node);
    problems.push_back({Problem::kNodeSilent, id,
                        cause ? format("node {}: {}", id, cause->text)
                              : WithConnectionError(format("node {} does not answer", id), node),
                        status});
  }
  return problems;
}

}  // namespace holdfast::node
