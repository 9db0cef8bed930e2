#include "node/runtime/relay/postdated_retries.h"

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/common/guarded_clock.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"
#include "proto/command.pb.h"
#include "proto/queue_rows.pb.h"
#include "queue/state/keys.h"
#include "queue/state/queue_state.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kPostdatedKeysPerPass = 250;

class PostdatedRetries {
 public:
  explicit PostdatedRetries(const NodeEnv& env) : env_(env) {}

  void Pass(const DutyPass& pass) {
    const absl::Time now = env_.clock.Now();
    if (std::exchange(last_pass_, now) > now + GuardedClock::kStepMax) unread_.clear();
    for (uint32_t number = 1; number <= env_.queue_groups; ++number) {
      const GroupId group(number);
      if (env_.groups.LeaderOf(group).here && env_.health.MayExpire()) {
        Step(pass, group, now);
      } else {
        unread_.erase(group);
      }
    }
  }

 private:
  void Step(const DutyPass& pass, GroupId group, absl::Time now) {
    queue::KeyRange& rest =
        unread_.try_emplace(group, queue::ListRange(queue::UnitList::kReady)).first->second;
    if (rest.from.empty()) return;
    const std::set<std::string> ids =
        NextPostdated(GroupReader(*env_.groups.Rows(group)), now, rest);
    if (ids.empty()) return;
    command::Command command;
    command::Retry& retry = *command.mutable_retry();
    retry.mutable_queue_ids()->Add(ids.begin(), ids.end());
    retry.set_actor(std::string(queue::kQueueActor));
    retry.set_stamped_us(absl::ToUnixMicros(now));
    const auto on_answer = [this, group](const raft::ProposeResult& result) {
      if (result.index == raft::LogIndex{})
        env_.apply.Post([this, group] { unread_.erase(group); });
    };
    env_.groups.Propose(group, std::move(command), {}, pass.Until(on_answer));
  }

  const NodeEnv env_;
  absl::Time last_pass_ = absl::InfinitePast();
  std::map<GroupId, queue::KeyRange> unread_;  // Of the groups that are led here.
};

}  // namespace

std::set<std::string> NextPostdated(const queue::TablesReader& rows, absl::Time now,
                                    queue::KeyRange& rest) {
  const int64_t limit_us = absl::ToUnixMicros(now + GuardedClock::kHold);
  std::vector<queue::UnitKey> units;
  const auto visit = [&](std::string_view key, std::string_view) {
    rest.from.assign(key).push_back('\0');
    const std::optional<queue::ListKey> listed = queue::DecodeListKey(key);
    if (listed && listed->due_us > limit_us) units.push_back(listed->unit);
    return true;
  };
  if (rows.Scan(std::string(rest.from), rest.to, kPostdatedKeysPerPass, visit).complete) rest = {};
  std::set<std::string> found;
  for (const queue::UnitKey& key : units) {
    const auto unit = queue::ReadUnit(rows, key);
    if (!unit.ok()) continue;
    const bool is_postdated = unit->attempts() > 0 ? unit->last_ended_us() > limit_us
                                                   : unit->due_us() <= unit->accepted_us();
    if (is_postdated) found.insert(key.queue_id.ToString());
  }
  return found;
}

void AddPostdatedRetries(const NodeEnv& env) {
  env.duties.Add({.name = "postdated_retries",
                  .context = env.apply,
                  .interval = absl::Milliseconds(500),
                  .pass = [retries = std::make_shared<PostdatedRetries>(env)](
                              const DutyPass& pass) { retries->Pass(pass); }});
}

}  // namespace holdfast::node
