#include <rocksdb/iterator.h>

#include <memory>
#include <utility>

#include "base/check.h"
#include "raft/storage/rocksdb_engine.h"
#include "raft/storage/rocksdb_replica.h"
#include "raft/storage/rocksdb_status.h"
#include "raft/storage/store_keys.h"
#include "raft/storage/store_records.h"

namespace holdfast::raft {
namespace {

// Where the range ends, for RocksDB too: its iterators look for the next row behind it, past all
// that was deleted there, unless they are told not to. Empty: there is no end.
std::string RangeEnd(std::string_view prefix, std::string_view to) {
  if (to.empty()) return PrefixEnd(prefix);
  return std::string(prefix) + std::string(to);
}

// Visits the rows of `prefix` from `from` on, through `rows`, which may run into other groups.
absl::StatusOr<ScanEnd> ScanRows(const Engine& engine, rocksdb::Iterator& rows,
                                 std::string_view prefix, std::string_view from,
                                 std::string_view to, size_t rows_max,
                                 const StateReader::Visitor& visitor) {
  ScanEnd end;
  std::string start(prefix);
  start += from;
  for (rows.Seek(ToSlice(start)); rows.Valid(); rows.Next()) {
    std::string_view key = FromSlice(rows.key());
    if (key.substr(0, prefix.size()) != prefix) break;
    key.remove_prefix(prefix.size());
    if (!to.empty() && key >= to) break;
    if (end.rows >= rows_max) return end;
    HOLDFAST_ASSIGN_OR_RETURN(std::string_view value, DecodeStateRow(FromSlice(rows.value())));
    ++end.rows;
    if (!visitor(key, value)) return end;
  }
  HOLDFAST_RETURN_IF_ERROR(engine.CheckRead(rows.status(), "scanning rows"));
  end.complete = true;
  return end;
}

absl::StatusOr<std::optional<std::string>> RowValue(std::string_view record) {
  HOLDFAST_ASSIGN_OR_RETURN(std::string_view value, DecodeStateRow(record));
  return std::optional<std::string>(value);
}

class RocksDbReader final : public StateReader {
 public:
  RocksDbReader(std::shared_ptr<Engine> engine, GroupId group,
                std::shared_ptr<const std::atomic<uint64_t>> generation)
      : engine_(std::move(engine)), group_(group), generation_(std::move(generation)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    while (true) {
      const uint64_t generation = generation_->load();
      std::string row = StatePrefix(group_, generation);
      row += key;
      HOLDFAST_ASSIGN_OR_RETURN(std::optional<std::string> record,
                                engine_->Get(engine_->state, row));
      if (IsReplaced(generation)) continue;
      if (!record) return std::optional<std::string>();
      return RowValue(*record);
    }
  }

  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                               const Visitor& visitor) const override {
    while (true) {
      const uint64_t generation = generation_->load();
      const std::string prefix = StatePrefix(group_, generation);
      const std::string end = RangeEnd(prefix, to);
      rocksdb::ReadOptions options = ScanOptions(generation);
      const rocksdb::Slice bound = ToSlice(end);
      if (!end.empty()) options.iterate_upper_bound = &bound;
      std::unique_ptr<rocksdb::Iterator> rows(engine_->db->NewIterator(options, engine_->state));
      if (IsReplaced(generation)) continue;
      return ScanRows(*engine_, *rows, prefix, from, to, rows_max, visitor);
    }
  }

 private:
  // Then the garbage of an install may have been collected before the rows were looked at.
  bool IsReplaced(uint64_t generation) const { return generation_->load() != generation; }

  const std::shared_ptr<Engine> engine_;
  const GroupId group_;
  const std::shared_ptr<const std::atomic<uint64_t>> generation_;
};

// What a batch has written so far, put into another one.
class Copier final : public rocksdb::WriteBatch::Handler {
 public:
  Copier(const Engine& engine, rocksdb::WriteBatchWithIndex& to) : engine_(engine), to_(to) {}

  rocksdb::Status PutCF(uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    return to_.Put(HandleOf(family), key, value);
  }
  rocksdb::Status DeleteCF(uint32_t family, const rocksdb::Slice& key) override {
    return to_.Delete(HandleOf(family), key);
  }

 private:
  rocksdb::ColumnFamilyHandle* HandleOf(uint32_t family) const {
    for (rocksdb::ColumnFamilyHandle* handle : {engine_.state, engine_.body, engine_.meta}) {
      if (handle->GetID() == family) return handle;
    }
    HOLDFAST_CHECK(false) << "a batch of rows writes to family " << family;
    return nullptr;
  }

  const Engine& engine_;
  rocksdb::WriteBatchWithIndex& to_;
};

}  // namespace

std::unique_ptr<StateReader> NewRocksDbReader(
    std::shared_ptr<Engine> engine, GroupId group,
    std::shared_ptr<const std::atomic<uint64_t>> generation) {
  return std::make_unique<RocksDbReader>(std::move(engine), group, std::move(generation));
}

RocksDbBatch::RocksDbBatch(std::shared_ptr<Engine> engine, GroupId group, uint64_t incarnation,
                           uint64_t generation)
    : engine_(std::move(engine)),
      group_(group),
      incarnation_(incarnation),
      generation_(generation),
      prefix_(StatePrefix(group, generation)) {}

std::string RocksDbBatch::RowKey(std::string_view key) const {
  HOLDFAST_CHECK(key.size() <= kStateKeyBytesMax) << "state key of " << key.size() << " bytes";
  std::string row;
  row.reserve(prefix_.size() + key.size());
  row += prefix_;
  row += key;
  return row;
}

absl::StatusOr<std::optional<std::string>> RocksDbBatch::Get(std::string_view key) const {
  const std::string row = RowKey(key);
  std::string record;
  rocksdb::Status status = Indexed().GetFromBatchAndDB(engine_->db, rocksdb::ReadOptions(),
                                                       engine_->state, ToSlice(row), &record);
  if (status.IsNotFound()) return std::optional<std::string>();
  absl::StatusOr<std::optional<std::string>> value;
  if (status.ok()) {
    value = RowValue(record);
  } else {
    value = engine_->CheckRead(status, "reading a row");
  }
  if (!value.ok() && read_status_.ok()) read_status_ = value.status();
  return value;
}

absl::StatusOr<ScanEnd> RocksDbBatch::Scan(std::string_view from, std::string_view to,
                                           size_t rows_max, const Visitor& visitor) const {
  const std::string bound = RangeEnd(prefix_, to);
  const rocksdb::Slice bound_slice = ToSlice(bound);
  rocksdb::ReadOptions options = ScanOptions(generation_);
  if (!bound.empty()) options.iterate_upper_bound = &bound_slice;
  std::unique_ptr<rocksdb::Iterator> rows(engine_->db->NewIterator(options, engine_->state));
  if (indexed_ || plain_.Count() > 0) {
    rows.reset(Indexed().NewIteratorWithBase(engine_->state, rows.release()));
  }
  absl::StatusOr<ScanEnd> end = ScanRows(*engine_, *rows, prefix_, from, to, rows_max, visitor);
  if (!end.ok() && read_status_.ok()) read_status_ = end.status();
  return end;
}

void RocksDbBatch::Put(std::string_view key, std::string_view value) {
  HOLDFAST_CHECK(!key.empty());  // See kStateRunBytes in rocksdb_engine.cc.
  Put(engine_->state, RowKey(key), EncodeStateRow(value));
}

void RocksDbBatch::Delete(std::string_view key) {
  HOLDFAST_CHECK(!key.empty());
  Delete(engine_->state, RowKey(key));
}

void RocksDbBatch::DeleteBody(const BodyKey& key) {
  HOLDFAST_CHECK(key.group == group_) << "a body of group " << key.group;
  Delete(engine_->body, BodyDiskKey(incarnation_, key));
}

void RocksDbBatch::Put(rocksdb::ColumnFamilyHandle* family, std::string_view key,
                       std::string_view value) {
  const rocksdb::Status status = indexed_ ? indexed_->Put(family, ToSlice(key), ToSlice(value))
                                          : plain_.Put(family, ToSlice(key), ToSlice(value));
  HOLDFAST_CHECK(status.ok()) << status.ToString();
}

void RocksDbBatch::Delete(rocksdb::ColumnFamilyHandle* family, std::string_view key) {
  const rocksdb::Status status =
      indexed_ ? indexed_->Delete(family, ToSlice(key)) : plain_.Delete(family, ToSlice(key));
  HOLDFAST_CHECK(status.ok()) << status.ToString();
}

rocksdb::WriteBatchWithIndex& RocksDbBatch::Indexed() const {
  if (!indexed_) {
    indexed_.emplace(rocksdb::BytewiseComparator(), 0, /*overwrite_key=*/true);
    Copier copier(*engine_, *indexed_);
    const rocksdb::Status status = plain_.Iterate(&copier);
    HOLDFAST_CHECK(status.ok()) << status.ToString();
    plain_.Clear();
  }
  return *indexed_;
}

size_t RocksDbBatch::bytes() const {
  return indexed_ ? indexed_->GetWriteBatch()->GetDataSize() : plain_.GetDataSize();
}

}  // namespace holdfast::raft
