// node/common/peer_reach.h
// Tests a peer address, "HOST:PORT", with the system's resolver, which the transport also uses.
// Threads: any; the functions block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"

namespace holdfast::node {

// "IP:PORT" in the order of preference; at least one. kNotFound: the name has no address.
// kUnavailable: DNS gives no answer.
absl::StatusOr<std::vector<std::string>> ResolvePeer(const std::string& address);

// Opens and closes a TCP connection, and returns the "IP:PORT" that accepted it.
absl::StatusOr<std::string> ConnectToPeer(const std::string& address);

// Listens on `port` of all addresses until a connection arrives, or kDeadlineExceeded.
absl::Status AwaitPeerConnection(uint16_t port, int seconds);

}  // namespace holdfast::node
