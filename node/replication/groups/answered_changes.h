// node/replication/groups/answered_changes.h
// Counts the requests for a change that this process has answered. A cache that was filled at a
// lower count must not be served. Submitting mail is not such a request.
// Threads: thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace holdfast::node {

inline std::atomic<uint64_t> answered_changes{0};

}  // namespace holdfast::node
