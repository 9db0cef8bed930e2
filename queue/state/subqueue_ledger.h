// queue/state/subqueue_ledger.h
// SubqueueLedger is the part of Ledger that maintains the rows of subqueue_rows.h while one command
// is applied. Each row is read once and written once, in Flush().
// Threads:  owned by the apply context. Lifetime: of one Apply(); the tables outlive it.
// Errors:   an unreadable row ends the process (CHECK): see queue_state.h.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <utility>

#include "queue/state/keys.h"
#include "queue/state/subqueue.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

class SubqueueLedger {
 public:
  explicit SubqueueLedger(Tables& tables) : tables_(tables) {}

  // A unit of a named subqueue, with this many open recipients, entered or left a list.
  void Enter(const ListKey& list_key, uint32_t recipients);
  void Leave(const ListKey& list_key, uint32_t recipients);
  // Recipients of a mailing that have no unit yet. They count for their stream's ceiling, and
  // prevent its removal.
  void AddUnexpanded(const std::string& stream, int64_t recipients);

  // Call once, after all list rows are written.
  void Flush();

 private:
  struct ReadyChange {
    int64_t units = 0;
    int64_t earliest_entered_us = std::numeric_limits<int64_t>::max();
    int64_t earliest_left_us = std::numeric_limits<int64_t>::max();
  };
  struct StreamChange {
    int64_t recipients = 0;
    int64_t unexpanded = 0;
  };

  void FlushDestination(const Subqueue& subqueue, const std::string& destination,
                        const ReadyChange& change);

  Tables& tables_;
  std::map<Subqueue, std::map<std::string, ReadyChange>> ready_;  // By destination.
  std::map<std::string, StreamChange> streams_;
};

}  // namespace holdfast::queue
