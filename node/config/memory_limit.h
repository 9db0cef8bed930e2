// node/config/memory_limit.h
// How much memory this process may use.
// Threads: any.
// Errors:  none; a file that is missing or malformed sets no limit.
#pragma once

#include <cstdint>
#include <string>

namespace holdfast::node {

// The lowest of the machine's memory and the limits of this process's cgroup (v1 or v2) and its
// ancestors, in bytes; 0 if none is known. Tests pass a `root` that contains proc and sys.
uint64_t ReadMemoryLimit(const std::string& root = "");

}  // namespace holdfast::node
