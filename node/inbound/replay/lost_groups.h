// node/inbound/replay/lost_groups.h
// LostGroups answers duplicate checks for queue groups whose leader is lost, from the local
// replicas: whether a fingerprint is in the rows or in the unapplied log, committed or not. The
// replica first leaves the lost leader's term, so that the answer stays true (raft::LeftTerm).
//
// Threads:  Ask() from any. `done` runs inside it or in the apply context, once; not at all if the
//           host stops before.
// Lifetime: what Parts refers to, and this, outlive the host's Stop().
// Limits:   it cannot answer with more than kTailEntriesMax unapplied entries. Their fingerprints
//           are cached for the next question.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/context.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/groups/groups.h"
#include "proto/peer_call.pb.h"
#include "queue/state/queue_types.h"
#include "raft/host/left_term.h"

namespace holdfast::node {

class LostGroups {
 public:
  static constexpr raft::LogIndex kTailEntriesMax = 10'000;

  struct Parts {
    Groups& groups;
    Context& apply;
    // ReplayAnswerParts::find; called in the apply context only.
    std::function<absl::StatusOr<std::optional<queue::QueueId>>(GroupId, std::string_view)> find;
  };
  explicit LostGroups(Parts parts) : parts_(std::move(parts)) {}

  // nullopt: this node cannot answer for the group, or has not lost its leader.
  using Answer = std::function<void(std::optional<peer_call::LeftGroup>)>;
  // Answers for the fingerprints of `question`, of which `asked` is a part.
  void Ask(const peer_call::LostGroup& asked, std::shared_ptr<const peer_call::DidYouSee> question,
           Answer done);

 private:
  // The unapplied part of the log.
  struct Tail {
    raft::Term term = 0;
    raft::LogIndex last = 0;
    std::set<std::string> sha256;
  };
  std::optional<peer_call::LeftGroup> Look(GroupId group, const raft::LeftTerm& left,
                                           const peer_call::DidYouSee& question);
  absl::StatusOr<Tail> ReadTail(GroupId group, const raft::LeftTerm& left) const;

  const Parts parts_;
  std::map<GroupId, Tail> tails_;  // Used only in the apply context.
};

}  // namespace holdfast::node
