// node/runtime/history/journal.h
// Journal is the segment that is being written: a file to which each Write() appends a frame, with
// the index in memory. It is not synced. A process crash loses nothing; a machine crash loses
// everything from the first torn frame on.
//
//   frame: checksum of the rest, bytes of the two next (32 bits each, little endian)
//          runs of events, and index entries, 16 bytes each
//          history::JournalFrame
//
// Threads: thread-safe; one writer.
// Errors:  of the file system. After a failed Write() it must not be written any more.
// Limits:  16 bytes of memory per index entry; a message with one recipient has about thirteen.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/runtime/history/event_frame.h"
#include "node/runtime/history/segment.h"

namespace rocksdb {
class RandomAccessFile;
class WritableFile;
}  // namespace rocksdb

namespace holdfast::node {

class Journal final : public Segment {
 public:
  // Reads the existing frames, advances `covers`, and truncates a torn end.
  static absl::StatusOr<std::shared_ptr<Journal>> Open(const std::string& path, uint64_t number,
                                                       GroupCovers* covers);
  ~Journal() override;

  absl::Status Write(EventFrame& frame, const GroupCovers& covers, absl::Time now);

  // Does the sorting that the next search would have to wait for.
  void SortIndex() const;

  const std::string& path() const override { return path_; }
  uint64_t number() const { return number_; }
  // Whether a torn end was truncated when the journal was opened.
  bool was_torn() const { return was_torn_; }
  // The time of the first Write(); InfiniteFuture if there was none.
  absl::Time begun() const;

  absl::StatusOr<std::vector<IndexEntry>> Find(IndexEntry from, size_t max) const override;
  absl::StatusOr<std::optional<Run>> ReadRun(GroupId group, uint64_t index) const override;
  absl::StatusOr<bool> Scan(uint64_t* position, size_t bytes,
                            const RunVisitor& visit) const override;
  std::string newest_id() const override;
  history::GroupRange RangeOf(GroupId group) const override;
  absl::Time ended() const override { return absl::InfiniteFuture(); }
  uint64_t bytes() const override;

  // For sealing, after the last Write(): the segment's metadata, and its sorted index in pages.
  history::SegmentFacts Facts(absl::Time ended) const;
  absl::Status VisitIndex(
      const std::function<absl::Status(const std::vector<IndexEntry>&)>& visit) const;
  // All runs by group and in the order of its log, small neighbours joined.
  absl::Status VisitRuns(const std::function<absl::Status(GroupId, const Run&)>& visit) const;

 private:
  // Events in the file. The checksum detects damage after the journal was opened.
  struct Extent {
    uint64_t offset = 0;
    uint32_t bytes = 0;
    uint32_t checksum = 0;
  };
  struct RunLocation {
    uint64_t first = 0;
    uint64_t last = 0;
    uint64_t previous = 0;
    Extent extent;
  };

  Journal(std::string path, uint64_t number);
  // The frame at `offset`, if it is complete. `rest` gets its bytes after the head.
  absl::StatusOr<std::optional<JournalPiece>> ReadPiece(uint64_t offset, uint64_t file_bytes,
                                                        std::string& rest) const;
  void Take(const JournalPiece& piece, std::string_view rest);
  void TakeRun(const history::RunPlace& run, Extent extent) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Sort() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status ReadBytes(uint64_t offset, uint64_t count, std::string* bytes) const;
  absl::Status ReadExtent(Extent extent, std::string* events) const;

  const std::string path_;
  const uint64_t number_;
  bool was_torn_ = false;
  std::unique_ptr<rocksdb::WritableFile> writer_;
  std::unique_ptr<rocksdb::RandomAccessFile> reader_;

  mutable Mutex mutex_;
  uint64_t end_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Time begun_ ABSL_GUARDED_BY(mutex_) = absl::InfiniteFuture();
  std::string newest_id_ ABSL_GUARDED_BY(mutex_);
  std::map<GroupId, std::vector<RunLocation>> runs_ ABSL_GUARDED_BY(mutex_);  // By `last`.
  std::vector<Extent> frames_ ABSL_GUARDED_BY(mutex_);  // All runs of each frame that has any.
  // The first `sorted_` entries are sorted; readers sort the rest.
  mutable std::vector<IndexEntry> index_ ABSL_GUARDED_BY(mutex_);
  mutable size_t sorted_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace holdfast::node
