// ops/cli/setup/enroll_plan.h
// Decides what a slot with an empty volume does, from the answers of the other slots. A slot is a
// fixed DNS name; the nodes that hold it over time have different ids.
// Threads: pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "proto/admin.pb.h"
#include "proto/config.pb.h"

namespace holdfast::cli {

struct Slots {
  std::vector<std::string> hosts;  // Sorted, so that all slots derive the same ids.
  size_t own = 0;
  uint16_t cluster_port = 7026;

  std::string AddressOf(size_t slot) const;
};

// `slot` is one of `peers`, or its first label. kInvalidArgument: it is neither, a name is
// repeated, or there are not 3, 5 or 7.
absl::StatusOr<Slots> ReadSlots(const std::string& slot, const std::vector<std::string>& peers);

struct Enrollment {
  uint64_t node_id = 0;
  config::ClusterConfig cluster;  // Its `peers` and `join`.
  // If present, slot `via` must accept this first.
  std::optional<admin::ClusterJoinRequest> join;
  size_t via = 0;
};

// `answers` has an element for each slot; the own one is ignored. Silence never counts as an empty
// volume. kUnavailable: ask again later; the message says what the slot waits for.
absl::StatusOr<Enrollment> PlanEnrollment(
    const Slots& slots, const std::vector<absl::StatusOr<admin::ClusterStatusResponse>>& answers);

}  // namespace holdfast::cli
