#include "node/runtime/cluster/rebuild_rules.h"

#include <gtest/gtest.h>

#include <functional>

namespace holdfast::node {
namespace {

struct RebuildQuestion {
  peer_call::Rebuild request;
  PolicySettings policy;
  RebuildFacts facts{NodeId(3),
                     {RowOfNode(NodeId(3), {}), RowOfNode(NodeId(2), {})},
                     {NodeId(1), NodeId(2), NodeId(3)},
                     {NodeId(1), NodeId(2)},
                     {{NodeId(1), {}}, {NodeId(2), {}}},
                     kSilenceBeforeRebuild,
                     absl::UnixEpoch() + absl::Hours(23)};

  absl::StatusCode Answer() const { return MayRebuild(request, facts, policy).code(); }
};

TEST(RebuildRulesTest, AnOperatorOverridesOnlyThePolicy) {
  using enum absl::StatusCode;
  const std::pair<absl::StatusCode, std::function<void(RebuildQuestion&)>> cases[] = {
      {kOk, [](auto&) {}},
      {kAborted, [](auto& q) { q.facts.silence = absl::Seconds(9); }},
      {kAborted, [](auto& q) { q.facts.running.erase(NodeId(2)); }},
      {kAborted, [](auto& q) { q.facts.running[NodeId(2)].set_store_damaged(true); }},
      {kAborted, [](auto& q) { q.facts.running[NodeId(2)].add_diverged(3); }},
      {kAborted, [](auto& q) { q.facts.rows[1].rebuild.phase = RebuildRow::Phase::kJoining; }},
      {kFailedPrecondition, [](auto& q) { q.facts.voters.erase(NodeId(2)); }},
      {kFailedPrecondition, [](auto& q) { q.facts.rows[0].removed = true; }},
      {kFailedPrecondition, [](auto& q) { q.facts.rows[1].replaces = NodeId(3); }},
      {kPermissionDenied,
       [](auto& q) {
         q.facts.rows[0].rebuild.count = 1;
         q.facts.rows[0].token = "admitted";
       }},
      {kAborted, [](auto& q) { q.facts.is_dispensable = false; }},
      {kAborted, [](auto& q) { q.facts.running[NodeId(2)].set_below_floor(true); }},
      {kPermissionDenied, [](auto& q) { q.policy.rebuilds_automatically = false; }},
  };
  for (const auto& one : cases) {
    RebuildQuestion question;
    one.second(question);
    EXPECT_EQ(question.Answer(), one.first) << &one - cases;
    question.request.set_actor("local:alice");
    question.request.set_again(true);
    EXPECT_EQ(question.Answer(), one.first == kPermissionDenied ? kOk : one.first) << &one - cases;
  }
}

}  // namespace
}  // namespace holdfast::node
