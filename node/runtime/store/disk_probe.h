// node/runtime/store/disk_probe.h
// Tests the storage of a data directory without opening its store. These tests distinguish failing
// storage, which may return, from a store that is lost or damaged.
// Threads: one at a time; all calls wait for the disk.
// Errors:  kUnavailable with the system's error, unless stated otherwise.
#pragma once

#include <absl/time/time.h>

#include <filesystem>
#include <string>
#include <vector>

#include "base/status.h"

namespace holdfast::node {

// Sorted. Empty if the directory does not exist.
absl::StatusOr<std::vector<std::filesystem::path>> PathsIn(const std::filesystem::path& directory);

// The directory that HOLDFAST_MOUNT_RECORD names, if any, remembers whether the store is on another
// file system. CheckMounted() fails if it was, and the data directory is not now.
void RecordMount(const std::string& data_dir);
absl::Status CheckMounted(const std::string& data_dir);

// Writes, syncs, renames, reads and deletes a small file.
absl::Status CheckWritable(const std::string& data_dir);

// Reads the files that a node cannot run without. Those of bodies are repaired from peers instead.
class ReadProbe {
 public:
  static constexpr absl::Duration kDamageAfter = absl::Minutes(1);

  explicit ReadProbe(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  // Includes CheckWritable(). kDataLoss: reads of one file have failed in all calls for
  // kDamageAfter, and CheckWritable() in none.
  absl::Status Check(absl::Duration now);

 private:
  const std::string data_dir_;
  std::filesystem::path failing_;
  absl::Duration failing_since_;
};

}  // namespace holdfast::node
