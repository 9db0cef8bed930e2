// node/runtime/store/salvage_replay.h
// ReplayedQueue is a queue group after its log was applied in memory, including uncommitted
// entries. It uses the nodes' own QueueState, and tolerates rows that are missing or outdated.
// Threads: thread-compatible; no I/O.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proto/queue_rows.pb.h"
#include "proto/salvage.pb.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"
#include "queue/state/tables.h"
#include "raft/storage/store_records.h"

namespace holdfast::node {

class ReplayedQueue final : public queue::Tables {
 public:
  using Rows = std::map<std::string, std::string, std::less<>>;
  using Log = std::map<raft::LogIndex, raft::LogHeader>;

  // Applies the entries after `applied`. `is_partial`: the rows may not be those at `applied`.
  ReplayedQueue(Rows rows, bool is_partial, const Log& log, raft::LogIndex applied);

  // The entries that could not be applied.
  const std::vector<std::string>& problems() const { return problems_; }
  const std::vector<queue::BodyRef>& ended_bodies() const { return ended_bodies_; }
  // The messages that ended in the replay, or recently before it.
  const std::set<queue::QueueId>& ended() const { return ended_; }

  // The message's envelope, remaining recipients and hold. A recipient whose row is lost remains,
  // and is in doubt.
  salvage::Mail Describe(const queue::QueueId& id, const queue::rows::MessageRow& row) const;

  // Calls visit(key, row) for the rows of a range or a family.
  template <typename Row, typename Visit>
  void ForEach(const queue::KeyRange& range, Visit visit) const {
    Scan(range.from, range.to, rows_.size(), [&](std::string_view key, std::string_view value) {
      if (Row row; queue::DecodeRow(value, &row).ok()) visit(key, row);
      return true;
    });
  }
  template <typename Row, typename Visit>
  void ForEach(queue::KeyFamily family, Visit visit) const {
    ForEach<Row>(queue::PrefixRange(queue::FamilyPrefix(family)), visit);
  }

  std::optional<std::string> Get(std::string_view key) const override;
  queue::ScanEnd Scan(std::string_view from, std::string_view to, size_t rows_max,
                      const Visitor& visitor) const override;
  absl::Status status() const override { return absl::OkStatus(); }
  bool MayLackRows() const override { return true; }
  void Put(std::string_view key, std::string_view value) override;
  void Delete(std::string_view key) override { rows_.erase(std::string(key)); }

 private:
  void CompensateForLostRows();
  void Apply(const raft::LogHeader& entry);

  Rows rows_;
  std::vector<std::string> problems_;
  std::vector<queue::BodyRef> ended_bodies_;
  std::set<queue::QueueId> ended_;
};

// The queue id or mailing id with which a row's key begins.
queue::QueueId FirstIdOf(std::string_view key);

}  // namespace holdfast::node
