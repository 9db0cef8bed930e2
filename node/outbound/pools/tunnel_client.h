// node/outbound/pools/tunnel_client.h
// TunnelClient makes TCP connections from addresses that other nodes hold, by calls to their peer
// port (tunnel_server.h). TLS and SMTP stay on this node.
//
// The streams keep the two promises on which the final dot relies (docs/design/ip-pools.md):
//   - Nothing counts as sent before the holder's kernel has sent it, and RoomOnWire() is 0.
//   - A write fails only if its last byte certainly was not sent. If the tunnel is lost after that
//     byte has left this node, the write succeeds and the next operation fails.
//
// Threads:  thread-safe. Each stream belongs to its executor.
// Lifetime: peers and clock outlive Close(). Streams may outlive the client.
// Limits:   one call at a time for each stream.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "base/strong_id.h"

namespace holdfast::smtp {
class Connector;
}

namespace holdfast::node {

class Peers;

class TunnelClient {
 public:
  // After a failure, no tunnel through that node is attempted for this long.
  static constexpr absl::Duration kFailurePause = absl::Seconds(2);

  TunnelClient(Peers& peers, const Clock& clock, uint64_t boot_id);
  ~TunnelClient();

  // Its Connect() needs ConnectOptions::source. It lives as long as the client.
  smtp::Connector& Through(NodeId holder);
  // Whether a tunnel through this node was refused or lost within the last `time`.
  bool FailedWithin(NodeId holder, absl::Duration time) const;
  // Makes no more calls. Call after the io threads have stopped.
  void Close();

  struct Shared;

 private:
  const std::shared_ptr<Shared> shared_;
};

}  // namespace holdfast::node
