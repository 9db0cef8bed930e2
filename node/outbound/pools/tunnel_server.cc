#include "node/outbound/pools/tunnel_server.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/packet_size.h"

namespace holdfast::node {

struct TunnelServer::Served {
  void Reply(peer_call::Tunnel said) {
    peer_call::Answer answer;
    *answer.mutable_tunnel() = std::move(said);
    std::exchange(reply, nullptr)(std::move(answer));
  }
  void ReplyIfFinished() {
    if (reply != nullptr && result) Reply(*std::exchange(result, std::nullopt));
  }

  std::unique_ptr<smtp::Stream> stream;  // Null until it is connected.
  bool busy = false;                     // A step is running.
  bool dropped = false;
  std::function<void()> cancel_connect;
  std::optional<peer_call::Tunnel> result;  // Of the last step, until it is sent.
  PeerAnswer reply;                         // Of the request that waits.
  absl::Duration asked;                     // Clock::SinceBoot().
};

namespace {

constexpr absl::Duration kTunnelConnectTimeoutMax = absl::Minutes(10);
constexpr absl::Duration kTunnelIdleAfter = absl::Seconds(1);
// The first large writes wait for the target's acknowledgement: see tests_packet_size in client.h.
constexpr uint64_t kTunnelTestedAfterBytes = 16 << 10;

// The client has the deadlines of reads and writes, and closes the tunnel when one passes.
boost::asio::awaitable<void> RunTunnelStep(std::shared_ptr<TunnelServer::Served> tunnel,
                                           peer_call::Tunnel step, smtp::Connector* connector,
                                           boost::asio::any_io_executor executor) {
  peer_call::Tunnel result;
  absl::Status status;
  if (step.step() == peer_call::Tunnel::CONNECT) {
    if (tunnel->dropped) co_return;
    smtp::ConnectOptions options;
    options.timeout = std::min(absl::Milliseconds(step.timeout_ms()), kTunnelConnectTimeoutMax);
    options.source = smtp::IpAddress::Parse(step.source());
    const smtp::Endpoint target = *smtp::Endpoint::Parse(step.target());
    options.cancel = &tunnel->cancel_connect;
    auto stream = co_await connector->Connect(executor, target, options);
    tunnel->cancel_connect = nullptr;
    status = stream.status();
    if (stream.ok() && !tunnel->dropped) tunnel->stream = *std::move(stream);
  } else if (step.step() == peer_call::Tunnel::WRITE) {
    const size_t bytes = step.payload().size();
    const bool acknowledged = bytes > smtp::kSmallPacketBytes &&
                              !tunnel->stream->peer().address.IsLoopback() &&
                              tunnel->stream->TakenBytes() < kTunnelTestedAfterBytes;
    std::string tail = acknowledged ? smtp::SplitForPromptAck(step.mutable_payload()) : "";
    status = co_await tunnel->stream->Write(std::move(*step.mutable_payload()));
    if (status.ok() && acknowledged) status = co_await tunnel->stream->Write(std::move(tail));
    if (status.ok()) {
      // If the connection breaks now, the bytes may have arrived. The next step reports it.
      const absl::Status sent =
          co_await tunnel->stream->WaitUntilSent(acknowledged, smtp::DelayedAckBytes(bytes));
      sent.IgnoreError();
    }
  } else {
    absl::StatusOr<std::string> read =
        co_await tunnel->stream->ReadSome(TunnelServer::kPayloadBytesMax);
    status = read.status();
    if (read.ok()) result.set_payload(*std::move(read));
  }
  if (!status.ok())
    result.set_error(status.message().empty() ? "failed" : std::string(Message(status)));
  tunnel->busy = false;
  tunnel->result = std::move(result);
  tunnel->ReplyIfFinished();
}

}  // namespace

void TunnelServer::Answer(NodeId peer, peer_call::Tunnel step, PeerAnswer reply) {
  boost::asio::post(parts_.executor,
                    [this, peer, step = std::move(step), reply = std::move(reply)]() mutable {
                      const Key key{peer, step.boot_id(), step.number()};
                      Take(key, std::move(step), std::move(reply));
                    });
}

absl::Status TunnelServer::CheckConnect(NodeId peer, const peer_call::Tunnel& step) const {
  const std::optional<smtp::IpAddress> source = smtp::IpAddress::Parse(step.source());
  const std::optional<smtp::Endpoint> target = smtp::Endpoint::Parse(step.target());
  if (!source || !target || source->is_v4() != target->address.is_v4()) {
    return absl::InvalidArgumentError("source and target must be addresses of one family");
  }
  if (draining_) return absl::FailedPreconditionError("the node is stopping");
  const auto of_peer = [peer](const auto& one) { return std::get<NodeId>(one.first) == peer; };
  if (static_cast<size_t>(std::count_if(tunnels_.begin(), tunnels_.end(), of_peer)) >=
      kTunnelsPerPeerMax) {
    return MakeStatus(absl::StatusCode::kResourceExhausted, "{} tunnels are open already",
                      kTunnelsPerPeerMax);
  }
  return parts_.permit(*source, *target);
}

absl::StatusOr<std::shared_ptr<TunnelServer::Served>> TunnelServer::Find(
    const Key& key, const peer_call::Tunnel& step) {
  const auto found = tunnels_.find(key);
  if (step.step() == peer_call::Tunnel::CONNECT && found == tunnels_.end()) {
    HOLDFAST_RETURN_IF_ERROR(CheckConnect(std::get<NodeId>(key), step));
    ++open_;
    return tunnels_[key] = std::make_shared<Served>();
  }
  if (found == tunnels_.end() || parts_.clock.SinceBoot() - found->second->asked > kSilenceMax) {
    return absl::NotFoundError("the tunnel has timed out, or the node has restarted");
  }
  const Served& tunnel = *found->second;
  const bool has_step = tunnel.busy || tunnel.result.has_value();
  const bool is_io =
      step.step() == peer_call::Tunnel::READ || step.step() == peer_call::Tunnel::WRITE;
  const bool fits = step.step() == peer_call::Tunnel::WAIT
                        ? has_step
                        : is_io && !has_step && tunnel.stream != nullptr;
  if (!fits || tunnel.reply != nullptr || step.payload().size() > kPayloadBytesMax) {
    return absl::InvalidArgumentError("the step does not fit the state of the tunnel");
  }
  return found->second;
}

void TunnelServer::Take(const Key& key, peer_call::Tunnel step, PeerAnswer reply) {
  if (step.step() == peer_call::Tunnel::CLOSE) {
    Drop(key);
    peer_call::Answer answer;
    answer.mutable_tunnel();
    return reply(std::move(answer));
  }
  const absl::StatusOr<std::shared_ptr<Served>> found = Find(key, step);
  if (!found.ok()) {
    Drop(key);
    return reply(found.status());
  }
  const std::shared_ptr<Served>& tunnel = *found;
  in_use_ = true;
  tunnel->asked = parts_.clock.SinceBoot();
  tunnel->reply = std::move(reply);
  if (step.step() == peer_call::Tunnel::WAIT) return tunnel->ReplyIfFinished();
  tunnel->busy = true;
  boost::asio::co_spawn(parts_.executor,
                        RunTunnelStep(tunnel, std::move(step), &parts_.connector, parts_.executor),
                        [](const std::exception_ptr& error) {
                          HOLDFAST_CHECK(error == nullptr) << "a tunnel threw an exception";
                        });
}

void TunnelServer::Drop(const Key& key) {
  const auto removed = tunnels_.extract(key);
  if (removed.empty()) return;
  --open_;
  Served& tunnel = *removed.mapped();
  tunnel.dropped = true;
  if (tunnel.cancel_connect) tunnel.cancel_connect();
  if (tunnel.stream != nullptr) tunnel.stream->Close();
  if (tunnel.reply != nullptr) {
    std::exchange(tunnel.reply, nullptr)(absl::AbortedError("the tunnel was closed"));
  }
}

void TunnelServer::Tick() {
  if ((open_ == 0 && !in_use_) || sweep_waits_.exchange(true)) return;
  boost::asio::post(parts_.executor, [this] { Sweep(); });
}

void TunnelServer::Sweep() {
  sweep_waits_ = false;
  const absl::Duration now = parts_.clock.SinceBoot();
  std::vector<Key> silent;
  bool in_use = false;
  for (const auto& [key, tunnel] : tunnels_) {
    const absl::Duration waited = now - tunnel->asked;
    in_use |= tunnel->busy || tunnel->result || waited < kTunnelIdleAfter;
    if (tunnel->reply != nullptr && waited >= kPendingAfter) {
      peer_call::Tunnel pending;
      pending.set_pending(true);
      if (tunnel->stream != nullptr) pending.set_taken_bytes(tunnel->stream->TakenBytes());
      tunnel->Reply(std::move(pending));
    }
    if (waited > kSilenceMax) silent.push_back(key);
  }
  for (const Key& key : silent) Drop(key);
  in_use_ = in_use;
}

void TunnelServer::Close() {
  tunnels_.clear();
  open_ = 0;
  parts_.executor = nullptr;
}

}  // namespace holdfast::node
