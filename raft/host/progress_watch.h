// raft/host/progress_watch.h
// ProgressWatch judges replication by finished work, whatever the cause of a fault. An index is
// *stalled* if it is behind its target and has not advanced for the stall timeout:
//
//   index                target             also counts as progress
//   a member's match     the leader's log   a backlog of bytes to that member is being delivered
//   the commit index     the leader's log   the members that are not stalled are a quorum
//   the applied index    the commit index
//
// A leader whose commit or applied index stalls resigns from every group in which the other voters
// have a quorum. It then stays out of elections, unless a group finds no other leader, until a
// quorum has answered a *probe*: padded appends of the term that it resigned. A probe takes the
// path of entries through the network and the peer's storage queue. All releases answer it as they
// answer any deposed leader, and it changes no log.
//
// Threads: thread-compatible. Pure. Time is counted in ticks, so a suspended process sees no stall.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "raft/host/group_host.h"

namespace holdfast::raft {

class ProgressWatch {
 public:
  struct Actions {
    std::vector<GroupId> resign;
    std::string reason;
    std::vector<GroupMessage> probes;
  };
  // Transport::BulkProgress().
  using BulkProgress = std::function<std::optional<uint64_t>(NodeId)>;

  explicit ProgressWatch(const GroupHostOptions& options);

  // True: Sample() is due.
  bool Tick() { return ++ticks_ % sample_ticks_ == 0; }
  Actions Sample(const std::vector<GroupStatus>& groups, const BulkProgress& bulk);

  // Call for each incoming and outgoing message. False: drop it, because it would make this node a
  // candidate.
  bool Admit(GroupId group, const Message& message);
  bool MaySend(GroupId group, const Message& message) const;

  bool IsStalled(const GroupStatus& group, NodeId member) const;
  // Without `diverged`.
  ReplicationHealth health() const;

 private:
  struct Index {
    LogIndex value = 0;
    absl::Duration waited;

    void Update(LogIndex current, bool waiting, absl::Duration elapsed);
  };
  struct Group {
    Term led_term = 0;  // 0: not the leader.
    LogIndex end = 0;   // Of the log.
    std::map<NodeId, Index> matches;
    Index commit;
    Index applied;
    absl::Duration leaderless;
  };
  struct Link {
    std::optional<uint64_t> delivered;
    bool moving = false;
  };
  struct Resignation {
    GroupId group;
    Term term = 0;
    absl::Duration next_probe = {};
    std::map<NodeId, int> answers = {};  // Since the last probe.
  };

  void SampleLinks(const std::vector<GroupStatus>& groups, const BulkProgress& bulk);
  void SampleGroup(const GroupStatus& status);
  // Why this node cannot do the work of the group's leader; empty if it can, or does not lead.
  std::string Fault(const GroupStatus& status) const;
  bool OthersHaveQuorum(const GroupStatus& status) const;
  // Ends the resignation if the last probe has passed, or else returns the next one when it is due.
  std::vector<GroupMessage> Probe(const GroupStatus& status);
  bool MayCampaign(GroupId group) const;

  const NodeId self_;
  const int sample_ticks_;
  const absl::Duration interval_;
  const absl::Duration election_;
  const absl::Duration timeout_;
  int64_t ticks_ = 0;
  absl::Duration now_;
  std::map<GroupId, Group> groups_;
  std::map<NodeId, Link> links_;
  absl::Duration applied_at_;  // The last progress in a group that this node leads.
  bool stuck_ = false;
  std::optional<Resignation> resigned_;
  absl::Duration recovered_at_ = -absl::InfiniteDuration();
  absl::Duration backoff_;
};

}  // namespace holdfast::raft
