// raft/host/history_check.h
// HistoryCheck detects peers whose committed entries differ from this node's. Raft excludes that,
// unless a store lost acknowledged writes and voted before any node noticed (ack_memory.h).
//
// Appends, their responses, snapshot offers and votes carry a *stamp* in their otherwise unused
// context: the index, term and checksum of an entry that the sender knows to be committed. The
// receiver compares it with its own committed entries before the core sees the message. Only
// committed entries are compared, so late messages and deposed leaders cannot cause a finding.
//
// The host exchanges no Raft messages with a divergent peer, in any group.
// Threads:  owned by the raft context.
// Lifetime: the store outlives it.
// Limits:   reads at most one log entry per second for each peer and group.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "raft/core/log_view.h"
#include "raft/host/group_status.h"
#include "raft/storage/store.h"

namespace holdfast::raft {

class HistoryCheck {
 public:
  HistoryCheck(const Store& store, Divergences known)
      : store_(store), diverged_(std::move(known)) {}

  // Once for each group, before the other calls.
  void Open(const GroupRecord& record, const LogView& log);
  // These entries, at least one, are committed and in the store.
  void OnCommitted(GroupId group, const std::vector<Entry>& entries);

  // Adds the stamp, if the message is of a type that carries one.
  void Stamp(GroupId group, Message& message) const;
  // Removes the stamp, if any. False: it contradicts this node's history, and the sender is now in
  // diverged().
  bool Check(GroupId group, Message& message, absl::Duration now);

  const Divergences& diverged() const { return diverged_; }

 private:
  // A committed entry.
  struct Mark {
    LogIndex index = 0;
    Term term = 0;
    uint32_t checksum = 0;  // Of its command. 0: empty or unknown.

    // No log can contain both.
    bool Contradicts(const Mark& other) const;
  };
  struct History {
    Mark newest;
    // The first known entry of each recent term. These outlive the truncation of the log, and
    // travel with snapshot offers, so that a snapshot does not replace another history.
    std::deque<Mark> term_starts;
    std::map<NodeId, absl::Duration> read_at;

    void NoteTerm(LogIndex index, Term term);
  };

  std::optional<Mark> Read(GroupId group, LogIndex index) const;
  std::optional<Mark> FindContradiction(GroupId group, NodeId peer, const Mark& theirs,
                                        absl::Duration now);

  const Store& store_;
  std::map<GroupId, History> groups_;
  Divergences diverged_;
};

}  // namespace holdfast::raft
