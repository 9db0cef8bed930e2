#include "node/runtime/cluster/rebuild_rules.h"

#include <algorithm>

namespace holdfast::node {
namespace {

absl::Status CheckRebuildSource(NodeId member, const RebuildFacts& facts) {
  const auto refuse = [member](const char* state) {
    return MakeStatus(absl::StatusCode::kAborted, "a rebuild needs all other nodes, and node {} {}",
                      member.value(), state);
  };
  if (RowOfNode(member, facts.rows).rebuild.phase != RebuildRow::Phase::kNone)
    return refuse("is being rebuilt");
  const auto is_intact = [&facts](NodeId voter) {
    return voter != facts.node && facts.running.contains(voter) &&
           !facts.running.at(voter).store_damaged();
  };
  const bool has_quorum =
      2 * std::ranges::count_if(facts.voters, is_intact) > std::ssize(facts.voters);
  const auto found = facts.running.find(member);
  if (found == facts.running.end())
    return refuse(has_quorum ? "is down; start or replace it"
                             : "is down or out of service; if its store is lost too, see "
                               "docs/runbooks/lost-majority.md");
  // It stops if a snapshot reads the damaged rows.
  if (found->second.store_damaged() && !has_quorum) return refuse("has a damaged store");
  if (found->second.below_floor()) return refuse("has a full disk");
  if (found->second.cannot_replicate()) return refuse("does not replicate");
  if (!found->second.diverged().empty()) return refuse("has found different histories");
  return absl::OkStatus();
}

}  // namespace

absl::Status MayRebuild(const peer_call::Rebuild& request, const RebuildFacts& facts,
                        const PolicySettings& policy) {
  const NodeRow own = RowOfNode(facts.node, facts.rows);
  if (own.removed ||
      (!facts.voters.contains(facts.node) && own.rebuild.phase == RebuildRow::Phase::kNone))
    return absl::FailedPreconditionError("the node is not a voter of the cluster");
  const auto replaces_it = [&](const NodeRow& row) {
    return !row.removed && row.replaces == facts.node;
  };
  if (std::ranges::any_of(facts.rows, replaces_it) || IsReplacing(facts.node, facts.rows))
    return absl::FailedPreconditionError("the node is part of a replacement");
  if (facts.voters.size() - facts.voters.count(facts.node) < 2)
    return absl::FailedPreconditionError("a rebuild needs a cluster of at least three nodes");
  if (!policy.rebuilds_automatically && request.actor().empty())
    return absl::PermissionDeniedError("the policy turns rebuild.automatic off");
  const absl::Duration ago =
      absl::AbsDuration(facts.now - absl::FromUnixMicros(own.rebuild.began_us));
  if (own.rebuild.count > 0 && !own.token.empty() && ago < policy.rebuild_interval_min &&
      !request.again()) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "the node was already rebuilt within {}, so its disk may be failing; `node "
                      "rebuild --again` overrides this",
                      absl::FormatDuration(policy.rebuild_interval_min));
  }
  for (const NodeId member : facts.members)
    HOLDFAST_RETURN_IF_ERROR(CheckRebuildSource(member, facts));
  if (!facts.is_dispensable)
    return absl::AbortedError("a group has no leader, or too few other voters");
  if (facts.silence >= kSilenceBeforeRebuild) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kAborted,
                    "a rebuild begins when no process of this node has sent a heartbeat for {}",
                    absl::FormatDuration(kSilenceBeforeRebuild));
}

}  // namespace holdfast::node
