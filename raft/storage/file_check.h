// raft/storage/file_check.h
// The argument and the result of Store::VerifyFiles().
// Threads: values.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace holdfast::raft {

// Called with the size of each read, and may block to limit the rate. False: end with kCancelled.
using ReadPace = std::function<bool(uint64_t bytes)>;

struct FileCheck {
  uint64_t repaired = 0;             // Damaged files that were replaced.
  std::vector<std::string> damaged;  // "path: reason" of each file that cannot be repaired.
};

}  // namespace holdfast::raft
