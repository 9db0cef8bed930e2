// node/config/pool_reader.h
// Reads the policy's `pools` and `shaping`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include "node/config/config_reader.h"
#include "node/config/config_text.h"

namespace holdfast::node {

// Also checks that the pools which `streams` name exist. Never null.
std::shared_ptr<const PoolSettings> ReadPools(const ConfigScope& root);

}  // namespace holdfast::node
