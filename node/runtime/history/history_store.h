// node/runtime/history/history_store.h
// HistoryStore keeps events on disk, in segments of a few hours. NUMBER.journal is being written,
// and is converted to NUMBER.sst in the background when it is full. The oldest segment is dropped
// when the size or age limit is exceeded. History is not durable: a damaged store is recreated
// empty.
//
// A search reads every segment that may match, so segments are few and large. Those of an
// older release are indexed again in the background, newest first.
//
// Threads: thread-safe; one writer.
// Errors:  of the file system and of RocksDB, whose tables the segments are.
// Limits:  16 bytes of memory for each index entry of a journal, two journals, and cache_bytes.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "base/strong_id.h"
#include "node/common/guarded_clock.h"
#include "node/runtime/history/id_cursor.h"
#include "node/runtime/history/journal.h"
#include "node/runtime/history/sealed_segment.h"
#include "node/runtime/history/search_terms.h"
#include "node/runtime/history/segment.h"

namespace rocksdb {
class Cache;
}  // namespace rocksdb

namespace holdfast::node {

struct GroupEvents {
  GroupId group;
  std::vector<history::LoggedEvent> events;  // In the order of the log.
};

struct HistoryStoreOptions {
  std::string directory;
  uint64_t bytes_max = uint64_t{10} << 30;
  absl::Duration keep_for = absl::Hours(14 * 24);
  // A journal is full at this size, or at a 16th of the size limit.
  uint64_t journal_bytes = 128 << 20;
  uint64_t cache_bytes = 32 << 20;
  // Nothing is pruned by age before it is confirmed. Null: the system clock.
  const GuardedClock* clock = nullptr;
};

class HistoryStore {
 public:
  using Covers = GroupCovers;

  static absl::StatusOr<std::unique_ptr<HistoryStore>> Open(const HistoryStoreOptions& options);
  ~HistoryStore();

  // Stops the background threads, so that the directory can be opened again. Reading still works.
  void Close();

  // Atomic. What was written can be read at once.
  absl::Status Write(const std::vector<GroupEvents>& parts, const Covers& covers);
  absl::Status WriteFrame(EventFrame& frame, const Covers& covers);
  // How far each group's history goes.
  const Covers& covers() const { return covers_; }  // For the writer.

  // Visits the ids of candidate messages, newest first and each once, until `visit` returns false.
  // Only ids below `below`, if that is not empty, and not from before `since`.
  absl::Status Find(const Term& term, std::string_view below, absl::Time since,
                    const std::function<bool(const std::string& queue_id)>& visit) const;
  // The candidates for any of the terms. It may have some from before `since`.
  IdCursor Cursor(const std::vector<Term>& terms, absl::Time since, Damage* damage = nullptr) const;
  // The oldest first, without those that ended before `since`.
  Segments SegmentsSince(absl::Time since) const;
  // Whether Open() cut off a damaged or incomplete end.
  bool was_torn() const { return was_torn_; }
  // Some segments lack the terms that are new in kIndexVersion.
  bool reindexing() const { return reindexing_; }
  // A message's events with their ids, in log order. Very long lists are cut off at the end.
  struct Message {
    std::vector<admin::MailEvent> redeliveries;  // The acceptance of each that names this message.
    std::vector<admin::MailEvent> events;
    uint64_t left_out = 0;
  };
  absl::StatusOr<Message> ReadMessage(const std::string& queue_id, size_t events_max) const;
  struct Reading {
    size_t events_max = 0;
    bool all_outcomes = false;  // Beyond `events_max`, only deferrals are left out.
    bool feedback = true;       // False: segments after the message's end are not read.
    Damage* damage = nullptr;   // If set, it gets the errors, and the other segments are read.
  };
  absl::StatusOr<Message> ReadMessage(const std::string& queue_id, const Reading& reading) const;
  // Visits a group's events from entry `first` on, until `visit` returns false. Each names the
  // previous entry with events, so that a reader can detect what is missing. Segments from before
  // `since` are skipped.
  absl::Status ReadLog(GroupId group, uint64_t first, absl::Time since,
                       const std::function<bool(history::LoggedEvent)>& visit) const;

  // Changes the size limit.
  void Limit(uint64_t bytes_max);
  uint64_t bytes() const;
  // For the writer, periodically: drops segments beyond the age or size limit, and seals a journal
  // that is a day old, which would otherwise never expire.
  absl::Status Tidy();
  // Ends the segment that is being written, and waits until it is sealed. For the writer.
  absl::Status Flush();
  // All later events are here, except for gaps. InfinitePast if nothing has been dropped.
  absl::Time KeptSince() const;

 private:
  explicit HistoryStore(const HistoryStoreOptions& options);
  absl::Status Load();
  absl::Status LoadSealed(uint64_t newest);
  absl::Status LoadJournals(const std::vector<uint64_t>& numbers, uint64_t sealed);
  std::string PathOf(uint64_t number, std::string_view kind) const;

  // Opens or creates that journal.
  absl::Status OpenJournal(uint64_t number);
  // Ends the journal, seals it in the background and begins another.
  absl::Status Roll();
  void StartSealing(std::shared_ptr<Journal> journal);
  absl::Status Seal(const Journal& journal, const history::StoreState& state);
  absl::Status AwaitSealing();
  // Runs on `reindexer_`.
  void Reindex();
  absl::Time Now() const;
  void Drop(absl::Time now);

  const HistoryStoreOptions options_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  bool was_torn_ = false;  // Constant after Open().

  // Used only by the writer.
  Covers covers_;
  std::shared_ptr<Journal> journal_;
  std::thread sealing_;
  std::thread reindexer_;
  std::atomic<bool> reindexing_ = false;
  std::atomic<bool> stopping_ = false;

  mutable Mutex mutex_;
  // Both the oldest first. The second journal is there while the first one is sealed.
  std::vector<std::shared_ptr<const SealedSegment>> sealed_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<const Journal>> journals_ ABSL_GUARDED_BY(mutex_);
  uint64_t bytes_max_ ABSL_GUARDED_BY(mutex_);
  absl::Time dropped_ ABSL_GUARDED_BY(mutex_) = absl::InfinitePast();
  absl::Status sealing_status_ ABSL_GUARDED_BY(mutex_);
};

// "3-18273-0".
std::string EventId(GroupId group, uint64_t index, uint32_t ordinal);

}  // namespace holdfast::node
