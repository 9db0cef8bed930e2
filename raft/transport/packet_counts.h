// raft/transport/packet_counts.h
// What the kernel has counted for one TCP connection. Threads: values.
#pragma once

#include <cstdint>

namespace holdfast::raft {

struct PacketCounts {
  int64_t sent = 0;  // Segments with data.
  int64_t lost = 0;  // Those that were sent again, except the ones that arrived twice.
};

}  // namespace holdfast::raft
