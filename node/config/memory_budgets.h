// node/config/memory_budgets.h
// Fits the memory budgets to the memory limit. Those that the node file does not set are reduced by
// one factor, each down to its minimum, until the sum of all fits. None is ever raised.
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <cstdint>

#include "node/config/node_settings.h"

namespace holdfast::node {

class ConfigScope;

// `settings` were read from `root`, which gets a warning if the budgets cannot fit. A limit of 0
// changes nothing.
void FitMemoryBudgets(const ConfigScope& root, uint64_t limit_bytes, NodeSettings* settings);

// Reduces a budget that has no setting by the same factor.
inline uint64_t ScaledBudget(const NodeSettings& settings, uint64_t bytes, uint64_t bytes_min) {
  return std::max(bytes * settings.memory_scale_permille / 1000, std::min(bytes, bytes_min));
}

}  // namespace holdfast::node
