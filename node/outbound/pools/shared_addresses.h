// node/outbound/pools/shared_addresses.h
// Nodes behind different NATs can have the same outgoing address, as containers on Docker's default
// bridge do. Paths, pauses and histories then name it with the node's ID: "172.17.0.2@3".
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "node/outbound/pools/address_holders.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

std::string SharedName(const smtp::IpAddress& ip, NodeId node);
bool IsSharedName(std::string_view name);
// The address in a name of either kind.
std::string_view WithoutNode(std::string_view name);

struct SharedAddress {
  smtp::IpAddress ip;
  AddressHolder holder;
};
// One for each node that has the same outgoing address as another and is not draining. Loopback
// addresses are left out, because those nodes are on one machine.
std::vector<SharedAddress> SharedAddresses(const AddressClaims& claims);

}  // namespace holdfast::node
