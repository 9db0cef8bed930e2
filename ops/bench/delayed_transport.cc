#include "ops/bench/delayed_transport.h"

#include <boost/asio/steady_timer.hpp>
#include <utility>

#include "smtp/stream/no_throw.h"

namespace holdfast::bench {
namespace {

using boost::asio::awaitable;

class DelayedTransport final : public smtp::Transport {
 public:
  DelayedTransport(std::unique_ptr<smtp::Transport> inner, absl::Duration latency,
                   std::function<void(const smtp::TlsFacts&)> on_handshake)
      : inner_(std::move(inner)),
        latency_(latency),
        on_handshake_(std::move(on_handshake)),
        timer_(inner_->executor()) {}

  awaitable<absl::Status> WriteAll(std::string_view bytes) override {
    absl::Status status = co_await Delay();
    if (status.ok()) status = co_await inner_->WriteAll(bytes);
    co_return status;
  }
  absl::Status WriteAtOnce(std::string_view& bytes) override {
    return latency_ == absl::ZeroDuration() ? inner_->WriteAtOnce(bytes) : absl::OkStatus();
  }
  awaitable<absl::Status> HandshakeServer(
      std::shared_ptr<const smtp::TlsContext> context) override {
    absl::Status status = co_await Delay();
    if (status.ok()) status = co_await inner_->HandshakeServer(std::move(context));
    if (status.ok()) on_handshake_(tls());
    co_return status;
  }
  void Cancel() override {
    timer_.cancel();
    inner_->Cancel();
  }
  void Close() override {
    timer_.cancel();
    inner_->Close();
  }

  boost::asio::any_io_executor executor() override { return inner_->executor(); }
  awaitable<absl::StatusOr<size_t>> ReadSome(char* to, size_t size) override {
    return inner_->ReadSome(to, size);
  }
  awaitable<absl::Status> HandshakeClient(std::shared_ptr<const smtp::TlsContext> context,
                                          std::string server_name) override {
    return inner_->HandshakeClient(std::move(context), std::move(server_name));
  }
  awaitable<absl::Status> ShutdownSend() override { return inner_->ShutdownSend(); }
  absl::StatusOr<size_t> UnsentBytes() const override { return inner_->UnsentBytes(); }
  absl::StatusOr<size_t> UnacknowledgedBytes() const override {
    return inner_->UnacknowledgedBytes();
  }
  uint64_t TakenBytes() const override { return inner_->TakenBytes(); }
  bool Quiet() const override { return inner_->Quiet(); }
  smtp::Endpoint local() const override { return inner_->local(); }
  smtp::Endpoint peer() const override { return inner_->peer(); }
  const smtp::TlsFacts& tls() const override { return inner_->tls(); }
  std::optional<std::string> ChannelBinding(std::string_view type) const override {
    return inner_->ChannelBinding(type);
  }

 private:
  awaitable<absl::Status> Delay() {
    if (latency_ == absl::ZeroDuration()) co_return absl::OkStatus();
    timer_.expires_after(absl::ToChronoNanoseconds(latency_));
    auto [error] = co_await timer_.async_wait(smtp::NoThrow());
    co_return error ? absl::AbortedError("the write was cancelled") : absl::OkStatus();
  }

  const std::unique_ptr<smtp::Transport> inner_;
  const absl::Duration latency_;
  const std::function<void(const smtp::TlsFacts&)> on_handshake_;
  boost::asio::steady_timer timer_;
};

}  // namespace

std::unique_ptr<smtp::Transport> MakeDelayedTransport(
    std::unique_ptr<smtp::Transport> inner, absl::Duration latency,
    std::function<void(const smtp::TlsFacts&)> on_handshake) {
  return std::make_unique<DelayedTransport>(std::move(inner), latency, std::move(on_handshake));
}

}  // namespace holdfast::bench
