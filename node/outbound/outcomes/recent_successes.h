// node/outbound/outcomes/recent_successes.h
// RecentSuccesses remembers when a delivery last succeeded, for combinations of an attempt's
// coordinates. Rules compare a failure with these times to find the coordinate that is at fault.
// Threads: thread-compatible; pure.
// Limits:  each combination in use has a table of 256 KiB, or 1 MiB with the mailbox, in which new
//          successes displace old ones. A forgotten success counts as none.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

namespace holdfast::node {

// An empty coordinate is not part of the combination.
struct Coordinates {
  std::string_view source = {};  // Our address.
  uint64_t node = 0;             // If nodes share it.
  std::string_view host = {};
  std::string_view domain = {};
  std::string_view mailbox = {};
  std::string_view sender = {};
  // Not 0: the delivery did not stall, and its message was about this large or larger. A receiver
  // that scans mail may answer small messages at once and still be slow for everybody's large ones.
  uint64_t prompt_bytes = 0;
};

class RecentSuccesses {
 public:
  void Add(const Coordinates& at, absl::Time started);
  // For the same combination as in Add(). InfinitePast: none is known.
  absl::Time Last(const Coordinates& at) const;

 private:
  struct Slot {
    uint64_t hash = 0;
    int64_t started_us = 0;
  };
  std::map<uint32_t, std::vector<Slot>> tables_;  // By combination.
};

}  // namespace holdfast::node
