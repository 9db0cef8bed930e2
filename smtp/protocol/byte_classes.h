// smtp/protocol/byte_classes.h
// Finds the bytes that matter to SMTP framing, DKIM canonicalization and quoted-printable, 64 at a
// time. This is the only code with vector instructions; its callers work on the bit masks.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace holdfast::smtp {

inline constexpr size_t kBlockBytes = 64;

// Bit i of each mask describes byte i of a block.
struct ByteClasses {
  uint64_t cr = 0;
  uint64_t lf = 0;
  uint64_t dot = 0;
  uint64_t space = 0;
  uint64_t tab = 0;
  uint64_t nul = 0;
  uint64_t eight_bit = 0;
  uint64_t escaped = 0;  // By quoted-printable: '=', and all but printable ASCII and the space.

  bool operator==(const ByteClasses&) const = default;
};

// Classifies the first kBlockBytes of `text`. If it is shorter, the remaining bits are 0.
ByteClasses ClassifyBlock(std::string_view text);

// The implementations that this processor can run, fastest first. Each reads kBlockBytes.
using BlockClassifier = ByteClasses (*)(const char* block);
std::vector<BlockClassifier> BlockClassifiers();

}  // namespace holdfast::smtp
