#include "node/replication/env/restrictions.h"

namespace holdfast::node {

Restriction FindRestriction(const NodeFacts& facts, Activity activity) {
  constexpr auto kAccept = static_cast<unsigned>(Activity::kAccept);
  constexpr auto kCommit = static_cast<unsigned>(Activity::kCommit);
  constexpr auto kDeliver = static_cast<unsigned>(Activity::kDeliver);
  constexpr auto kExpire = static_cast<unsigned>(Activity::kExpire);
  constexpr unsigned kFenced = kAccept | kDeliver | kExpire;
  struct Rule {
    Restriction restriction;
    bool holds;
    unsigned forbids;
  };
  using enum Restriction;
  const MembershipFacts& member = facts.membership;
  const std::optional<ControlKnowledge>& control = member.control;
  const Rule rules[] = {
      {kStopping, facts.stopping, kAccept},
      // What a removed node still commits is in the cluster's queue. On the old side of a recovery
      // it would never be delivered.
      {kRemoved, member.removed, kFenced},
      {kSuperseded, member.recovered_member != NodeId{}, kFenced | kCommit},
      {kNoSpace, facts.no_space, kAccept},
      {kStarting, facts.starting, kAccept},
      {kOldMember, facts.has_old_member, kFenced | kCommit},
      {kStoreOnly, facts.store_only, kAccept | kDeliver},
      {kDrained, facts.drained, kAccept},
      {kDiskReserve, facts.disk_reserve_reached, kAccept},
      {kDiskBehind, facts.disk_behind, kAccept},
      {kDiverged, facts.diverged_from != NodeId{}, kFenced},
      {kOtherFormation, facts.no_leader && member.member_of_other_formation != NodeId{}, kAccept},
      {kCannotReplicate, facts.cannot_replicate, kAccept},
      {kNoPolicy, facts.policy_pending, kFenced},
      {kNoQuorum, facts.no_leader, kAccept},
      {kCatchingUp, control && control->IsCatchingUp(facts.now), kFenced},
      {kOutdated, control && !control->IsCurrent(facts.now), kFenced},
      {kClockOff, facts.clock_off, kFenced | kCommit},
      {kBelowMinimumLevel, facts.below_minimum_level, kFenced | kCommit},
      {kNoSecrets, facts.no_secrets, kAccept},
      {kClusterSpace, facts.cluster_space_short, kAccept},
      {kOverloaded, facts.overloaded, kAccept},
      {kClockUnconfirmed, facts.clock_unconfirmed, kDeliver | kExpire},
      // Accepted mail can be salvaged, but a repeated delivery cannot be undone.
      {kAwaitsMembers, member.awaits_members, kDeliver | kExpire},
  };
  for (const Rule& rule : rules) {
    if (rule.holds && (rule.forbids & static_cast<unsigned>(activity)) != 0)
      return rule.restriction;
  }
  return kNone;
}

}  // namespace holdfast::node
