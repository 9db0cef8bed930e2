// node/outbound/limits/next_hops.h
// NextHops predicts a destination's next hop before an attempt, so that the scheduler can take the
// permits of both together. A host named by a route is known at once; MX hosts are cached from the
// last attempt's lookup.
//
// A *site* is the set of MX hosts with the best preference, named after the alphabetically first.
// Its limits are counted for that host, or for all hosts that a rule for ".example" covers: its
// *place*.
//
// Threads: owned by the apply context; pure.
// Limits:  caches options.sites_max sites, each for at most two lifetimes.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/outbound/limits/receiver_names.h"
#include "node/replication/control/policy.h"
#include "queue/schedule/receiver_types.h"
#include "queue/schedule/scheduler_types.h"

namespace holdfast::node {

struct NextHopSite {
  std::string host;     // "mx1.example", or an address: "192.0.2.1".
  std::string address;  // Its first address; empty if unknown.
  uint16_t port = 25;
  // The lookup returned further hosts, which other destinations of this site may not have.
  bool has_others = false;
  // NextHops::Learn() replaces these with the id of their receiver.
  FoundHosts found = {};
  std::string receiver = {};

  // "mx1.example" or "mx1.example:587": the key of its connections.
  std::string Name() const;
  friend bool operator==(const NextHopSite&, const NextHopSite&) = default;
};

struct NextHopsOptions {
  size_t sites_max = 100'000;
  absl::Duration lifetime = absl::Minutes(5);
};

class NextHops {
 public:
  explicit NextHops(const NextHopsOptions& options = {}) : options_(options) {}

  // Time since boot.
  void Advance(absl::Duration now) { now_ = now; }

  // nullopt: not known yet.
  std::optional<NextHopSite> SiteOf(const RouteSettings& route, std::string_view destination) const;
  // nullopt if unknown, or if only the destination's limits apply: its rule allows more connections
  // than the default for next hops, and no next-hop limit is configured.
  std::optional<queue::NextHopLimits> For(const PolicySnapshot& policy,
                                          std::string_view destination) const {
    return For(policy, policy.RouteFor(destination), destination);
  }
  // The same for mail on this route, which may be specific to a sender.
  std::optional<queue::NextHopLimits> For(const PolicySnapshot& policy, const RouteSettings& route,
                                          std::string_view destination) const;
  // Caches a lookup result, and returns the new result of For().
  std::optional<queue::NextHopLimits> Learn(const PolicySnapshot& policy,
                                            std::string_view destination, NextHopSite site) {
    return Learn(policy, policy.RouteFor(destination), destination, std::move(site));
  }
  std::optional<queue::NextHopLimits> Learn(const PolicySnapshot& policy,
                                            const RouteSettings& route,
                                            std::string_view destination, NextHopSite site);

  // nullopt: not known yet.
  std::optional<queue::Receiver> ReceiverOf(const PolicySnapshot& policy,
                                            const RouteSettings& route,
                                            std::string_view destination) const;
  // LimitsOf(), with the default ceiling for each source address where that applies.
  queue::DestinationLimits LimitsFor(const PolicySnapshot& policy,
                                     std::string_view destination) const;
  // The source addresses of the cluster. 0: default ceilings count for the cluster.
  void SetSourceAddresses(uint32_t count);
  uint32_t source_addresses() const { return source_addresses_; }

  size_t sites() const { return young_.size() + old_.size(); }

  // Lower connection limits for primaries that are returning from an outage, by the
  // HostPortName() of their routes. For() and Learn() apply them.
  using Ramps = std::map<std::string, uint32_t, std::less<>>;
  void SetRamps(Ramps ramps);
  // Increases whenever they or the source addresses change.
  uint64_t ramp_changes() const { return ramp_changes_; }
  // `limits`, lowered by the ramp of that next hop.
  queue::DestinationLimits Ramped(std::string_view name, queue::DestinationLimits limits) const;

 private:
  void CountPerAddress(const RouteSettings& route, queue::DestinationLimits* limits) const;
  std::optional<queue::NextHopLimits> LimitsBy(const RouteSettings& route,
                                               const PolicySnapshot& policy,
                                               std::string_view destination,
                                               const NextHopSite& site) const;

  const NextHopsOptions options_;
  absl::Duration now_;
  absl::Duration young_since_ = -absl::InfiniteDuration();
  // By lookup name. `old_` is dropped when `young_` gets too old or too large.
  std::map<std::string, NextHopSite, std::less<>> young_;
  std::map<std::string, NextHopSite, std::less<>> old_;
  ReceiverNames receivers_;
  uint32_t source_addresses_ = 0;
  Ramps ramps_;
  uint64_t ramp_changes_ = 0;
};

}  // namespace holdfast::node
