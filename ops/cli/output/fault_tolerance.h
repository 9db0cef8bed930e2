// ops/cli/output/fault_tolerance.h
// Says how many node failures a cluster tolerates: "tolerates the failure of 1 of 3 nodes".
// Threads: pure functions.
#pragma once

#include <string>

namespace holdfast::admin {
class ClusterStatusResponse;
}

namespace holdfast::cli {

// For the group that tolerates the fewest. One line, without a newline.
std::string DescribeFaultTolerance(const admin::ClusterStatusResponse& status);

}  // namespace holdfast::cli
