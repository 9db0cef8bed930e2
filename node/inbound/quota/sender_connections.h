// node/inbound/quota/sender_connections.h
// SenderConnections counts the open connections of senders that have a connection limit: those at
// this node, and those that other nodes report.
// Threads: unsynchronised; pure.
// Limits:  bounded by a node's sessions. A node's report expires after kConnectionsHeardFor.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/strong_id.h"
#include "proto/peer_call.pb.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {

inline constexpr absl::Duration kConnectionsHeardFor = absl::Seconds(5);

class SenderConnections {
 public:
  // Counts the client's connection for `sender`. False if that would exceed `max`. Times are since
  // boot.
  bool Enter(const std::string& sender, const smtp::Endpoint& client, uint32_t max,
             absl::Duration now);
  void Leave(const smtp::Endpoint& client);
  uint32_t Open(std::string_view sender, absl::Duration now) const;

  // Takes another node's report of its own connections.
  void Learn(NodeId node, const peer_call::TrustNews& told, absl::Duration now);
  void Tell(peer_call::TrustNews* updates) const;
  // Changes whenever this node's counts change.
  uint64_t version() const { return version_; }
  bool empty() const { return clients_.empty(); }

 private:
  using Counts = std::map<std::string, uint32_t, std::less<>>;
  struct Heard {
    Counts open;
    absl::Duration at;
  };

  std::map<smtp::Endpoint, std::string> clients_;
  Counts open_;
  std::map<NodeId, Heard> others_;
  uint64_t version_ = 0;
};

}  // namespace holdfast::node
