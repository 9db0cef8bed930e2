// smtp/stream/packet_size.h
// A path carries large packets if the peer acknowledges one. A receiver acknowledges every second
// segment at once, but a single one only after 40 to 500 ms (RFC 5681 4.2). So the test sends at
// least two segments, and does not wait for the last.
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

namespace holdfast::smtp {

// Content up to the first size fits the minimum MTU of IPv6; the second fills an Ethernet frame.
inline constexpr uint64_t kSmallPacketBytes = 1100;
inline constexpr uint64_t kFullPacketBytes = 1500;

// Removes and returns the end of `bytes`, which is to be written separately. It has two bytes, so
// that a CRLF stays whole.
inline std::string SplitForPromptAck(std::string* bytes) {
  std::string tail = bytes->substr(std::max<size_t>(bytes->size(), 2) - 2);
  bytes->resize(bytes->size() - tail.size());
  return tail;
}

// How many of the written bytes may stay unacknowledged.
inline uint64_t DelayedAckBytes(uint64_t written_bytes) {
  return std::min(written_bytes / 2, kFullPacketBytes);
}

}  // namespace holdfast::smtp
