// node/config/pool_settings.h
// The policy's `pools` and `shaping`, once they are checked. proto/config.proto describes the
// fields.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

inline constexpr int kPoolsMax = 64;
inline constexpr int kAddressesPerPoolMax = 64;

struct WarmUpSettings {
  uint32_t first_day = 200;
  uint32_t growth_percent = 50;
  uint32_t last_day = 100'000;
};

struct PoolAddress {
  smtp::IpAddress ip;
  std::string ehlo_name;
  std::optional<WarmUpSettings> warm_up;
};

struct IpPool {
  std::vector<PoolAddress> addresses;
  // Empty: none. Otherwise it exists, and does not lead back to this pool.
  std::string fallback;
};

struct ShapingSettings {
  absl::Duration recovery_interval = absl::Minutes(10);
  absl::Duration block_pause = absl::Hours(1);
  bool has_block_pause = false;  // The policy sets it, so the pause is not tested.
  bool has_recovery_interval = false;
};

struct PoolSettings {
  std::map<std::string, IpPool> by_name;
  ShapingSettings shaping;
};

}  // namespace holdfast::node
