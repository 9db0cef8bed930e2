// queue/state/kept_ledger.h
// KeptLedger keeps copies, their index, their counters and the references to shared content
// consistent while one command is applied (kept_copies.h). Internal to queue/state. It reads
// nothing unless it is used.
// Threads:  owned by the apply context. Lifetime: of one Apply(); its arguments outlive it.
// Errors:   an unreadable row ends the process (CHECK): see queue_state.h.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "proto/queue_rows.pb.h"
#include "queue/state/dead_letters.h"

namespace holdfast::queue {

class KeptLedger {
 public:
  KeptLedger(Tables& tables, std::vector<BodyRef>& ended_bodies)
      : tables_(tables), ended_bodies_(ended_bodies) {}

  // Takes over the bodies of a message, which holds the first reference.
  void Share(const QueueId& id, rows::MessageRow& message);
  // Adds a reference to shared content, and returns its bodies.
  std::vector<BodyRef> Refer(const rows::BodyRefRow& first_body);
  // Removes a reference. The last one ends the bodies.
  void Release(const rows::BodyRefRow& first_body);

  // The content must be shared. Does nothing if the copy exists.
  void Add(const CopyKey& key, const rows::CopyRow& copy);
  // `before` is the stored row, and `after` has the same content.
  void Update(const CopyKey& key, const rows::CopyRow& before, const rows::CopyRow& after);
  // False: there is no such copy.
  bool Drop(const CopyKey& key, command::DropCopies::Cause cause);

  rows::KeptTotalsRow& totals();
  // Writes the totals if they changed. Call once, last.
  void Flush();

 private:
  using Period = rows::KeptTotalsRow::Period;

  Period& PeriodOf(const rows::CopyRow& copy);
  // Enters a copy into the indexes and the counters of its category (1), or removes it (-1).
  void Index(const CopyKey& key, const rows::CopyRow& copy, int change);
  void CountJunk(const rows::CopyRow& copy, int change);
  rows::SharedContentRow LoadContent(const std::string& key) const;

  Tables& tables_;
  std::vector<BodyRef>& ended_bodies_;
  std::optional<rows::KeptTotalsRow> totals_;
  // Periods whose oldest copy was dropped.
  std::set<std::pair<uint32_t, rows::CopyCategory>> lost_oldest_;
};

}  // namespace holdfast::queue
