#include "raft/storage/late_store.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "base/check.h"

namespace holdfast::raft {
namespace {

// What a change costs beside its bytes: two strings and their place in the map.
constexpr uint64_t kChangeBytes = 128;
constexpr uint64_t kPageBytesMax = uint64_t{256} << 10;

uint64_t BytesOf(std::string_view key, const std::optional<std::string>& value) {
  return kChangeBytes + key.size() + (value ? value->size() : 0);
}

}  // namespace

// Reads through its own changes, then the young rows, then the store below. Where a read of that
// fails, a batch of it reads once more, and is committed: it knows how to refuse that.
class LateStore::Batch final : public StateBatch {
 public:
  Batch(Store& below, const Young& young)
      : below_(below), young_(young), installs_(young.installs) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    if (const auto own = rows_.find(key); own != rows_.end()) return own->second.value;
    if (const RowChange* const young = young_.rows.Find(key)) return young->value;
    if (const auto* const row = young_.recent.Find(key)) return *row;
    absl::StatusOr<std::optional<std::string>> written = young_.reader->Get(key);
    if (!written.ok()) return Heed(Below().Get(key));
    if (*written) young_.recent.Note(key, **written);
    return written;
  }

  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                               const Visitor& visitor) const override {
    const auto below = [&](const Visitor& visit) -> absl::StatusOr<ScanEnd> {
      if (young_.recent.KnowsNoneIn(from, to)) return ScanEnd{0, /*complete=*/true};
      absl::StatusOr<ScanEnd> end =
          Below().Scan(from, to, std::numeric_limits<size_t>::max(), visit);
      if (end.ok() && end->rows == 0 && end->complete) young_.recent.NoteNoneIn(from, to);
      return end;
    };
    std::vector<const RowChanges*> layers = young_.rows.MapsFor(from, to);
    layers.insert(layers.begin(), &rows_);
    return Heed(ScanLayers(layers, below, from, to, rows_max, visitor));
  }

  void Put(std::string_view key, std::string_view value) override {
    Change(key, std::string(value), /*is_new=*/false);
  }
  void PutNew(std::string_view key, std::string_view value) override {
    Change(key, std::string(value), /*is_new=*/true);
  }
  void Delete(std::string_view key) override { Change(key, std::nullopt, /*is_new=*/false); }
  void DeleteBody(const BodyKey& key) override {
    HOLDFAST_CHECK(key.group == young_.group) << "a body of group " << key.group;
    ended_.push_back(key);
    bytes_ += sizeof key;
  }
  GroupId group() const override { return young_.group; }
  size_t bytes() const override { return bytes_; }

  bool failed() const { return failed_; }
  uint64_t installs() const { return installs_; }
  std::unique_ptr<StateBatch> TakeBelow() { return std::move(batch_); }
  RowChanges& rows() { return rows_; }
  const std::vector<BodyKey>& ended() const { return ended_; }

 private:
  void Change(std::string_view key, std::optional<std::string> value, bool is_new) {
    HOLDFAST_CHECK(key.size() <= kStateKeyBytesMax) << "state key of " << key.size() << " bytes";
    bytes_ += BytesOf(key, value);
    const auto own = rows_.lower_bound(key);
    if (own != rows_.end() && own->first == key) {
      // What this batch deleted before may still lie below.
      own->second.value = std::move(value);
    } else {
      rows_.emplace_hint(own, std::string(key), RowChange{std::move(value), is_new});
    }
  }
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
  size_t bytes_ = 0;
};

class LateStore::Reading final : public StateReader {
 public:
  Reading(const Young& young, std::unique_ptr<StateReader> below)
      : young_(young), below_(std::move(below)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    {
      MutexLock lock(young_.mutex);
      if (const RowChange* const young = young_.rows.Find(key)) return young->value;
    }
    return below_->Get(key);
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
    return young_.rows.empty();
  }

  // Takes rows up to a page's bounds; true: all of them. `next`: where to go on.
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

  // True: nothing is left behind the page. Moves `next`.
  absl::StatusOr<bool> ReadPage(std::string& next, std::string_view to, size_t rows_max,
                                std::vector<StateView::Row>& page) const {
    const size_t page_rows = std::min(rows_max, kPageRowsMax);
    while (true) {
      const uint64_t writes = Writes();
      std::vector<StateView::Row> written;
      std::string end(to);
      // From the disk perhaps, so that nobody must wait for this.
      HOLDFAST_ASSIGN_OR_RETURN(
          const bool all_written,
          Take([&](const Visitor& take) { return below_->Scan(next, to, page_rows, take); },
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
      // Rows that left for the store below meanwhile are in neither.
      if (young_.writes != writes) continue;
      std::string after = end;
      HOLDFAST_ASSIGN_OR_RETURN(const bool all, Take(
                                                    [&](const Visitor& take) {
                                                      return ScanLayers(
                                                          young_.rows.MapsFor(next, end), below,
                                                          next, end, page_rows, take);
                                                    },
                                                    page, after));
      next = all ? end : after;
      return all && all_written;
    }
  }
  uint64_t Writes() const {
    MutexLock lock(young_.mutex);
    return young_.writes;
  }

  const Young& young_;
  const std::unique_ptr<StateReader> below_;
};

LateStore::LateStore(std::unique_ptr<Store> below, LateStoreOptions options)
    : below_(std::move(below)), options_(std::move(options)) {
  HOLDFAST_CHECK(options_.clock != nullptr) << "a late store needs a clock";
  for (const GroupId group : below_->groups()) AddYoung(group);
}

void LateStore::AddYoung(GroupId group) {
  const auto& at_once = options_.at_once;
  if (options_.bytes_max == 0 || std::count(at_once.begin(), at_once.end(), group) > 0) return;
  auto young = std::make_unique<Young>();
  young->group = group;
  young->reader = below_->Reader(group);
  young->written = below_->LoadGroup(group)->applied;
  MutexLock lock(groups_mutex_);
  young_.emplace(group, std::move(young));
}

void LateStore::Young::Take(RowChanges::node_type change) {
  RowChanges& alike = rows.MapFor(change.key());
  // Many kinds are numbered, or have the time in front.
  const bool is_last = !alike.empty() && std::prev(alike.end())->first < change.key();
  const auto row = is_last ? alike.end() : alike.lower_bound(change.key());
  const bool is_known = row != alike.end() && row->first == change.key();
  std::optional<std::string>& value = change.mapped().value;
  if (is_known) bytes -= BytesOf(row->first, row->second.value);
  // A deletion of what was never written would cost the store, and every scan over the place, as
  // much as a row.
  if (!value && (is_known ? row->second.is_new : change.mapped().is_new)) {
    if (is_known) alike.erase(row);
    return;
  }
  bytes += BytesOf(change.key(), value);
  if (is_known) {
    row->second.value = std::move(value);
  } else {
    alike.insert(row, std::move(change));
  }
}

LateStore::Young* LateStore::Find(GroupId group) const {
  MutexLock lock(groups_mutex_);
  const auto found = young_.find(group);
  return found == young_.end() ? nullptr : found->second.get();
}

uint64_t LateStore::BytesMaxOfGroup() const {
  MutexLock lock(groups_mutex_);
  return options_.bytes_max / std::max<size_t>(young_.size(), 1);
}

// Groups that got their first rows at once must not all be written at once.
absl::Duration LateStore::NextTurn(GroupId group) const {
  constexpr int kTurns = 12;
  const absl::Duration now = options_.clock->SinceBoot();
  const absl::Duration phase =
      options_.interval * (static_cast<double>(group.value() % kTurns) / kTurns);
  // Of the interval that began last; `now - phase` may be negative.
  const absl::Duration into = (now - phase + options_.interval) % options_.interval;
  return now + options_.interval - into;
}

absl::StatusOr<GroupRecord> LateStore::LoadGroup(GroupId group) const {
  const Young* young = Find(group);
  if (young == nullptr) return below_->LoadGroup(group);
  // One moment of both: rows that are written meanwhile must not look older than they are.
  MutexLock lock(young->mutex);
  absl::StatusOr<GroupRecord> record = below_->LoadGroup(group);
  if (record.ok() && young->applied && young->applied->index > record->applied) {
    record->applied = young->applied->index;
    record->applied_term = young->applied->term;
  }
  return record;
}

absl::Status LateStore::AddGroup(const GroupSeed& seed) {
  HOLDFAST_RETURN_IF_ERROR(below_->AddGroup(seed));
  AddYoung(seed.group);
  return absl::OkStatus();
}

absl::Status LateStore::Write(const std::vector<LogWrite>& writes) {
  for (const LogWrite& write : writes) {
    // It takes the place of written rows: nobody sees older ones meanwhile.
    if (write.install) HOLDFAST_RETURN_IF_ERROR(WriteYoung(write.group));
  }
  const absl::Status written = below_->Write(writes);
  if (!written.ok()) {
    failed_ = true;
    return written;
  }
  for (const LogWrite& write : writes) {
    Young* young = write.install ? Find(write.group) : nullptr;
    if (young == nullptr) continue;
    young->recent = {};
    ++young->installs;
    young->written = write.install->index;
  }
  return written;
}

LogIndex LateStore::RowsWritten(GroupId group) const {
  const Young* young = Find(group);
  return young == nullptr ? below_->RowsWritten(group) : young->written.load();
}

absl::StatusOr<Body> LateStore::ReadBody(const BodyKey& key) const {
  if (const Young* young = Find(key.group)) {
    MutexLock lock(young->mutex);
    if (young->ended.contains(key)) {
      return MakeStatus(absl::StatusCode::kNotFound, "body {}/{}/{}/{} has ended",
                        key.group.value(), key.index, key.term, key.ordinal);
    }
  }
  return below_->ReadBody(key);
}

std::unique_ptr<StateReader> LateStore::Reader(GroupId group) const {
  std::unique_ptr<StateReader> below = below_->Reader(group);
  const Young* young = Find(group);
  if (young == nullptr) return below;
  return std::make_unique<Reading>(*young, std::move(below));
}

std::unique_ptr<StateBatch> LateStore::NewStateBatch(GroupId group) {
  const Young* young = Find(group);
  if (young == nullptr) return below_->NewStateBatch(group);
  return std::make_unique<Batch>(*below_, *young);
}

absl::Status LateStore::CommitState(std::unique_ptr<StateBatch> batch, const AppliedMark& mark) {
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
    const uint64_t before = young->bytes;
    RowChanges& rows = ours.rows();
    while (!rows.empty()) young->Take(rows.extract(rows.begin()));
    young->ended.insert(ours.ended().begin(), ours.ended().end());
    young->bytes += ours.ended().size() * (sizeof(BodyKey) + kChangeBytes);
    if (!young->applied) young->due = NextTurn(young->group);
    young->applied = mark;
    bytes = young->bytes;
    bytes_ += bytes - before;
  }
  if (options_.end_bodies_early) {
    std::unique_ptr<StateBatch> early = below_->NewStateBatch(young->group);
    for (const BodyKey& key : ours.ended()) early->DeleteBody(key);
    const GroupRecord record = *below_->LoadGroup(young->group);
    HOLDFAST_RETURN_IF_ERROR(
        below_->CommitState(std::move(early), {record.applied, record.applied_term, std::nullopt}));
  }
  const bool is_due = mark.conf_state.has_value() || bytes >= BytesMaxOfGroup() ||
                      options_.clock->SinceBoot() >= young->due;
  return is_due ? WriteYoung(*young) : absl::OkStatus();
}

absl::Status LateStore::WriteYoung(Young& young) const {
  MutexLock writing(young.writing);
  // Nobody else changes these: see Young::mutex.
  if (!young.applied) return absl::OkStatus();
  std::unique_ptr<StateBatch> batch = below_->NewStateBatch(young.group);
  young.rows.ForEach([&batch](const std::string& key, const RowChange& change) {
    if (change.value) {
      batch->Put(key, *change.value);
    } else {
      batch->Delete(key);
    }
  });
  for (const BodyKey& key : young.ended) batch->DeleteBody(key);
  const absl::Status written = below_->CommitState(std::move(batch), *young.applied);
  if (!written.ok()) {
    failed_ = true;
    return written;
  }
  young.written = young.applied->index;
  young.recent = {};
  YoungRows rows;  // Freed without the lock.
  MutexLock lock(young.mutex);
  ++young.writes;
  std::swap(rows, young.rows);
  young.ended.clear();
  young.applied.reset();
  bytes_ -= std::exchange(young.bytes, 0);
  return absl::OkStatus();
}

absl::Status LateStore::WriteYoung(GroupId group) const {
  Young* young = Find(group);
  return young == nullptr ? absl::OkStatus() : WriteYoung(*young);
}

absl::Status LateStore::WriteRows(GroupId group) { return WriteYoung(group); }

absl::Status LateStore::WriteOldRows() {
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

absl::StatusOr<std::unique_ptr<StateView>> LateStore::OpenStateView(GroupId group) const {
  HOLDFAST_RETURN_IF_ERROR(WriteYoung(group));
  return below_->OpenStateView(group);
}

StoreCounters LateStore::Counters() const {
  StoreCounters counters = below_->Counters();
  counters.unflushed_bytes += bytes_;
  return counters;
}

absl::Status LateStore::Close() {
  for (const GroupId group : groups()) HOLDFAST_RETURN_IF_ERROR(WriteYoung(group));
  return below_->Close();
}

}  // namespace holdfast::raft
