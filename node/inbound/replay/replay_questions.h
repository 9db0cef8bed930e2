// node/inbound/replay/replay_questions.h
// ReplayQuestions asks whether submissions are replays: the leader of every queue group, because a
// client offers again to any node, which may put it into any group; and the nodes that are heard,
// what they know of their own recent submissions. One call at a time goes to each node, with all
// the questions that have come up meanwhile, so that a node that asks about every message still
// makes few calls.
//
// A group whose leader doesn't answer (an election, a node that is gone) is asked again, wherever
// its leader is by then, until half of commit_timeout has passed (its options). A leader that is
// late with its own rows says how far they must be (a point); then the rows of this node's replica
// are the answer, as soon as they are as far. A query that waits only for that gets three times
// its timeout.
//
// A group whose leader is lost need not have a new one: what was accepted is on the disks of a
// majority. If all its voters that are there have lost the leader, and none of them has such a
// message, in its rows or its log, there is none (LostGroups, LostLeaders). If one has it, the next
// leader decides.
//
// Threads:  thread-safe. `done` runs on whatever thread answers or looks, or inside Ask() or
//           Tick().
// Lifetime: what Parts refers to outlives Stop(); callbacks of calls may come after it.
// Limits:   waiting_max questions without an answer (kResourceExhausted beyond).
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/inbound/replay/recent_submissions.h"
#include "node/replication/groups/groups.h"
#include "proto/peer_call.pb.h"
#include "queue/state/queue_types.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

struct ReplayQuestionsOptions {
  NodeId self;
  uint32_t queue_groups = 0;
  // For an answer in all. A call may take as long: a group whose leader moves meanwhile is asked
  // for at the new one.
  absl::Duration timeout = absl::Seconds(5);
  size_t waiting_max = 10'000;
};

class ReplayQuestions {
 public:
  using SeenCallback = std::function<void(absl::StatusOr<std::optional<SeenMessage>>)>;

  struct Parts {
    const Groups& groups;
    // Other nodes that were heard a moment ago.
    std::function<std::vector<NodeId>()> heard;
    // Asks a node, this one included. Answers exactly once, maybe inside.
    std::function<void(NodeId, peer_call::DidYouSee, absl::Duration timeout,
                       std::function<void(absl::StatusOr<peer_call::DidYouSee>)>)>
        ask;
    // ReplayAnswerParts::find; called in the apply context only.
    std::function<absl::StatusOr<std::optional<queue::QueueId>>(GroupId, std::string_view)> find;
    Context& apply;
    const Clock& clock;
    // The node is behind a broken link, so this one does not know which groups it leads.
    std::function<bool(NodeId)> is_indirect = [](NodeId) { return false; };
  };

  ReplayQuestions(Parts parts, const ReplayQuestionsOptions& options);
  ~ReplayQuestions();  // Stop().

  // The first message known that such a submission would repeat; nullopt: there is none, in any
  // group. kUnavailable: not all have answered in time. kResourceExhausted: see Limits.
  void Ask(const std::string& sha256, SeenCallback done);

  // Asks again what has no answer. Every 50 ms or so.
  void Tick();

  // Answers what waits (kUnavailable), and everything from then on. Idempotent.
  void Stop();

 private:
  struct Question;
  struct Shared;
  struct Call;
  struct Answered;

  static void Pump(const std::shared_ptr<Shared>& shared);
  // The groups that each node should answer for as their leader. Those of lost leaders go to
  // shared->lost.
  static std::map<NodeId, std::set<GroupId>> FindLeaders(Shared& shared);
  // Looks into this node's rows for those whose points they have reached.
  static void LookSoon(const std::shared_ptr<Shared>& shared);
  static void Look(const std::shared_ptr<Shared>& shared);
  static void OnAnswer(const std::shared_ptr<Shared>& shared, const std::shared_ptr<Call>& call,
                       const absl::StatusOr<peer_call::DidYouSee>& answer);

  const std::shared_ptr<Shared> shared_;
};

}  // namespace holdfast::node
