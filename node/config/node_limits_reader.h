// node/config/node_limits_reader.h
// Reads the sections of the node file that hold limits and timeouts. Only for node_reader.cc.
// Threads: stateless functions. Errors: noted as problems at the field's position.
#pragma once

#include <cstdint>

#include "node/config/config_text.h"
#include "node/config/node_settings.h"

namespace holdfast::node {

inline constexpr uint64_t kMebibyte = 1 << 20;
inline constexpr uint64_t kSizeBytesMax = uint64_t{1} << 50;

// `backup`, `history`, `storage`, `sessions`, `attempts`, `timing` and `overload`.
void ReadNodeLimits(const ConfigScope& root, NodeSettings* settings);

}  // namespace holdfast::node
