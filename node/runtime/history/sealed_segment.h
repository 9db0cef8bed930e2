// node/runtime/history/sealed_segment.h
// SealedSegment is a finished segment: a sorted, compressed RocksDB table file that is written once
// and dropped whole. It needs no database.
//
//   key                                 value
//   'e' group, last entry               events, for VisitEvents()
//   'i' last index entry of the page    some hundred index entries, see PageOf()
//   's'                                 history::StoreState
//
// Threads: thread-safe. Errors: of RocksDB.
// Limits:  the cache that all of them share, and some kilobytes for each that was read.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "node/runtime/history/journal.h"
#include "node/runtime/history/segment.h"

namespace rocksdb {
class Cache;
class Iterator;
class SstFileReader;
}  // namespace rocksdb

namespace holdfast::node {

class SealedSegment final : public Segment {
 public:
  SealedSegment(std::string path, history::SegmentFacts facts, uint64_t bytes,
                std::shared_ptr<rocksdb::Cache> cache);
  ~SealedSegment() override;

  // Atomically writes a journal's contents and `state` to a file. kCancelled: `stop` became true.
  static absl::Status Write(const Journal& journal, const history::StoreState& state,
                            const std::string& path, const std::atomic<bool>& stop);
  absl::StatusOr<history::StoreState> ReadState() const;
  // Atomically rewrites the file with an index of kIndexVersion, unless it has one, and returns its
  // facts. This object goes on reading the old file. `scratch` is the path of a temporary file.
  absl::StatusOr<history::SegmentFacts> Reindex(const std::string& scratch,
                                                const std::atomic<bool>& stop) const;

  const history::SegmentFacts& facts() const { return facts_; }
  const std::string& path() const override { return path_; }

  absl::StatusOr<std::vector<IndexEntry>> Find(IndexEntry from, size_t max) const override;
  absl::StatusOr<std::optional<Run>> ReadRun(GroupId group, uint64_t index) const override;
  absl::StatusOr<bool> Scan(uint64_t* position, size_t bytes,
                            const RunVisitor& visit) const override;
  std::string newest_id() const override { return facts_.newest_id(); }
  history::GroupRange RangeOf(GroupId group) const override;
  absl::Time ended() const override { return absl::FromUnixMicros(facts_.ended_us()); }
  uint64_t bytes() const override { return bytes_; }

 private:
  absl::StatusOr<std::unique_ptr<rocksdb::Iterator>> Seek(std::string_view key,
                                                          bool fill_cache = true) const;

  const std::string path_;
  const history::SegmentFacts facts_;
  const uint64_t bytes_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  mutable Mutex mutex_;
  // Opened at the first read, and kept open.
  mutable std::unique_ptr<rocksdb::SstFileReader> reader_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
