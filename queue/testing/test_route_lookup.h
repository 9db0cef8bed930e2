// queue/testing/test_route_lookup.h
// A RouteLookup for tests. By default all mail has one route, with the usual limits.
// Threads: one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "queue/schedule/route_lookup.h"

namespace holdfast::queue::testing {

class TestRouteLookup final : public RouteLookup {
 public:
  DestinationLimits limits;
  std::function<std::optional<NextHopLimits>(std::string_view destination)> next_hop_of;
  // Of the sender's mail; if set, only `limits` is common to all senders.
  std::function<Route(const std::string& sender)> route_of;
  std::shared_ptr<const ReceiverRoute> receiver;  // Of all mail, unless `route_of` is set.
  std::string limited_stream;
  DestinationLimits stream_limits;

  bool DependsOnOriginator() const override { return route_of != nullptr; }
  Route Of(std::string_view destination) const override {
    const bool is_known = next_hop_of && !route_of;
    return {limits, is_known ? next_hop_of(destination) : std::nullopt, "", {}, receiver};
  }
  std::string LaneOf(std::string_view /*destination*/,
                     const Originator& originator) const override {
    return "of " + originator.sender;
  }
  Route Of(std::string_view /*destination*/, const Originator& originator) const override {
    return route_of(originator.sender);
  }
  void AddStreamRules(std::string_view stream, std::string_view /*destination*/,
                      Route* route) const override {
    route->bars = {std::string(stream)};
  }
  DestinationLimits StreamLimits(std::string_view stream) const override {
    return stream == limited_stream ? stream_limits : DestinationLimits();
  }
};

}  // namespace holdfast::queue::testing
