// node/replication/env/test_env.h
// TestEnv() makes a NodeEnv from the objects that a test cares about, in any order:
//
//   const NodeEnv env = TestEnv(clock_, groups_, NodeId(2));
//
// Each is recognized by its type. A number is the count of queue groups, a string the host name,
// and a Context the apply context. The other members are idle stand-ins, which live until the test
// program ends. Duties of `timers` and `background` run inside `env.duties.Tick()`.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <type_traits>

#include "node/common/metrics.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"

namespace holdfast::node {
namespace test_env {

struct StandIns {
  ManualClock clock{absl::UnixEpoch()};
  FakeGroups groups;
  FakePeers peers;
  PolicyHolder policy;
  RecordHolder records;
  FeatureLevel level{kBuildLevels, [](const absl::Status&) {}};
  LeaderTable leaders{1};
  NodeHealth health{leaders, 0};
  MetricRegistry registry;
  std::optional<Duties> duties;
  InlineContext at_once;
};

inline StandIns& NewStandIns() {
  static auto* const all = new std::deque<StandIns>;
  return all->emplace_back();
}

// The last of `given` that is a Wanted, or else `fallback`.
template <typename Wanted>
Wanted Pick(Wanted fallback) {
  return fallback;
}
template <typename Wanted, typename First, typename... Rest>
Wanted Pick(Wanted fallback, First& first, Rest&... rest) {
  if constexpr (std::is_convertible_v<First&, Wanted>) {
    return Pick<Wanted>(first, rest...);
  } else {
    static_assert(!std::is_base_of_v<std::remove_cvref_t<Wanted>, First>,
                  "the object is const or its base class is private: cast it");
    return Pick<Wanted>(fallback, rest...);
  }
}

}  // namespace test_env

template <typename... Given>
NodeEnv TestEnv(Given&&... given) {
  using test_env::Pick;
  test_env::StandIns& idle = test_env::NewStandIns();
  const Clock& clock = Pick<const Clock&>(idle.clock, given...);
  Groups& groups = Pick<Groups&>(idle.groups, given...);
  const FeatureLevel& level = Pick<const FeatureLevel&>(idle.level, given...);
  return {clock,
          Pick<NodeId>(NodeId(1), given...),
          Pick<std::string>("relay.test", given...),
          Pick<uint32_t>(1, given...),
          groups,
          Pick<Peers&>(idle.peers, given...),
          Pick<const PolicyHolder&>(idle.policy, given...),
          Pick<const RecordHolder&>(idle.records, given...),
          level,
          Pick<NodeHealth&>(idle.health, given...),
          Pick<MetricRegistry&>(idle.registry, given...),
          idle.duties.emplace(clock, level, groups, idle.registry),
          Pick<Context&>(idle.at_once, given...),
          idle.at_once,
          idle.at_once};
}

}  // namespace holdfast::node
