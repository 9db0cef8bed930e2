// node/common/minimum_level.h
// The oldest release beside which this one runs, and its feature level. The first change of formats
// after a release moves both to that release (docs/development/release.md).
// Threads: any; pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/text.h"

namespace holdfast::node {

// Below this level a node neither accepts nor delivers mail, and raises the level by itself.
inline constexpr uint32_t kMinimumLevel = 7;
inline constexpr std::string_view kMinimumRelease = "0.7.0";

// For a member whose build does not support kMinimumLevel.
inline std::string OldMemberText(uint64_t node, std::string_view version) {
  return format(
      "node {0} runs version {1}, which is too old to run beside a release after {2}: upgrade all "
      "nodes to {2} first, or stop all nodes and upgrade them together",
      node, version, kMinimumRelease);
}

}  // namespace holdfast::node
