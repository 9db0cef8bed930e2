// node/replication/groups/body_compression.h
// Compresses a piece of a message to one LZ4 block. Raft replicates, checksums and repairs the
// block like any other body; the message's row records the original size.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "raft/storage/store.h"

namespace holdfast::node {

// One body of a message.
struct StoredPiece {
  raft::BodyRef ref;
  uint32_t uncompressed_bytes = 0;  // 0: it is not compressed.
};

// Null if `content` is under 4 KiB or over 8 MiB, or would not shrink by an eighth.
raft::Body CompressBody(std::string_view content);

// Returns `stored` itself if `uncompressed_bytes` is 0. It never allocates or
// writes more than that size. kDataLoss: `stored` does not expand to exactly that size.
absl::StatusOr<raft::Body> DecompressBody(raft::Body stored, uint32_t uncompressed_bytes);
// For a body whose row is lost. Returns `stored` if it is not an LZ4 block.
std::string DecompressIfPossible(std::string_view stored);

}  // namespace holdfast::node
