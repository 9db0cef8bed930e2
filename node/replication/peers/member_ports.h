// node/replication/peers/member_ports.h
// The ports on which the members serve clients, as their status heartbeats announce them.
// Threads: any.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>

#include "node/config/node_settings.h"
#include "node/replication/peers/peers.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

using PortUse = peer_call::Port::Use;

peer_call::Ports PortsOf(const NodeSettings& settings);

// Whether clients on other machines can reach it, directly or through a load balancer.
bool IsExposed(const peer_call::Port& port);
bool HasPort(const peer_call::Ports& ports, PortUse use);
bool HasExposedPort(const peer_call::Ports& ports, PortUse use);

// True only if it is certain: a member that is silent, or too old to announce its ports, may have
// such a port. `now` is Clock::SinceBoot().
bool NoMemberServes(PortUse use, const NodeSettings& settings, const Peers& peers,
                    absl::Duration now);

// The problem and its remedy, if a stream has an unsubscribe_url and no member serves the API.
std::string DeadLinkText(std::string_view stream);

// If the MX port is only on loopback: that, and the ports on which trusted `clients` on other
// machines can relay. Otherwise empty.
std::string LoopbackOnlyText(const NodeSettings& settings, std::string_view clients);

}  // namespace holdfast::node
