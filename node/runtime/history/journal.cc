#include "node/runtime/history/journal.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <optional>
#include <system_error>
#include <utility>

#include "base/crc32c.h"
#include "node/runtime/history/search_terms.h"
#include "raft/storage/byte_codec.h"
#include "raft/storage/rocksdb_status.h"

namespace holdfast::node {
namespace {

using raft::FromRocksDb;

constexpr size_t kHeadBytes = EventFrame::kHeadBytes;
constexpr size_t kChecksumBytes = EventFrame::kChecksumBytes;
constexpr size_t kPageEntries = 256;

// Replaces the index entries that an older build has written.
absl::Status ReindexPiece(std::string_view runs, JournalPiece& piece) {
  EventFrame frame;
  for (const history::RunPlace& run : piece.frame.runs()) {
    const std::string_view events = runs.substr(0, run.bytes());
    HOLDFAST_RETURN_IF_ERROR(frame.AddRun(GroupId(run.group()), events));
    runs.remove_prefix(events.size());
  }
  piece.entries = frame.piece().entries;
  piece.frame.set_newest_id(frame.piece().frame.newest_id());
  return absl::OkStatus();
}

}  // namespace

Journal::Journal(std::string path, uint64_t number) : path_(std::move(path)), number_(number) {}
Journal::~Journal() = default;

absl::StatusOr<std::shared_ptr<Journal>> Journal::Open(const std::string& path, uint64_t number,
                                                       GroupCovers* covers) {
  rocksdb::Env& env = *rocksdb::Env::Default();
  const rocksdb::EnvOptions options;
  const std::shared_ptr<Journal> journal(new Journal(path, number));
  HOLDFAST_RETURN_IF_ERROR(
      FromRocksDb(env.ReopenWritableFile(path, &journal->writer_, options), "opening history"));
  HOLDFAST_RETURN_IF_ERROR(
      FromRocksDb(env.NewRandomAccessFile(path, &journal->reader_, options), "opening history"));
  uint64_t file_bytes = 0;
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(env.GetFileSize(path, &file_bytes), "opening history"));
  while (journal->bytes() < file_bytes) {
    const uint64_t begin = journal->bytes();
    std::string rest;
    HOLDFAST_ASSIGN_OR_RETURN(const auto piece, journal->ReadPiece(begin, file_bytes, rest));
    if (piece) {
      journal->Take(*piece, rest);
      for (const auto& [group, cover] : piece->frame.covers()) (*covers)[GroupId(group)] = cover;
      continue;
    }
    journal->was_torn_ = true;
    std::error_code error;
    std::filesystem::resize_file(path, begin, error);
    if (!error) break;
    return MakeStatus(absl::StatusCode::kDataLoss,
                      "cannot remove the incomplete last frame of {}: {}", path, error.message());
  }
  return journal;
}

absl::StatusOr<std::optional<JournalPiece>> Journal::ReadPiece(uint64_t offset, uint64_t file_bytes,
                                                               std::string& rest) const {
  const std::optional<JournalPiece> torn;
  std::string head;
  if (file_bytes - offset < kHeadBytes) return torn;
  HOLDFAST_RETURN_IF_ERROR(ReadBytes(offset, kHeadBytes, &head));
  raft::ByteReader numbers(head);
  const uint64_t checksum = numbers.LittleEndian(kChecksumBytes);
  const uint64_t body_bytes = numbers.LittleEndian(4);
  const uint64_t frame_bytes = numbers.LittleEndian(4);
  if (file_bytes - offset - kHeadBytes < body_bytes + frame_bytes) return torn;
  HOLDFAST_RETURN_IF_ERROR(ReadBytes(offset + kHeadBytes, body_bytes + frame_bytes, &rest));
  if (Crc32c(rest, Crc32c(head.substr(kChecksumBytes))) != checksum) return torn;
  std::optional<JournalPiece> piece(std::in_place);
  const bool parsed =
      piece->frame.ParseFromArray(rest.data() + body_bytes, static_cast<int>(frame_bytes));
  const uint64_t index_bytes = uint64_t{piece->frame.index_entries()} * sizeof(IndexEntry);
  if (!parsed || index_bytes > body_bytes) return torn;
  piece->entries.resize(piece->frame.index_entries());
  if (index_bytes > 0) {  // An empty vector has no buffer.
    std::memcpy(piece->entries.data(), rest.data() + body_bytes - index_bytes, index_bytes);
  }
  if (piece->frame.index_version() < kIndexVersion)
    HOLDFAST_RETURN_IF_ERROR(ReindexPiece(rest, *piece));
  piece->bytes = kHeadBytes + rest.size();
  return piece;
}

absl::Status Journal::ReadBytes(uint64_t offset, uint64_t count, std::string* bytes) const {
  bytes->resize(count);
  rocksdb::Slice read;
  HOLDFAST_RETURN_IF_ERROR(
      FromRocksDb(reader_->Read(offset, count, &read, bytes->data()), "reading history"));
  if (read.size() != count) {
    return MakeStatus(absl::StatusCode::kDataLoss, "{} is truncated", path_);
  }
  return absl::OkStatus();
}

absl::Status Journal::ReadExtent(Extent extent, std::string* events) const {
  HOLDFAST_RETURN_IF_ERROR(ReadBytes(extent.offset, extent.bytes, events));
  if (Crc32c(*events) == extent.checksum) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kDataLoss, "{}: checksum mismatch at offset {}", path_,
                    extent.offset);
}

absl::Status Journal::Write(EventFrame& frame, const GroupCovers& covers, absl::Time now) {
  const std::string& bytes = frame.Finish(covers, now);
  rocksdb::Status written = writer_->Append(bytes);
  if (written.ok()) written = writer_->Flush();
  HOLDFAST_RETURN_IF_ERROR(FromRocksDb(written, "writing history"));
  Take(frame.piece(), std::string_view(bytes).substr(kHeadBytes));
  return absl::OkStatus();
}

void Journal::Take(const JournalPiece& piece, std::string_view rest) {
  MutexLock lock(mutex_);
  Extent all{.offset = end_ + kHeadBytes};
  for (const history::RunPlace& run : piece.frame.runs()) {
    const std::string_view events = rest.substr(0, run.bytes());
    rest.remove_prefix(events.size());
    TakeRun(run, {all.offset + all.bytes, run.bytes(), Crc32c(events)});
    all.bytes += run.bytes();
    all.checksum = Crc32c(events, all.checksum);
  }
  if (all.bytes > 0) frames_.push_back(all);
  index_.insert(index_.end(), piece.entries.begin(), piece.entries.end());
  newest_id_ = std::max(newest_id_, piece.frame.newest_id());
  begun_ = std::min(begun_, absl::FromUnixMicros(piece.frame.written_us()));
  end_ += piece.bytes;
}

void Journal::TakeRun(const history::RunPlace& run, Extent extent) {
  std::vector<RunLocation>& locations = runs_[GroupId(run.group())];
  const RunLocation location{run.first(), run.last(), run.previous(), extent};
  auto at = locations.end();
  // A run that fills a gap belongs before later runs.
  if (!locations.empty() && locations.back().last >= location.last) {
    at = std::lower_bound(locations.begin(), locations.end(), location.last,
                          [](const RunLocation& one, uint64_t last) { return one.last < last; });
  }
  if (at != locations.end() && at->last == location.last) {
    *at = location;
  } else {
    locations.insert(at, location);
  }
}

void Journal::SortIndex() const {
  MutexLock lock(mutex_);
  Sort();
}

void Journal::Sort() const {
  if (sorted_ == index_.size()) return;
  const auto middle = index_.begin() + static_cast<ptrdiff_t>(sorted_);
  std::sort(middle, index_.end());
  std::inplace_merge(index_.begin(), middle, index_.end());
  sorted_ = index_.size();
}

absl::StatusOr<std::vector<IndexEntry>> Journal::Find(IndexEntry from, size_t max) const {
  std::vector<IndexEntry> found;
  MutexLock lock(mutex_);
  Sort();
  auto entry = std::lower_bound(index_.begin(), index_.end(), from);
  for (; entry != index_.end() && entry->SharesKeyWith(from) && found.size() < max; ++entry) {
    if (found.empty() || found.back() != *entry) found.push_back(*entry);
  }
  return found;
}

absl::StatusOr<std::optional<Segment::Run>> Journal::ReadRun(GroupId group, uint64_t index) const {
  RunLocation location;
  {
    MutexLock lock(mutex_);
    const auto locations = runs_.find(group);
    if (locations == runs_.end()) return std::nullopt;
    const auto at =
        std::lower_bound(locations->second.begin(), locations->second.end(), index,
                         [](const RunLocation& one, uint64_t last) { return one.last < last; });
    if (at == locations->second.end()) return std::nullopt;
    location = *at;
  }
  std::optional<Run> run(Run{location.first, location.last, {}});
  HOLDFAST_RETURN_IF_ERROR(ReadExtent(location.extent, &run->events));
  return run;
}

absl::StatusOr<bool> Journal::Scan(uint64_t* position, size_t bytes,
                                   const RunVisitor& visit) const {
  std::string events;
  for (size_t read = 0; read < bytes; read += events.size()) {
    Extent extent;
    {
      MutexLock lock(mutex_);
      if (*position >= frames_.size()) return false;
      extent = frames_[(*position)++];
    }
    HOLDFAST_RETURN_IF_ERROR(ReadExtent(extent, &events));
    HOLDFAST_RETURN_IF_ERROR(visit(events));
  }
  return true;
}

std::string Journal::newest_id() const {
  MutexLock lock(mutex_);
  return newest_id_;
}

history::GroupRange Journal::RangeOf(GroupId group) const {
  history::GroupRange range;
  range.set_group(group.value());
  MutexLock lock(mutex_);
  const auto locations = runs_.find(group);
  if (locations == runs_.end()) return range;
  range.set_first(locations->second.front().first);
  range.set_last(locations->second.back().last);
  return range;
}

uint64_t Journal::bytes() const {
  MutexLock lock(mutex_);
  return end_;
}

absl::Time Journal::begun() const {
  MutexLock lock(mutex_);
  return begun_;
}

history::SegmentFacts Journal::Facts(absl::Time ended) const {
  history::SegmentFacts facts;
  facts.set_number(number_);
  facts.set_index_version(kIndexVersion);
  facts.set_ended_us(absl::ToUnixMicros(ended));
  facts.set_newest_id(newest_id());
  std::vector<GroupId> groups;
  {
    MutexLock lock(mutex_);
    for (const auto& [group, locations] : runs_) groups.push_back(group);
  }
  for (const GroupId group : groups) *facts.add_groups() = RangeOf(group);
  return facts;
}

absl::Status Journal::VisitIndex(
    const std::function<absl::Status(const std::vector<IndexEntry>&)>& visit) const {
  {
    MutexLock lock(mutex_);
    Sort();
    index_.erase(std::unique(index_.begin(), index_.end()), index_.end());
    sorted_ = index_.size();
  }
  for (size_t begin = 0;; begin += kPageEntries) {
    std::vector<IndexEntry> page;
    {
      MutexLock lock(mutex_);
      if (begin >= index_.size()) return absl::OkStatus();
      const size_t end = std::min(index_.size(), begin + kPageEntries);
      page.assign(index_.begin() + static_cast<ptrdiff_t>(begin),
                  index_.begin() + static_cast<ptrdiff_t>(end));
    }
    HOLDFAST_RETURN_IF_ERROR(visit(page));
  }
}

absl::Status Journal::VisitRuns(
    const std::function<absl::Status(GroupId, const Run&)>& visit) const {
  std::map<GroupId, std::vector<RunLocation>> runs;
  {
    MutexLock lock(mutex_);
    runs = runs_;
  }
  for (const auto& [group, locations] : runs) {
    Run joined;
    for (const RunLocation& location : locations) {
      const bool follows =
          location.previous == joined.last && joined.events.size() < EventFrame::kRunBytes;
      if (!joined.events.empty() && !follows) {
        HOLDFAST_RETURN_IF_ERROR(visit(group, joined));
        joined = {};
      }
      if (joined.events.empty()) joined.first = location.first;
      joined.last = location.last;
      std::string events;
      HOLDFAST_RETURN_IF_ERROR(ReadExtent(location.extent, &events));
      joined.events += events;
    }
    HOLDFAST_RETURN_IF_ERROR(visit(group, joined));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
