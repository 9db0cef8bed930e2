// raft/storage/scan_cache.h
// ScanCache reads a few rows ahead for scans that look for the first row of a list. A list that is
// consumed from its front then costs one seek for several rows.
// Threads: thread-compatible. Pure.
// Limits:  about `bytes_max`. A full cache keeps what is in use and takes nothing new, because
//          lists are served in turns: evicting the oldest would leave no hits.
// Errors:  those of the store; nothing is cached from a failed scan.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "raft/storage/state_batch.h"

namespace holdfast::raft {

class ScanCache {
 public:
  // Visits the store's rows from `from` to the end of the caller's range.
  using ScanStore =
      std::function<absl::StatusOr<ScanEnd>(std::string_view from, const StateReader::Visitor&)>;

  // Has the result of `store(from, visitor)`. `to` is not empty. The visitor may scan again.
  absl::StatusOr<ScanEnd> Scan(std::string_view from, std::string_view to, const ScanStore& store,
                               const StateReader::Visitor& visitor, uint64_t bytes_max);
  // Call for every row that is written to the store or deleted there.
  void OnChange(std::string_view key, bool is_deleted);
  // If the cache is full, drops what was not used since it last did so.
  void Trim(uint64_t bytes_max);
  uint64_t bytes() const { return bytes_; }

 private:
  // All rows of the store from `from` to the run's end.
  struct Run {
    std::string from;
    std::string rows;  // For each: a byte of key length, a byte of value length, key, value.
    uint64_t bytes = 0;
    bool used = true;
  };
  using Runs = std::map<std::string, Run, std::less<>>;  // By end. They do not overlap.

  Runs::iterator Find(std::string_view key);
  Runs::iterator Erase(Runs::iterator run);
  void Add(std::string_view from, std::string end, std::string_view rows);

  Runs runs_;
  uint64_t bytes_ = 0;
};

}  // namespace holdfast::raft
