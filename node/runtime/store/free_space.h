// node/runtime/store/free_space.h
// What a file system has room for, and what must be free before it is worth a try to open the
// store.
// Threads: any. FreeSpaceOf() asks the disk; the rest is pure.
#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "base/status.h"

namespace holdfast::node {

struct FreeSpace {
  uint64_t bytes = 0;
  // Files that may still be made; the greatest number where nobody counts them.
  uint64_t files = std::numeric_limits<uint64_t>::max();
};

// Of the file system that `path` is on. kUnavailable: it can't be asked.
absl::StatusOr<FreeSpace> FreeSpaceOf(const std::string& path);

// To open a store at all: a new log, new tables, the notes about them.
inline constexpr FreeSpace kSpaceToOpen{uint64_t{64} << 20, 16};

// kResourceExhausted names what the disk of `data_dir` lacks of kSpaceToOpen.
absl::Status CheckSpaceToOpen(const std::string& data_dir, const FreeSpace& free);

}  // namespace holdfast::node
