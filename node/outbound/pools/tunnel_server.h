// node/outbound/pools/tunnel_server.h
// TunnelServer makes TCP connections for other nodes from addresses that this node holds, and
// relays their bytes. Requests are calls on the peer port, so only members of the cluster make
// them.
//
// A tunnel runs one step at a time: connect, write or read. A step that takes longer than
// kPendingAfter is answered as pending, and the client asks again. So both sides notice within
// seconds that the other is gone, however slow the target is. A write is answered when the kernel
// has sent its bytes.
//
// Threads:  thread-safe; the connections belong to Parts::executor.
// Lifetime: call Close() after the executor's thread has stopped and before its context is
//           destroyed. The connector and the clock outlive Close().
// Errors:   kNotFound: no such tunnel, and nothing was done. kPermissionDenied, kResourceExhausted,
//           kFailedPrecondition: the connection was refused. Never kUnavailable.
// Limits:   kTunnelsPerPeerMax tunnels for each node, each with one payload in memory.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "base/clock.h"
#include "base/status.h"
#include "node/replication/peers/peer_calls.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::smtp {
class Connector;
}

namespace holdfast::node {

class TunnelServer {
 public:
  // A quarter of the calls that a peer may have in progress.
  static constexpr size_t kTunnelsPerPeerMax = 256;
  static constexpr size_t kPayloadBytesMax = size_t{256} << 10;
  static constexpr absl::Duration kPendingAfter = absl::Seconds(2);
  // A tunnel without a request for so long is closed, and accepts no write that was delayed.
  static constexpr absl::Duration kSilenceMax = absl::Seconds(15);

  struct Parts {
    boost::asio::any_io_executor executor;
    smtp::Connector& connector;
    const Clock& clock;
    std::function<absl::Status(const smtp::IpAddress& source, const smtp::Endpoint& target)> permit;
  };
  explicit TunnelServer(Parts parts) : parts_(std::move(parts)) {}

  void Answer(NodeId peer, peer_call::Tunnel step, PeerAnswer reply);
  // Call at every tick of the node.
  void Tick();
  // Refuses new tunnels from now on.
  void Drain() { draining_ = true; }
  // Whether no tunnel has been in use during the last second.
  bool idle() const { return !in_use_; }
  size_t open() const { return open_; }
  void Close();

  struct Served;

 private:
  using Key = std::tuple<NodeId, uint64_t, uint64_t>;

  absl::StatusOr<std::shared_ptr<Served>> Find(const Key& key, const peer_call::Tunnel& step);
  absl::Status CheckConnect(NodeId peer, const peer_call::Tunnel& step) const;
  void Take(const Key& key, peer_call::Tunnel step, PeerAnswer reply);
  void Drop(const Key& key);
  void Sweep();

  Parts parts_;
  std::atomic<bool> draining_{false};
  std::atomic<bool> in_use_{false};
  std::atomic<bool> sweep_waits_{false};
  std::atomic<size_t> open_{0};
  std::map<Key, std::shared_ptr<Served>> tunnels_;
};

}  // namespace holdfast::node
