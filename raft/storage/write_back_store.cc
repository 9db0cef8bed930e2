#include "raft/storage/write_back_store.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "base/check.h"
#include "raft/storage/fresh_bodies.h"
#include "raft/storage/recent_reads.h"
#include "raft/storage/row_ceilings.h"
#include "raft/storage/row_changes.h"
#include "raft/storage/row_layers.h"
#include "raft/storage/scan_cache.h"

namespace holdfast::raft {
namespace {

constexpr uint64_t kPageBytesMax = uint64_t{256} << 10;
// Enough for a few messages, which is a typical batch.
constexpr size_t kBatchChangesExpected = 56;
// Bodies get 1/N of a group's memory.
constexpr uint64_t kPartsForBodies = 4;
// The same for rows that were read by key, and by scans.
constexpr uint64_t kPartsForReads = 8;
constexpr uint64_t kPartsForScans = 5;

std::optional<std::string> ValueOf(const RowChange& change) {
  return change.value() ? std::optional<std::string>(*change.value()) : std::nullopt;
}

}  // namespace

// Remembers where the rows of a few long lists begin. A list that is consumed from its front has
// tombstones there until the next compaction, and a scan from its floor skips them. The lists with
// the shortest prefixes are kept, because they change most often.
class ScanFloors {
 public:
  static constexpr size_t kListsMax = 4;
  // A scan of fewer rows is not worth noting.
  static constexpr size_t kRowsMin = 16;

  // Where a scan of the store from `from` to `to` (empty: no end) may begin instead.
  std::string Start(std::string_view from, std::string_view to) const {
    const auto list = std::find_if(lists_.begin(), lists_.end(), [&](const List& one) {
      return one.from == from && (to.empty() || one.floor < to);
    });
    return list == lists_.end() ? std::string(from) : list->floor;
  }

  // A scan of the store from `from` found `first` first.
  void Note(std::string_view from, std::string_view first) {
    std::erase_if(lists_, [from](const List& one) { return one.from == from; });
    const auto place = std::find_if(lists_.begin(), lists_.end(), [from](const List& one) {
      return one.from.size() >= from.size();
    });
    lists_.insert(place, {std::string(from), std::string(first)});
    if (lists_.size() > kListsMax) lists_.pop_back();
  }

  // Call for all changes that are written to the store.
  void OnWritten(RowChanges& changes) {
    const auto no_rows = [](const StateReader::Visitor&) {
      return absl::StatusOr<ScanEnd>(ScanEnd{0, /*complete=*/true});
    };
    for (List& list : lists_) {
      const std::string old_floor = list.floor;
      if (old_floor == list.from) continue;
      RowLayers layers;
      changes.Sorted(list.from, old_floor, layers);
      const auto lower = [&list](std::string_view key, std::string_view) {
        list.floor = key;
        return false;
      };
      ScanLayers(layers, no_rows, list.from, old_floor, 1, lower).IgnoreError();
    }
  }

 private:
  // The store has no row from `from` up to `floor`.
  struct List {
    std::string from;
    std::string floor;
  };

  std::vector<List> lists_;  // Shortest `from` first.
};

// A group's data that is not yet in the underlying store.
struct WriteBackStore::Young {
  uint64_t Bytes() const {
    return rows->bytes() + ended.size() * (sizeof(BodyKey) + RowChanges::kChangeBytes);
  }

  // Reads a row of the underlying store. `writes_before`: `writes` when it was not found in memory.
  absl::StatusOr<std::optional<std::string>> ReadAndCache(std::string_view key,
                                                          uint64_t writes_before) const {
    absl::StatusOr<std::optional<std::string>> row = reader->Get(key);
    if (!row.ok() || !*row) return row;
    MutexLock lock(mutex);
    if (writes == writes_before && !installing) recent.Note(key, **row, bytes_max / kPartsForReads);
    return row;
  }
  void SetInstalling(bool begins) {
    MutexLock lock(mutex);
    installing = begins;
    recent = {};
    floors = {};
    ++writes;
  }

  GroupId group;
  std::unique_ptr<StateReader> reader;  // Reads the underlying store; thread-safe.
  std::atomic<uint64_t> bytes_max{0};   // The group's share of the memory.
  // Apply context only.
  mutable RowCeilings ceilings;
  mutable ScanCache scans;
  // Held by the writer while the rows are written to the underlying store.
  Mutex writing;
  // Guards the following members, for writers and for readers on other contexts. The apply context,
  // which alone changes rows while batches are open, reads the rows without it.
  mutable Mutex mutex;
  std::unique_ptr<RowChanges> rows = std::make_unique<RowChanges>();
  std::set<BodyKey> ended;
  mutable FreshBodies fresh;
  mutable ScanFloors floors;
  mutable RecentReads recent;          // Only batches use its ranges, without the mutex.
  bool installing = false;             // A snapshot may replace the rows at any moment.
  std::optional<AppliedMark> applied;  // nullopt: the underlying store is up to date.
  absl::Duration due;                  // Clock::SinceBoot(): when the rows are to be written.
  // The number of writes to the underlying store.
  uint64_t writes = 0;
  // Thread-safe. The underlying store is guaranteed to have the rows as of this entry.
  std::atomic<LogIndex> written{0};
  std::atomic<uint64_t> installs{0};
};

// Reads its own changes, then the young rows, then the underlying store. If a read of that store
// fails, a batch of that store repeats the read and is committed, so that the store refuses it.
class WriteBackStore::Batch final : public StateBatch {
 public:
  Batch(Store& below, const Young& young)
      : below_(below), young_(young), installs_(young.installs) {
    rows_.Reserve(kBatchChangesExpected);
  }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    const HashedKey hashed(key);
    if (const RowChange* const own = rows_.Find(hashed)) return ValueOf(*own);
    if (const RowChange* const young = young_.rows->Find(hashed)) return ValueOf(*young);
    if (young_.ceilings.IsAbove(key)) return std::optional<std::string>();
    uint64_t writes = 0;
    {
      MutexLock lock(young_.mutex);
      if (const RowChange* const cached = young_.recent.Find(hashed)) return ValueOf(*cached);
      writes = young_.writes;
    }
    absl::StatusOr<std::optional<std::string>> written = young_.ReadAndCache(key, writes);
    if (!written.ok()) return Heed(Below().Get(key));
    if (!*written) young_.ceilings.Learn(key, *young_.reader);
    return written;
  }

  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                               const Visitor& visitor) const override {
    const auto below = [&](const Visitor& visit) -> absl::StatusOr<ScanEnd> {
      if (young_.recent.KnowsNoneIn(from, to)) return ScanEnd{0, /*complete=*/true};
      const auto store = [this, &to](std::string_view start, const Visitor& take) {
        return Below().Scan(start, to, std::numeric_limits<size_t>::max(), take);
      };
      absl::StatusOr<ScanEnd> end =
          rows_max == 1 && !to.empty()
              ? young_.scans.Scan(from, to, store, visit, young_.bytes_max / kPartsForScans)
              : store(from, visit);
      if (end.ok() && end->rows == 0 && end->complete) young_.recent.NoteNoneIn(from, to);
      return end;
    };
    RowLayers layers;
    layers.reserve(2);
    rows_.Sorted(from, to, layers);
    {
      MutexLock lock(young_.mutex);
      young_.rows->Sorted(from, to, layers);
    }
    return Heed(ScanLayers(layers, std::cref(below), from, to, rows_max, visitor));
  }

  void Put(std::string_view key, std::string_view value) override {
    rows_.Change(key, value, /*is_new=*/false);
  }
  void PutNew(std::string_view key, std::string_view value) override {
    rows_.Change(key, value, /*is_new=*/true);
  }
  void Delete(std::string_view key) override { rows_.Change(key, std::nullopt, /*is_new=*/false); }
  void DeleteBody(const BodyKey& key) override {
    HOLDFAST_CHECK(key.group == young_.group) << "a body of group " << key.group;
    ended_.push_back(key);
  }
  GroupId group() const override { return young_.group; }
  size_t bytes() const override { return rows_.bytes() + ended_.size() * sizeof(BodyKey); }

  bool failed() const { return failed_; }
  uint64_t installs() const { return installs_; }
  std::unique_ptr<StateBatch> TakeBelow() { return std::move(batch_); }
  RowChanges& rows() { return rows_; }
  const std::vector<BodyKey>& ended() const { return ended_; }

 private:
  const StateBatch& Below() const {
    if (batch_ == nullptr) batch_ = below_.NewStateBatch(young_.group);
    return *batch_;
  }
  template <typename Result>
  Result Heed(Result result) const {
    failed_ |= !result.ok();
    return result;
  }

  Store& below_;
  const Young& young_;
  const uint64_t installs_;
  mutable std::unique_ptr<StateBatch> batch_;
  mutable bool failed_ = false;
  RowChanges rows_;
  std::vector<BodyKey> ended_;
};

class WriteBackStore::Reading final : public StateReader {
 public:
  Reading(const Young& young, std::unique_ptr<StateReader> below)
      : young_(young), below_(std::move(below)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    const HashedKey hashed(key);
    uint64_t writes = 0;
    {
      MutexLock lock(young_.mutex);
      if (const RowChange* const young = young_.rows->Find(hashed)) return ValueOf(*young);
      if (const RowChange* const cached = young_.recent.Find(hashed)) return ValueOf(*cached);
      writes = young_.writes;
    }
    return young_.ReadAndCache(key, writes);
  }

  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                               const Visitor& visitor) const override {
    if (NothingYoung()) return below_->Scan(from, to, rows_max, visitor);
    ScanEnd end;
    std::string next(from);
    while (true) {
      std::vector<StateView::Row> page;
      HOLDFAST_ASSIGN_OR_RETURN(const bool last, ReadPage(next, to, rows_max - end.rows, page));
      for (const StateView::Row& row : page) {
        ++end.rows;
        if (!visitor(row.key, row.value)) return end;
      }
      end.complete = last;
      if (last || end.rows >= rows_max) return end;
    }
  }

 private:
  bool NothingYoung() const {
    MutexLock lock(young_.mutex);
    return young_.rows->empty();
  }

  // Takes up to one page of rows; true if that was all. `next`: where to continue.
  static absl::StatusOr<bool> Take(
      const std::function<absl::StatusOr<ScanEnd>(const Visitor&)>& scan,
      std::vector<StateView::Row>& rows, std::string& next) {
    uint64_t bytes = 0;
    bool full = false;
    HOLDFAST_ASSIGN_OR_RETURN(const ScanEnd end,
                              scan([&](std::string_view key, std::string_view value) {
                                full = bytes > kPageBytesMax;
                                if (full) return false;
                                bytes += key.size() + value.size();
                                rows.push_back({std::string(key), std::string(value)});
                                return true;
                              }));
    if (!rows.empty()) next = rows.back().key + '\0';
    return end.complete && !full;
  }

  // True if no rows follow the page. Advances `next`.
  absl::StatusOr<bool> ReadPage(std::string& next, std::string_view to, size_t rows_max,
                                std::vector<StateView::Row>& page) const {
    const size_t page_rows = std::min(rows_max, kPageRowsMax);
    while (true) {
      uint64_t writes = 0;
      std::string start;
      {
        MutexLock lock(young_.mutex);
        writes = young_.writes;
        start = young_.floors.Start(next, to);
      }
      std::vector<StateView::Row> written;
      std::string end(to);
      // May read from disk, so it must not block others.
      HOLDFAST_ASSIGN_OR_RETURN(
          const bool all_written,
          Take([&](const Visitor& take) { return below_->Scan(start, to, page_rows, take); },
               written, end));
      if (all_written) end = to;
      const auto below = [&written](const Visitor& visit) {
        ScanEnd seen;
        for (const StateView::Row& row : written) {
          ++seen.rows;
          if (!visit(row.key, row.value)) return absl::StatusOr<ScanEnd>(seen);
        }
        seen.complete = true;
        return absl::StatusOr<ScanEnd>(seen);
      };
      MutexLock lock(young_.mutex);
      // Rows written to the underlying store meanwhile are in neither.
      if (young_.writes != writes) continue;
      if (written.size() >= ScanFloors::kRowsMin && !young_.installing) {
        young_.floors.Note(next, written.front().key);
      }
      std::string after = end;
      RowLayers layers;
      young_.rows->Sorted(next, end, layers);
      const auto all_ages = [&](const Visitor& take) {
        return ScanLayers(layers, below, next, end, page_rows, take);
      };
      HOLDFAST_ASSIGN_OR_RETURN(const bool all, Take(all_ages, page, after));
      next = all ? end : after;
      return all && all_written;
    }
  }

  const Young& young_;
  const std::unique_ptr<StateReader> below_;
};

WriteBackStore::WriteBackStore(std::unique_ptr<Store> below, WriteBackStoreOptions options)
    : below_(std::move(below)), options_(std::move(options)) {
  HOLDFAST_CHECK(options_.clock != nullptr) << "a write-back store needs a clock";
  for (const GroupId group : below_->groups()) AddYoung(group);
}

WriteBackStore::~WriteBackStore() = default;

void WriteBackStore::AddYoung(GroupId group) {
  const auto& at_once = options_.at_once;
  if (options_.bytes_max == 0 || std::count(at_once.begin(), at_once.end(), group) > 0) return;
  auto young = std::make_unique<Young>();
  young->group = group;
  young->reader = below_->Reader(group);
  young->written = below_->LoadGroup(group)->applied;
  MutexLock lock(groups_mutex_);
  young_.emplace(group, std::move(young));
  for (const auto& [id, one] : young_) {
    one->bytes_max = options_.bytes_max / young_.size();
  }
}

WriteBackStore::Young* WriteBackStore::Find(GroupId group) const {
  MutexLock lock(groups_mutex_);
  const auto found = young_.find(group);
  return found == young_.end() ? nullptr : found->second.get();
}

// Groups that got their first rows at once must not all be written at once.
absl::Duration WriteBackStore::NextTurn(GroupId group) const {
  constexpr int kTurns = 12;
  const absl::Duration now = options_.clock->SinceBoot();
  const absl::Duration phase =
      options_.interval * (static_cast<double>(group.value() % kTurns) / kTurns);
  // The offset into the current interval; `now - phase` may be negative.
  const absl::Duration into = (now - phase + options_.interval) % options_.interval;
  return now + options_.interval - into;
}

absl::StatusOr<GroupRecord> WriteBackStore::LoadGroup(GroupId group) const {
  const Young* young = Find(group);
  if (young == nullptr) return below_->LoadGroup(group);
  // Read both atomically: rows that are written meanwhile must not look older than they are.
  MutexLock lock(young->mutex);
  absl::StatusOr<GroupRecord> record = below_->LoadGroup(group);
  if (record.ok() && young->applied && young->applied->index > record->applied) {
    record->applied = young->applied->index;
    record->applied_term = young->applied->term;
  }
  return record;
}

absl::Status WriteBackStore::AddGroup(const GroupSeed& seed) {
  HOLDFAST_RETURN_IF_ERROR(below_->AddGroup(seed));
  AddYoung(seed.group);
  return absl::OkStatus();
}

absl::Status WriteBackStore::Write(const std::vector<LogWrite>& writes) {
  for (const LogWrite& write : writes) {
    // A snapshot replaces written rows, so that no reader sees older ones meanwhile.
    Young* young = write.install ? Find(write.group) : nullptr;
    if (young == nullptr) continue;
    HOLDFAST_RETURN_IF_ERROR(WriteYoung(*young));
    young->SetInstalling(true);
  }
  const absl::Status written = below_->Write(writes);
  if (!written.ok()) {
    failed_ = true;
    return written;
  }
  for (const LogWrite& write : writes) {
    KeepFresh(write);
    Young* young = write.install ? Find(write.group) : nullptr;
    if (young == nullptr) continue;
    young->SetInstalling(false);
    young->ceilings = {};
    young->scans = {};
    ++young->installs;
    young->written = write.install->index;
  }
  return written;
}

void WriteBackStore::KeepFresh(const LogWrite& write) const {
  if (write.entries.empty() && !write.install) return;
  const Young* const young = Find(write.group);
  if (young == nullptr) return;
  const uint64_t bytes_max = young->bytes_max / kPartsForBodies;
  MutexLock lock(young->mutex);
  if (write.install) young->fresh = {};
  young->fresh.Replace(write.entries);
  if (write.bodies_wanted) young->fresh.Add(write.group, write.entries, bytes_max);
}

LogIndex WriteBackStore::RowsWritten(GroupId group) const {
  const Young* young = Find(group);
  return young == nullptr ? below_->RowsWritten(group) : young->written.load();
}

absl::StatusOr<Body> WriteBackStore::ReadBody(const BodyKey& key) const {
  if (const Young* young = Find(key.group)) {
    MutexLock lock(young->mutex);
    if (young->ended.contains(key)) {
      return MakeStatus(absl::StatusCode::kNotFound, "body {}/{}/{}/{} has ended",
                        key.group.value(), key.index, key.term, key.ordinal);
    }
    if (Body fresh = young->fresh.Take(key)) return fresh;
  }
  return below_->ReadBody(key);
}

std::unique_ptr<StateReader> WriteBackStore::Reader(GroupId group) const {
  std::unique_ptr<StateReader> below = below_->Reader(group);
  const Young* young = Find(group);
  if (young == nullptr) return below;
  return std::make_unique<Reading>(*young, std::move(below));
}

std::unique_ptr<StateBatch> WriteBackStore::NewStateBatch(GroupId group) {
  const Young* young = Find(group);
  if (young == nullptr) return below_->NewStateBatch(group);
  return std::make_unique<Batch>(*below_, *young);
}

absl::Status WriteBackStore::CommitState(std::unique_ptr<StateBatch> batch,
                                         const AppliedMark& mark) {
  Young* young = Find(batch->group());
  if (young == nullptr) return below_->CommitState(std::move(batch), mark);
  auto& ours = static_cast<Batch&>(*batch);
  if (ours.failed()) {
    failed_ = true;
    return below_->CommitState(ours.TakeBelow(), mark);
  }
  if (failed_) return absl::UnavailableError("the store has failed before");
  HOLDFAST_CHECK(ours.installs() == young->installs) << "an older batch comes behind an install";
  uint64_t bytes = 0;
  {
    MutexLock lock(young->mutex);
    const uint64_t before = young->Bytes();
    young->rows->Take(ours.rows());
    young->ended.insert(ours.ended().begin(), ours.ended().end());
    if (!young->applied) young->due = NextTurn(young->group);
    young->applied = mark;
    bytes = young->Bytes() + young->fresh.bytes() + young->recent.bytes() + young->scans.bytes();
    bytes_ += young->Bytes() - before;
  }
  if (options_.end_bodies_early) {
    std::unique_ptr<StateBatch> early = below_->NewStateBatch(young->group);
    for (const BodyKey& key : ours.ended()) early->DeleteBody(key);
    const GroupRecord record = *below_->LoadGroup(young->group);
    HOLDFAST_RETURN_IF_ERROR(
        below_->CommitState(std::move(early), {record.applied, record.applied_term, std::nullopt}));
  }
  const bool is_due = mark.conf_state.has_value() || bytes >= young->bytes_max ||
                      options_.clock->SinceBoot() >= young->due;
  return is_due ? WriteYoung(*young) : absl::OkStatus();
}

absl::Status WriteBackStore::WriteYoung(Young& young) const {
  MutexLock writing(young.writing);
  // There is no other writer: see Young::mutex.
  if (!young.applied) return absl::OkStatus();
  std::unique_ptr<StateBatch> batch = below_->NewStateBatch(young.group);
  young.rows->ForEach([&](const RowChange& change) {
    young.scans.OnChange(change.key(), /*is_deleted=*/!change.value());
    if (!change.value()) return batch->Delete(change.key());
    batch->Put(change.key(), *change.value());
    young.ceilings.OnPut(change.key());
  });
  for (const BodyKey& key : young.ended) batch->DeleteBody(key);
  const absl::Status written = below_->CommitState(std::move(batch), *young.applied);
  if (!written.ok()) {
    failed_ = true;
    return written;
  }
  young.written = young.applied->index;
  young.scans.Trim(young.bytes_max / kPartsForScans);
  auto rows = std::make_unique<RowChanges>();  // The old ones are freed without the lock.
  rows->Reserve(young.rows->size());
  MutexLock lock(young.mutex);
  ++young.writes;
  young.recent = {};
  young.floors.OnWritten(*young.rows);
  bytes_ -= young.Bytes();
  std::swap(rows, young.rows);
  young.ended.clear();
  young.fresh = {};  // Some of the cached bodies were deleted.
  young.applied.reset();
  return absl::OkStatus();
}

absl::Status WriteBackStore::WriteYoung(GroupId group) const {
  Young* young = Find(group);
  return young == nullptr ? absl::OkStatus() : WriteYoung(*young);
}

absl::Status WriteBackStore::WriteRows(GroupId group) { return WriteYoung(group); }

absl::Status WriteBackStore::WriteOldRows() {
  const absl::Duration now = options_.clock->SinceBoot();
  for (const GroupId group : groups()) {
    Young* young = Find(group);
    if (young == nullptr) continue;
    bool is_due = false;
    {
      MutexLock lock(young->mutex);
      is_due = young->applied && now >= young->due;
    }
    if (is_due) HOLDFAST_RETURN_IF_ERROR(WriteYoung(*young));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<StateView>> WriteBackStore::OpenStateView(GroupId group) const {
  HOLDFAST_RETURN_IF_ERROR(WriteYoung(group));
  return below_->OpenStateView(group);
}

StoreCounters WriteBackStore::Counters() const {
  StoreCounters counters = below_->Counters();
  counters.unflushed_bytes += bytes_;
  return counters;
}

absl::Status WriteBackStore::Close() {
  for (const GroupId group : groups()) HOLDFAST_RETURN_IF_ERROR(WriteYoung(group));
  return below_->Close();
}

}  // namespace holdfast::raft
