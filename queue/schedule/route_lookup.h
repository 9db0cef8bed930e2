// queue/schedule/route_lookup.h
// RouteLookup tells the scheduler the route of a message. One destination can have several: a
// sender may have its own route or credentials, or a pause may cover one user. The scheduler keeps
// a Lane (destination.h) for each, so that a full or blocked route does not hold up other mail.
// Threads: values; RouteLookup is called in the apply context.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "queue/schedule/receiver_types.h"
#include "queue/schedule/scheduler_types.h"
#include "queue/state/subqueue.h"

namespace holdfast::queue {

// What a message's route may depend on besides its destination.
struct Originator {
  std::string sender;  // The reverse-path; empty for <>.
  std::string user;    // The SMTP AUTH user, or empty.
  Subqueue subqueue = {};
  std::string sender_domain = {};  // See queue/state/sender_domain.h; empty if unknown.
};

// The adaptive limits that mail waits for.
struct ReceiverRoute {
  Receiver receiver;
  std::string stream;  // Empty if the mail leaves from the node's own address.
  LimitKey key;        // Mail with the same key competes for the same source addresses.
};

struct Route {
  DestinationLimits limits;
  // nullopt if no attempt has looked it up yet, or if it has no limits of its own.
  std::optional<NextHopLimits> next_hop;
  // The key of the route's own backoff (RouteBackoffs), since other senders' mail may go elsewhere.
  // If empty, a failure delays all mail for the destination.
  std::string name;
  // The route is closed while one of these is barred (AttemptPermits::Bar()).
  std::vector<std::string> bars = {};
  // Null if no attempt has looked up the hosts yet.
  std::shared_ptr<const ReceiverRoute> receiver = nullptr;
};

class RouteLookup {
 public:
  virtual ~RouteLookup() = default;

  // Whether mail for one destination may be routed or paused differently by sender or user.
  virtual bool DependsOnOriginator() const = 0;
  // The route and limits common to all senders.
  virtual Route Of(std::string_view destination) const = 0;

  // Called only while DependsOnOriginator(). Mail for a destination with the same result shares a
  // lane. Never empty.
  virtual std::string LaneOf(std::string_view destination, const Originator& originator) const = 0;
  virtual Route Of(std::string_view destination, const Originator& originator) const = 0;

  // These two are called only for mail in a stream. The first changes a result of Of().
  virtual void AddStreamRules(std::string_view /*stream*/, std::string_view /*destination*/,
                              Route* /*route*/) const {}
  // Only the rate counts; it may be 0.
  virtual DestinationLimits StreamLimits(std::string_view /*stream*/) const { return {}; }
};

}  // namespace holdfast::queue
