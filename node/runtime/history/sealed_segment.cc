#include "node/runtime/history/sealed_segment.h"

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "node/runtime/history/event_run.h"
#include "node/runtime/history/search_terms.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/rocksdb_status.h"

namespace holdfast::node {
namespace {

using raft::FromRocksDb;
using raft::FromSlice;
using raft::ToSlice;

constexpr std::string_view kStateKey = "s";
constexpr int kGroupBytes = 1;
// A position of Scan() is a group, followed by a log index of this many bits.
constexpr int kScanIndexBits = 56;
constexpr uint64_t kEntriesAfterDamage = 64;  // About one block.

std::string RunKey(GroupId group, uint64_t last) {
  std::string key = "e";
  raft::AppendBigEndian(group.value(), kGroupBytes, key);
  raft::AppendBigEndian(last, 8, key);
  return key;
}

std::string PageKey(const IndexEntry& last) { return "i" + BytesOf(last); }

rocksdb::Options TableOptions(std::shared_ptr<rocksdb::Cache> cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = std::move(cache);
  table.block_size = 16 << 10;
  table.format_version = 5;
  // A search reads every segment. With a partitioned index it reads a few kilobytes of each,
  // instead of the whole index.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.cache_index_and_filter_blocks = true;
  rocksdb::Options options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  // With zstd, which older files have, a scan takes twice as long for a fifth less disk space.
  options.compression = rocksdb::kLZ4Compression;
  return options;
}

}  // namespace

SealedSegment::SealedSegment(std::string path, history::SegmentFacts facts, uint64_t bytes,
                             std::shared_ptr<rocksdb::Cache> cache)
    : path_(std::move(path)), facts_(std::move(facts)), bytes_(bytes), cache_(std::move(cache)) {}

SealedSegment::~SealedSegment() = default;

absl::Status SealedSegment::Write(const Journal& journal, const history::StoreState& state,
                                  const std::string& path, const std::atomic<bool>& stop) {
  const std::string part = path + ".part";
  rocksdb::EnvOptions file;
  file.bytes_per_sync = 1 << 20;  // One long sync at the end would delay the syncs of mail.
  rocksdb::SstFileWriter writer(file, TableOptions(nullptr), nullptr,
                                /*invalidate_page_cache=*/false);
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(writer.Open(part), "sealing history"));
  const auto put = [&](const std::string& key, std::string_view value) {
    if (stop) return absl::CancelledError("history is stopping");
    return FromRocksDb(writer.Put(key, ToSlice(value)), "sealing history");
  };
  HOLDFAST_RETURN_IF_ERROR(journal.VisitRuns([&](GroupId group, const Segment::Run& run) {
    return put(RunKey(group, run.last), run.events);
  }));
  HOLDFAST_RETURN_IF_ERROR(journal.VisitIndex([&](const std::vector<IndexEntry>& page) {
    return put(PageKey(page.back()), PageOf(page));
  }));
  HOLDFAST_RETURN_IF_ERROR(put(std::string(kStateKey), state.SerializeAsString()));
  // Synced, because the journal is deleted next.
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(writer.Finish(), "sealing history"));
  return FromRocksDb(rocksdb::Env::Default()->RenameFile(part, path), "sealing history");
}

absl::StatusOr<std::unique_ptr<rocksdb::Iterator>> SealedSegment::Seek(std::string_view key,
                                                                       bool fill_cache) const {
  rocksdb::ReadOptions options;
  options.fill_cache = fill_cache;
  std::unique_ptr<rocksdb::Iterator> row;
  {
    MutexLock lock(mutex_);
    if (reader_ == nullptr) {
      auto reader = std::make_unique<rocksdb::SstFileReader>(TableOptions(cache_));
      HOLDFAST_RETURN_IF_ERROR(FromRocksDb(reader->Open(path_), path_));
      reader_ = std::move(reader);
    }
    row.reset(reader_->NewIterator(options));
  }
  row->Seek(ToSlice(key));
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(row->status(), path_));
  return row;
}

absl::StatusOr<history::StoreState> SealedSegment::ReadState() const {
  HOLDFAST_ASSIGN_OR_RETURN(const auto row, Seek(kStateKey));
  history::StoreState state;
  if (row->Valid() && state.ParseFromArray(row->value().data(), row->value().size())) return state;
  return MakeStatus(absl::StatusCode::kDataLoss, "{} has no state record", path_);
}

absl::StatusOr<history::SegmentFacts> SealedSegment::Reindex(const std::string& scratch,
                                                             const std::atomic<bool>& stop) const {
  HOLDFAST_ASSIGN_OR_RETURN(history::StoreState state, ReadState());
  if (state.segments().empty()) return absl::DataLossError("its state record is incomplete");
  history::SegmentFacts& own = *state.mutable_segments()->rbegin();
  if (own.index_version() >= kIndexVersion) return own;
  std::error_code error;
  std::filesystem::remove(scratch, error);
  GroupCovers covers;
  HOLDFAST_ASSIGN_OR_RETURN(const auto journal, Journal::Open(scratch, own.number(), &covers));
  std::filesystem::remove(scratch, error);  // It stays open.
  for (const history::GroupRange& range : facts_.groups()) {
    const GroupId group(range.group());
    for (uint64_t next = 0; !stop;) {
      HOLDFAST_ASSIGN_OR_RETURN(const std::optional<Run> run, ReadRun(group, next));
      if (!run) break;
      EventFrame frame;
      HOLDFAST_RETURN_IF_ERROR(frame.AddRun(group, run->events));
      HOLDFAST_RETURN_IF_ERROR(journal->Write(frame, {}, ended()));
      next = run->last + 1;
    }
  }
  own = journal->Facts(ended());
  const absl::Status written = Write(*journal, state, path_, stop);
  if (written.ok()) return own;
  std::filesystem::remove(path_ + ".part", error);
  return written;
}

absl::StatusOr<std::vector<IndexEntry>> SealedSegment::Find(IndexEntry from, size_t max) const {
  std::vector<IndexEntry> found;
  HOLDFAST_ASSIGN_OR_RETURN(const auto row, Seek(PageKey(from)));
  for (; row->Valid() && row->key().starts_with("i"); row->Next()) {
    const IndexPage page(FromSlice(row->value()));
    for (size_t i = page.LowerBound(from); i < page.size(); ++i) {
      const IndexEntry entry = page[i];
      if (!entry.SharesKeyWith(from) || found.size() >= max) return found;
      found.push_back(entry);
    }
  }
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(row->status(), path_));
  return found;
}

absl::StatusOr<std::optional<Segment::Run>> SealedSegment::ReadRun(GroupId group,
                                                                   uint64_t index) const {
  HOLDFAST_ASSIGN_OR_RETURN(const auto row, Seek(RunKey(group, index)));
  const std::string prefix = RunKey(group, 0).substr(0, 1 + kGroupBytes);
  if (!row->Valid() || !row->key().starts_with(prefix)) return std::nullopt;
  std::optional<Run> run(std::in_place);
  run->events = row->value().ToString();
  raft::ByteReader key(FromSlice(row->key()));
  (void)key.Take(prefix.size());
  run->last = key.BigEndian(8);
  HOLDFAST_ASSIGN_OR_RETURN(run->first, FirstEntryOf(run->events));
  return run;
}

absl::StatusOr<bool> SealedSegment::Scan(uint64_t* position, size_t bytes,
                                         const RunVisitor& visit) const {
  for (const history::GroupRange& range : facts_.groups()) {
    const uint64_t base = uint64_t{range.group()} << kScanIndexBits;
    if (*position > base + range.last()) continue;
    const uint64_t first = std::max(*position, base + range.first()) - base;
    *position = base + first + kEntriesAfterDamage;
    // A scan would evict what other searches need.
    HOLDFAST_ASSIGN_OR_RETURN(const auto row,
                              Seek(RunKey(GroupId(range.group()), first), /*fill_cache=*/false));
    for (size_t read = 0; row->Valid() && row->key().starts_with("e"); row->Next()) {
      raft::ByteReader key(FromSlice(row->key()).substr(1));
      const uint64_t group = key.BigEndian(kGroupBytes);
      *position = (group << kScanIndexBits) + key.BigEndian(8) + 1;
      HOLDFAST_RETURN_IF_ERROR(visit(FromSlice(row->value())));
      read += row->value().size();
      if (read >= bytes) return true;
    }
    HOLDFAST_RETURN_IF_ERROR(FromRocksDb(row->status(), path_));
    break;
  }
  return false;
}

history::GroupRange SealedSegment::RangeOf(GroupId group) const {
  for (const history::GroupRange& range : facts_.groups()) {
    if (range.group() == group.value()) return range;
  }
  return {};
}

}  // namespace holdfast::node
