// node/lists/list_loss.h
// When an import looks like that of a truncated file, and therefore needs --force.
// Threads: a pure function.
#pragma once

#include <cstdint>

namespace holdfast::lists {

// More than ten entries, and more than a fifth of those `before`.
constexpr bool IsLargeLoss(uint64_t lost, uint64_t before) {
  return lost > 10 && lost * 5 > before;
}

}  // namespace holdfast::lists
