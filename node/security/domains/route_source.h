// node/security/domains/route_source.h
// Asks the kernel's routing table for this machine's source address towards the Internet. No packet
// is sent.
// Threads: any.
#pragma once

#include <optional>

#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

// nullopt if this address family has no route, or the query fails. A machine without any default
// route, such as an internal relay, gets its IPv4 address if it has exactly one.
std::optional<smtp::IpAddress> RouteSource(bool v4);

}  // namespace holdfast::node
