// raft/transport/peer_process.h
// A certificate identifies a node, but not its process: a copy of the machine has the same one.
// These types let the owner of a GrpcTransport tell processes apart.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/strong_id.h"

namespace holdfast::raft {

// An authenticated process that opens a stream, or makes a call or a fetch.
struct PeerProcess {
  NodeId node;
  uint64_t id = 0;  // Its GrpcTransportOptions::process_id.
  // Set if it opens a stream: see AnnouncedAddress(), whose result may be empty.
  std::optional<std::string> announced = std::nullopt;
};

struct ProbeResult {
  // The process that answered; nullopt if none did, or if it was not the expected node.
  std::optional<uint64_t> process_id;
  // Its PeerHandler::Hello(); nullopt if it refused ours.
  std::optional<std::string> hello;
  std::string error = {};  // Why there is no `hello`. It may quote the peer.
};

// One exchange of hellos with an address, over its own connection. It ends within connect_timeout,
// and destruction cancels it.
// Threads:  thread-compatible.
// Lifetime: the transport outlives it.
class PeerProbe {
 public:
  virtual ~PeerProbe() = default;
  // Never waits. nullopt: it has not ended yet.
  virtual std::optional<ProbeResult> result() const = 0;
};

}  // namespace holdfast::raft
