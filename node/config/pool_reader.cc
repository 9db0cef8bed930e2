#include "node/config/pool_reader.h"

#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/pool_settings.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kWarmUpAllowanceMax = 100'000'000;

WarmUpSettings ReadWarmUp(const ConfigScope& scope) {
  WarmUpSettings warm_up;
  scope.ReadNumber("first_day", &warm_up.first_day, 1, kWarmUpAllowanceMax);
  scope.ReadNumber("growth_percent", &warm_up.growth_percent, 1, 1000);
  scope.ReadNumber("last_day", &warm_up.last_day, 1, kWarmUpAllowanceMax);
  if (warm_up.first_day > warm_up.last_day) {
    scope.Problem("first_day", format("first_day exceeds last_day ({}), so nothing would be "
                                      "limited; lower it, or remove warm_up",
                                      warm_up.last_day));
  }
  return warm_up;
}

std::optional<PoolAddress> ReadPoolAddress(const ConfigScope& scope) {
  PoolAddress address;
  const std::string name = scope.RequiredText("ehlo_name");
  const std::optional<std::string> key = smtp::DomainKey(name);
  if (key && key->contains('.')) {
    address.ehlo_name = *key;
  } else if (!name.empty()) {
    scope.Problem("ehlo_name",
                  format("`{}` is not a valid host name, such as \"m1.example.com\"", name));
  }
  if (scope.Has("warm_up")) address.warm_up = ReadWarmUp(scope.Nested("warm_up"));
  const std::string text = scope.RequiredText("ip");
  if (text.empty()) return std::nullopt;
  const std::optional<smtp::IpAddress> ip = smtp::IpAddress::Parse(text);
  if (!ip || ip->IsUnspecified() || ip->IsMulticast() || ip->IsBroadcast() || ip->IsLinkLocal()) {
    scope.Problem("ip", format("`{}` is not a valid source address; expected one address, such as "
                               "\"192.0.2.40\" or \"2001:db8::40\"",
                               text));
    return std::nullopt;
  }
  address.ip = *ip;
  return address;
}

IpPool ReadIpPool(const ConfigScope& scope, std::set<smtp::IpAddress>* seen) {
  IpPool pool;
  pool.fallback = scope.Text("fallback_pool");
  const int count = scope.CountOf("addresses");
  if (count == 0 || count > kAddressesPerPoolMax) {
    scope.Problem("name", format("a pool needs 1 to {} `addresses`", kAddressesPerPoolMax));
    return pool;
  }
  for (int i = 0; i < count; ++i) {
    const ConfigScope one = scope.Nested("addresses", i);
    std::optional<PoolAddress> address = ReadPoolAddress(one);
    if (!address) continue;
    if (!seen->insert(address->ip).second) {
      one.Problem("ip", format("{} is listed twice; an address may be in one pool only, which "
                               "several streams may share",
                               address->ip.ToString()));
    }
    pool.addresses.push_back(*std::move(address));
  }
  return pool;
}

void CheckPoolExists(const ConfigScope& scope, std::string_view field, const PoolSettings& pools) {
  const std::string name = scope.Text(field);
  if (name.empty() || pools.by_name.contains(name)) return;
  scope.Problem(field,
                format("there is no pool `{}`; add it to `pools`, or correct the name", name));
}

bool FallsBackToItself(const PoolSettings& pools, const std::string& name) {
  auto pool = pools.by_name.find(name);
  for (size_t i = 0; i < pools.by_name.size() && pool != pools.by_name.end(); ++i) {
    if (pool->second.fallback == name) return true;
    pool = pools.by_name.find(pool->second.fallback);
  }
  return false;
}

}  // namespace

std::shared_ptr<const PoolSettings> ReadPools(const ConfigScope& root) {
  auto pools = std::make_shared<PoolSettings>();
  std::set<smtp::IpAddress> seen;
  for (int i = 0; i < root.CountOf("pools"); ++i) {
    if (i == kPoolsMax) {
      root.ProblemAt("pools", i, format("at most {} pools are allowed", kPoolsMax));
      break;
    }
    const ConfigScope scope = root.Nested("pools", i);
    const std::string name = scope.RequiredText("name");
    IpPool pool = ReadIpPool(scope, &seen);
    if (name.empty()) continue;
    if (!IsPlainName(name)) {
      scope.Problem(
          "name",
          format("`{}` is not a valid name; expected 1 to 64 characters of a-z A-Z 0-9 - _ .",
                 name));
    } else if (!pools->by_name.emplace(name, std::move(pool)).second) {
      scope.Problem("name", format("two pools are called `{}`; keep one", name));
    }
  }
  for (int i = 0; i < root.CountOf("pools"); ++i) {
    const ConfigScope scope = root.Nested("pools", i);
    CheckPoolExists(scope, "fallback_pool", *pools);
    if (FallsBackToItself(*pools, scope.Text("name"))) {
      scope.Problem("fallback_pool", "the fallback pools form a loop; remove one fallback_pool");
    }
  }
  for (int i = 0; i < root.CountOf("streams"); ++i) {
    CheckPoolExists(root.Nested("streams", i), "pool", *pools);
  }
  const ConfigScope shaping = root.Nested("shaping");
  const DurationBounds bounds{absl::Seconds(1), absl::Hours(24)};
  pools->shaping.has_recovery_interval = shaping.Has("recovery_interval");
  shaping.ReadDuration("recovery_interval", &pools->shaping.recovery_interval, bounds);
  shaping.ReadDuration("block_pause", &pools->shaping.block_pause, bounds);
  pools->shaping.has_block_pause = shaping.Has("block_pause");
  return pools;
}

}  // namespace holdfast::node
