// node/bulk/expansion/mailing_duties.h
// MailingDuties proposes what mailing_planner.h decides, for the groups that this node leads.
//
// It looks at a mailing as soon as any group reports a change of it, and keeps looking while there
// is work. It also goes round all active mailings, so a new leader finds them, and nothing depends
// on what it remembers.
//
// Expansion, sweeps and purges yield to other commands. A node has at most kLargeWritesMax of them
// in flight, and if they take longer than a tick, it waits as long again before the next ones.
//
// A cluster that never had a mailing pays one read for each group every 100 ms.
// Threads:  two duties of the apply context.
// Lifetime: everything in Parts outlives it; the apply context is stopped before it is destroyed.
// Errors:   a lost or refused proposal is planned anew after a second. A damaged batch is fetched
//           from another node; if none has it, the group's expansion stops until it is cancelled.
// Limits:   kWorkMax pairs of group and mailing are remembered, and 32 are planned per tick.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {

class RecordHolder;
struct MailingPlan;

class MailingDuties {
 public:
  static constexpr int kLargeWritesMax = 2;
  static constexpr size_t kWorkMax = 10'000;

  struct Parts : NodeEnv {
    raft::GroupHost& host;  // Repairs bodies.
    const raft::Store& store;
    std::function<std::string()> next_queue_id;
  };

  explicit MailingDuties(Parts parts);

 private:
  using WorkKey = std::pair<queue::QueueId, GroupId>;
  struct Group {
    GroupId id;
    std::shared_ptr<const raft::StateReader> rows;
    bool led = false;
    uint64_t changes = 0;  // MailingChangesRow.count, when it was last read.
    // The round through its active mailings.
    std::string round_cursor = {};
    absl::Duration next_round = -absl::InfiniteDuration();
  };
  // Shared with the callbacks of proposals.
  struct Answers {
    std::atomic<int> missing{0};
    std::atomic<bool> failed{false};
  };
  struct Work {
    absl::Time again = absl::InfinitePast();
    std::optional<queue::QueueId> swept_to;
    std::shared_ptr<Answers> answers;  // Null: nothing is in flight.
  };

  void FollowChanges();
  void Mark(const queue::QueueId& mailing, const Group& group);
  bool HasWork() const;
  void Pass();
  void GoRound(Group& group);
  bool MayWriteMuch();
  // False while its proposals are in flight, and before its time.
  bool IsDue(Work& work, absl::Time now) const;
  void Propose(MailingPlan plan, Work& work);
  raft::Body ReadBatchBody(const WorkKey& key, const queue::BodyRef& body);

  const Parts parts_;
  std::vector<Group> groups_;
  std::map<WorkKey, Work> work_;
  WorkKey served_;  // The last one that wrote much; the next pass begins behind it.
  const std::shared_ptr<std::atomic<int>> large_writes_ = std::make_shared<std::atomic<int>>(0);
  // By Clock::SinceBoot().
  absl::Duration next_large_write_ = -absl::InfiniteDuration();
  absl::Duration last_large_write_;
  absl::Duration next_damage_log_ = -absl::InfiniteDuration();
};

}  // namespace holdfast::node
