#include "node/outbound/pools/tunnel_client.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/status.h"
#include "node/outbound/pools/tunnel_server.h"
#include "node/replication/peers/peers.h"
#include "smtp/stream/connector.h"
#include "smtp/stream/timer.h"
#include "smtp/stream/tls_stream.h"

namespace holdfast::node {

struct TunnelClient::Shared {
  Shared(Peers& to, const Clock& time, uint64_t boot) : peers(to), clock(time), boot_id(boot) {}

  bool FailedWithin(NodeId holder, absl::Duration time) {
    MutexLock lock(mutex);
    const auto found = failed.find(holder);
    return found != failed.end() && clock.SinceBoot() - found->second <= time;
  }
  void OnFailure(NodeId holder) {
    MutexLock lock(mutex);
    failed[holder] = clock.SinceBoot();
  }

  Peers& peers;
  const Clock& clock;
  const uint64_t boot_id;
  std::atomic<bool> closed{false};
  std::atomic<uint64_t> tunnels{0};
  Mutex mutex;
  std::map<NodeId, absl::Duration> failed ABSL_GUARDED_BY(mutex);
  std::map<NodeId, std::unique_ptr<smtp::Connector>> connectors ABSL_GUARDED_BY(mutex);
};

namespace {

constexpr absl::Duration kTunnelCallTimeout = absl::Seconds(8);

// The bytes of one tunnel, without TLS.
class TunnelLink final : public smtp::ByteChannel {
 public:
  TunnelLink(std::shared_ptr<TunnelClient::Shared> client, NodeId holder,
             boost::asio::any_io_executor executor)
      : client_(std::move(client)),
        holder_(holder),
        number_(++client_->tunnels),
        executor_(std::move(executor)),
        inbox_(std::make_shared<Inbox>()),
        arrival_(executor_) {
    inbox_->arrival = &arrival_;
  }
  ~TunnelLink() override {
    inbox_->arrival = nullptr;
    Close();
  }

  // The result of the step on the holder's connection. An error means that the tunnel is lost;
  // `*taken` then says whether the holder may have received the step.
  boost::asio::awaitable<absl::StatusOr<peer_call::Tunnel>> Run(peer_call::Tunnel step,
                                                                bool* taken) {
    *taken = false;
    while (lost_.ok()) {
      const bool is_first = step.step() != peer_call::Tunnel::WAIT;
      *taken = true;
      Send(std::exchange(step, peer_call::Tunnel()), /*wants_answer=*/true);
      while (!inbox_->answer && lost_.ok()) {
        arrival_.expires_at(smtp::Timer::time_point::max());
        auto woken =
            co_await arrival_.async_wait(boost::asio::as_tuple(boost::asio::use_awaitable));
        (void)woken;  // Always by cancellation.
      }
      if (!lost_.ok()) break;
      absl::StatusOr<peer_call::Answer> answer = *std::exchange(inbox_->answer, std::nullopt);
      if (!answer.ok()) {
        // See raft::Transport::Call() and TunnelServer for the meaning of these two.
        const absl::Status& why = answer.status();
        if (is_first && (absl::IsUnavailable(why) || absl::IsNotFound(why))) *taken = false;
        Lose(why);
        break;
      }
      answered_ = client_->clock.SinceBoot();
      if (!answer->tunnel().pending()) co_return std::move(*answer->mutable_tunnel());
      taken_bytes_ = std::max(taken_bytes_, answer->tunnel().taken_bytes());
    }
    co_return lost_;
  }

  boost::asio::awaitable<absl::StatusOr<size_t>> ReadSome(char* to, size_t size) override {
    while (unread_.empty()) {
      peer_call::Tunnel step;
      step.set_step(peer_call::Tunnel::READ);
      bool taken = false;
      absl::StatusOr<peer_call::Tunnel> result = co_await Run(std::move(step), &taken);
      if (!result.ok()) co_return result.status();
      if (result->payload().empty()) co_return absl::AbortedError(result->error());
      unread_ = std::move(*result->mutable_payload());
    }
    const size_t count = std::min(size, unread_.size());
    std::memcpy(to, unread_.data(), count);
    unread_.erase(0, count);
    co_return count;
  }

  boost::asio::awaitable<absl::Status> WriteAll(std::string_view bytes) override {
    while (!bytes.empty()) {
      const size_t count = std::min(bytes.size(), TunnelServer::kPayloadBytesMax);
      peer_call::Tunnel step;
      step.set_step(peer_call::Tunnel::WRITE);
      step.set_payload(bytes.data(), count);
      bytes.remove_prefix(count);
      bool taken = false;
      absl::StatusOr<peer_call::Tunnel> result = co_await Run(std::move(step), &taken);
      // These bytes may end with a final dot, which an error would declare not sent.
      if (!result.ok() && taken && bytes.empty()) break;
      if (!result.ok()) co_return result.status();
      if (!result->error().empty()) co_return absl::AbortedError(result->error());
      sent_bytes_ += count;
    }
    co_return absl::OkStatus();
  }

  void Close() {
    if (lost_.ok()) lost_ = absl::AbortedError("the tunnel is closed");
    arrival_.cancel();
    if (std::exchange(closed_, true)) return;
    peer_call::Tunnel step;
    step.set_step(peer_call::Tunnel::CLOSE);
    Send(std::move(step), /*wants_answer=*/false);
  }

  const absl::Status& lost() const { return lost_; }
  // Grows with each completed write, and while the target takes a pending one.
  uint64_t progress() const { return sent_bytes_ + taken_bytes_; }
  const boost::asio::any_io_executor& executor() const { return executor_; }
  // The holder forgets a tunnel that is silent for too long.
  bool IsIdleAndOpen() const {
    return lost_.ok() && unread_.empty() &&
           client_->clock.SinceBoot() - answered_ < TunnelServer::kSilenceMax / 2 &&
           !client_->FailedWithin(holder_, client_->clock.SinceBoot() - answered_);
  }

 private:
  // Shared with the call in progress, which may outlive the link.
  struct Inbox {
    std::optional<absl::StatusOr<peer_call::Answer>> answer;
    smtp::Timer* arrival = nullptr;
  };

  void Lose(const absl::Status& why) {
    lost_ = MakeStatus(absl::StatusCode::kAborted, "the tunnel through node {} failed: {}",
                       holder_.value(), Message(why));
    client_->OnFailure(holder_);
  }

  void Send(peer_call::Tunnel step, bool wants_answer) {
    if (client_->closed) return;
    step.set_boot_id(client_->boot_id);
    step.set_number(number_);
    peer_call::Request request;
    *request.mutable_tunnel() = std::move(step);
    PeerAnswer done = [](const absl::StatusOr<peer_call::Answer>&) {};
    if (wants_answer) {
      done = [client = client_, executor = executor_,
              inbox = inbox_](absl::StatusOr<peer_call::Answer> answer) {
        if (client->closed) return;
        boost::asio::post(executor, [inbox, answer = std::move(answer)]() mutable {
          inbox->answer = std::move(answer);
          if (inbox->arrival != nullptr) inbox->arrival->cancel();
        });
      };
    }
    client_->peers.Call(holder_, std::move(request), kTunnelCallTimeout, std::move(done));
  }

  const std::shared_ptr<TunnelClient::Shared> client_;
  const NodeId holder_;
  const uint64_t number_;
  const boost::asio::any_io_executor executor_;
  const std::shared_ptr<Inbox> inbox_;
  smtp::Timer arrival_;
  absl::Status lost_;
  bool closed_ = false;
  std::string unread_;
  uint64_t sent_bytes_ = 0;
  uint64_t taken_bytes_ = 0;
  absl::Duration answered_;
};

class TunnelTransport final : public smtp::Transport {
 public:
  TunnelTransport(std::unique_ptr<TunnelLink> link, const smtp::IpAddress& source,
                  const smtp::Endpoint& target)
      : link_(std::move(link)), local_{source, 0}, target_(target) {}

  boost::asio::any_io_executor executor() override { return link_->executor(); }
  boost::asio::awaitable<absl::StatusOr<size_t>> ReadSome(char* to, size_t size) override {
    return tls_ ? tls_->ReadSome(to, size) : link_->ReadSome(to, size);
  }
  boost::asio::awaitable<absl::Status> WriteAll(std::string_view bytes) override {
    return tls_ ? tls_->WriteAll(bytes) : link_->WriteAll(bytes);
  }
  boost::asio::awaitable<absl::Status> HandshakeServer(
      std::shared_ptr<const smtp::TlsContext> /*context*/) override {
    co_return absl::UnimplementedError("a tunnel carries only outgoing connections");
  }
  boost::asio::awaitable<absl::Status> HandshakeClient(
      std::shared_ptr<const smtp::TlsContext> context, std::string server_name) override {
    tls_ = std::make_unique<smtp::TlsLayer>(*link_, std::move(context));
    return tls_->HandshakeClient(std::move(server_name), local().address, peer());
  }
  boost::asio::awaitable<absl::Status> ShutdownSend() override {
    link_->Close();
    co_return link_->lost();
  }
  // A step cannot be withdrawn from the holder, so the tunnel ends with it.
  void Cancel() override { link_->Close(); }
  void Close() override { link_->Close(); }

  // A write returns only when the holder's kernel has sent its bytes.
  absl::StatusOr<size_t> UnsentBytes() const override {
    if (!link_->lost().ok()) return link_->lost();
    return size_t{0};
  }
  absl::StatusOr<size_t> UnacknowledgedBytes() const override { return UnsentBytes(); }
  uint64_t TakenBytes() const override { return link_->progress(); }
  bool Quiet() const override { return link_->IsIdleAndOpen(); }
  smtp::Endpoint local() const override { return local_; }
  smtp::Endpoint peer() const override { return target_; }
  const smtp::TlsFacts& tls() const override { return tls_ ? tls_->facts() : plain_; }
  std::optional<std::string> ChannelBinding(std::string_view type) const override {
    return tls_ ? tls_->ChannelBinding(type) : std::nullopt;
  }

 private:
  const std::unique_ptr<TunnelLink> link_;
  const smtp::Endpoint local_;
  const smtp::Endpoint target_;
  std::unique_ptr<smtp::TlsLayer> tls_;
  const smtp::TlsFacts plain_;
};

boost::asio::awaitable<absl::StatusOr<std::unique_ptr<smtp::Stream>>> OpenTunnel(
    std::shared_ptr<TunnelClient::Shared> client, NodeId holder,
    boost::asio::any_io_executor executor, smtp::Endpoint to, smtp::ConnectOptions options) {
  if (client->FailedWithin(holder, TunnelClient::kFailurePause)) {
    co_return MakeStatus(absl::StatusCode::kUnavailable, "a tunnel through node {} has just failed",
                         holder.value());
  }
  const smtp::IpAddress source = options.source.value_or(smtp::IpAddress());
  auto link = std::make_unique<TunnelLink>(client, holder, executor);
  if (options.cancel != nullptr) *options.cancel = [open = link.get()] { open->Close(); };
  peer_call::Tunnel step;
  step.set_step(peer_call::Tunnel::CONNECT);
  step.set_source(source.ToString());
  step.set_target(to.ToString());
  step.set_timeout_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(options.timeout)));
  bool taken = false;
  absl::StatusOr<peer_call::Tunnel> result = co_await link->Run(std::move(step), &taken);
  if (!result.ok()) co_return absl::UnavailableError(result.status().message());
  if (!result->error().empty()) co_return absl::UnavailableError(result->error());
  co_return std::make_unique<smtp::Stream>(
      std::make_unique<TunnelTransport>(std::move(link), source, to), options.stream);
}

class TunnelConnector final : public smtp::Connector {
 public:
  TunnelConnector(const std::shared_ptr<TunnelClient::Shared>& client, NodeId holder)
      : client_(client), holder_(holder) {}

  boost::asio::awaitable<absl::StatusOr<std::unique_ptr<smtp::Stream>>> Connect(
      boost::asio::any_io_executor executor, smtp::Endpoint to,
      smtp::ConnectOptions options) override {
    return OpenTunnel(client_.lock(), holder_, std::move(executor), to, options);
  }

 private:
  const std::weak_ptr<TunnelClient::Shared> client_;  // It owns this connector.
  const NodeId holder_;
};

}  // namespace

TunnelClient::TunnelClient(Peers& peers, const Clock& clock, uint64_t boot_id)
    : shared_(std::make_shared<Shared>(peers, clock, boot_id)) {}

TunnelClient::~TunnelClient() { Close(); }

smtp::Connector& TunnelClient::Through(NodeId holder) {
  MutexLock lock(shared_->mutex);
  std::unique_ptr<smtp::Connector>& connector = shared_->connectors[holder];
  if (connector == nullptr) connector = std::make_unique<TunnelConnector>(shared_, holder);
  return *connector;
}

bool TunnelClient::FailedWithin(NodeId holder, absl::Duration time) const {
  return shared_->FailedWithin(holder, time);
}

void TunnelClient::Close() { shared_->closed = true; }

}  // namespace holdfast::node
