// node/runtime/history/event_frame.h
// EventFrame builds one journal frame (journal.h) incrementally, so that the events need not be
// kept.
// Threads: thread-compatible. Pure.
// Limits:  none of its own; it holds the whole frame, so the caller bounds what it adds.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/runtime/history/index_entry.h"
#include "proto/history_files.pb.h"

namespace holdfast::node {

using GroupCovers = std::map<GroupId, history::GroupCover>;

// A frame, without its events.
struct JournalPiece {
  history::JournalFrame frame;
  std::vector<IndexEntry> entries;
  uint64_t bytes = 0;
};

class EventFrame {
 public:
  static constexpr size_t kHeadBytes = 12;
  static constexpr size_t kChecksumBytes = 4;
  // A run of events ends with the entry that brings it to this length.
  static constexpr size_t kRunBytes = 16 << 10;

  // The events that are added from now on are of this group, in the order of its log.
  void Begin(GroupId group);
  void Add(const history::LoggedEvent& logged);
  // Begin(), and Add() for each event of a stored run.
  absl::Status AddRun(GroupId group, std::string_view events);

  // Call once. The bytes live as long as this object.
  const std::string& Finish(const GroupCovers& covers, absl::Time now);
  const JournalPiece& piece() const { return piece_; }

 private:
  void AddEntries(const admin::MailEvent& event, LogPosition position);

  std::string bytes_ = std::string(kHeadBytes, '\0');
  JournalPiece piece_;
  GroupId group_;
  history::RunPlace* run_ = nullptr;  // Null: the next event begins one.
  size_t run_begin_ = 0;              // An offset in bytes_.
};

}  // namespace holdfast::node
