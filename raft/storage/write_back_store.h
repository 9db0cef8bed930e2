// raft/storage/write_back_store.h
// WriteBackStore is a cache over another store. It keeps recently changed ("young") rows in memory
// for a few seconds. Most mail is delivered within that time, so its rows never reach the disk if
// they were created with PutNew(). This loses nothing, because rows only become durable in log
// order anyway (state_batch.h): after a crash, more entries are reapplied.
//
// Callers see the rows and the applied index in memory. Whatever must not run ahead of the
// underlying store follows the written state:
//   the log     is truncated only up to RowsWritten();
//   bodies      that were deleted in young rows stay in the underlying store until those rows are
//               written, but can no longer be read;
//   snapshots   are made from written rows, and installed over written rows.
// Members (AppliedMark::conf_state) and the rows of the groups in WriteBackStoreOptions::at_once
// are written without delay. Bodies are written at once too, but those that will be wanted soon
// (LogWrite::bodies_wanted) are read from memory the first time.
//
// Threads:  as Store. Rows are written on the apply context. Those of a group that is about to be
//           replaced by a snapshot are written on the storage context, while it has no open batch.
//           A reader's scan is consistent within each page of kPageRowsMax rows, not across pages.
// Errors:   as Store; once the underlying store has failed, no more rows are accepted.
// Limits:   young rows, bodies and cached reads take about `bytes_max`, plus one batch. Close()
//           writes the rows; the destructor does not.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "raft/storage/store.h"

namespace holdfast::raft {

struct WriteBackStoreOptions {
  // Memory for the rows and bodies of all groups, including overhead. 0: rows are written at once.
  uint64_t bytes_max = uint64_t{32} << 20;
  // The approximate maximum delay of a row. Groups take turns within it.
  absl::Duration interval = absl::Seconds(5);
  std::vector<GroupId> at_once;
  const Clock* clock = nullptr;  // Required; outlives the store.
  // Tests only: deletes bodies from the underlying store without waiting for their rows.
  bool end_bodies_early = false;
};

class WriteBackStore final : public Store {
 public:
  static constexpr size_t kPageRowsMax = 256;

  WriteBackStore(std::unique_ptr<Store> below, WriteBackStoreOptions options);
  ~WriteBackStore() override;

  const StoreIdentity& identity() const override { return below_->identity(); }
  std::vector<GroupId> groups() const override { return below_->groups(); }
  absl::StatusOr<GroupRecord> LoadGroup(GroupId group) const override;
  absl::Status AddGroup(const GroupSeed& seed) override;
  absl::Status Write(const std::vector<LogWrite>& writes) override;
  absl::StatusOr<std::vector<Entry>> ReadEntries(GroupId group, LogIndex low, LogIndex high,
                                                 uint64_t bytes_max) const override {
    return below_->ReadEntries(group, low, high, bytes_max);
  }
  absl::StatusOr<Body> ReadBody(const BodyKey& key) const override;
  absl::Status MendBody(const BodyKey& key, const Body& body) override {
    return below_->MendBody(key, body);
  }
  std::unique_ptr<StateReader> Reader(GroupId group) const override;
  std::unique_ptr<StateBatch> NewStateBatch(GroupId group) override;
  absl::Status CommitState(std::unique_ptr<StateBatch> batch, const AppliedMark& mark) override;
  LogIndex RowsWritten(GroupId group) const override;
  absl::Status WriteRows(GroupId group) override;
  absl::Status WriteOldRows() override;
  absl::StatusOr<std::unique_ptr<StateView>> OpenStateView(GroupId group) const override;
  absl::StatusOr<std::unique_ptr<StateInstall>> BeginInstall(GroupId group) override {
    return below_->BeginInstall(group);
  }
  bool GarbagePending(GroupId group) const override { return below_->GarbagePending(group); }
  bool DeadBodiesPending(GroupId group) const override { return below_->DeadBodiesPending(group); }
  absl::StatusOr<bool> CollectGarbage(GroupId group,
                                      const std::optional<std::vector<BodyKey>>& live,
                                      size_t steps_max, const BodyRange& range) override {
    return below_->CollectGarbage(group, live, steps_max, range);
  }
  absl::StatusOr<FileCheck> VerifyFiles(const ReadPace& pace) override {
    return below_->VerifyFiles(pace);
  }
  absl::Status Witness() override { return below_->Witness(); }
  absl::Status TendSpace(bool is_short) override { return below_->TendSpace(is_short); }
  void StopTending() override { below_->StopTending(); }
  bool BodiesWait() const override { return below_->BodiesWait(); }
  absl::StatusOr<uint64_t> FreeBytes() const override { return below_->FreeBytes(); }
  StoreCounters Counters() const override;
  absl::Status Close() override;

 private:
  class Batch;
  class Reading;
  struct Young;

  // Null: the group's rows are written at once.
  Young* Find(GroupId group) const;
  void AddYoung(GroupId group);
  absl::Duration NextTurn(GroupId group) const;
  absl::Status WriteYoung(GroupId group) const;
  absl::Status WriteYoung(Young& young) const;
  void KeepFresh(const LogWrite& write) const;

  const std::unique_ptr<Store> below_;
  const WriteBackStoreOptions options_;
  mutable Mutex groups_mutex_;
  std::map<GroupId, std::unique_ptr<Young>> young_ ABSL_GUARDED_BY(groups_mutex_);
  mutable std::atomic<uint64_t> bytes_{0};
  mutable std::atomic<bool> failed_{false};
};

}  // namespace holdfast::raft
