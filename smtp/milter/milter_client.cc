#include "smtp/milter/milter_client.h"

#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/write.hpp>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <utility>

#include "smtp/stream/no_throw.h"
#include "smtp/stream/tcp_stream.h"
#include "smtp/stream/timer.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kMilterVerdictReadBytes = 1024;
constexpr size_t kMilterChangesReadBytes = 64 * 1024;

}  // namespace

struct MilterClient::Socket : std::enable_shared_from_this<Socket> {
  explicit Socket(const asio::any_io_executor& executor) : stream(executor), timer(executor) {}

  void AllowInAll(absl::Duration timeout) {
    deadline = TimerClock::now() + absl::ToChronoNanoseconds(timeout * kMilterPatience);
  }

  // Closes the socket unless Finish() is called in time.
  void Begin(absl::Duration timeout) {
    const TimerClock::time_point until = TimerClock::now() + absl::ToChronoNanoseconds(timeout);
    timer.expires_at(std::min(until, deadline));
    timer.async_wait([self = shared_from_this(),
                      operation = ++operations](const boost::system::error_code& cancelled) {
      if (cancelled || operation != self->operations) return;
      self->expired = true;
      self->Close();
    });
  }

  absl::Status Finish(std::string_view what, const boost::system::error_code& error) {
    ++operations;
    timer.cancel();
    // A filter that never pauses does not let the timer expire.
    if (expired || TimerClock::now() > deadline) {
      return MakeStatus(absl::StatusCode::kUnavailable, "{}: timed out", what);
    }
    if (error == asio::error::eof) return absl::UnavailableError("it closed the connection");
    if (!error) return absl::OkStatus();
    return MakeStatus(absl::StatusCode::kUnavailable, "{}: {}", what, error.message());
  }

  void Close() {
    boost::system::error_code ignored;
    stream.close(ignored);
  }

  asio::generic::stream_protocol::socket stream;
  Timer timer;
  TimerClock::time_point deadline = TimerClock::time_point::max();
  uint64_t operations = 0;
  bool expired = false;
};

MilterClient::MilterClient(const asio::any_io_executor& executor, MilterClientOptions options)
    : options_(std::move(options)),
      core_(options_.limits),
      socket_(std::make_shared<Socket>(executor)) {}

MilterClient::~MilterClient() {
  core_.Quit();
  TryFlush();
  Close();
}

asio::awaitable<absl::Status> MilterClient::Open() {
  asio::generic::stream_protocol::endpoint to = ToAsio(options_.tcp);
  if (!options_.unix_path.empty()) to = asio::local::stream_protocol::endpoint(options_.unix_path);
  socket_->Begin(options_.timeouts.connect);
  auto [error] = co_await socket_->stream.async_connect(to, NoThrow());
  absl::Status status = socket_->Finish("connecting", error);
  if (status.ok()) {
    boost::system::error_code ignored;  // A Unix socket does not have the option.
    socket_->stream.set_option(asio::ip::tcp::no_delay(true), ignored);
    socket_->AllowInAll(options_.timeouts.command);
    status = co_await Exchange(options_.timeouts.command, nullptr);
  }
  if (!status.ok()) Close();
  co_return status;
}

asio::awaitable<absl::Status> MilterClient::Send(MilterStage stage, std::string payload,
                                                 const MilterMacros& macros, MilterBodySink* body) {
  if (!socket_->stream.is_open()) co_return absl::UnavailableError("the connection is closed");
  const bool is_content = stage > MilterStage::kData;
  const absl::Duration timeout = is_content ? options_.timeouts.content : options_.timeouts.command;
  if (!is_content) socket_->AllowInAll(timeout);
  absl::Status status = core_.Send(stage, payload, macros);
  if (status.ok() && (core_.waiting() || core_.output_bytes() >= kMilterChunkBytes)) {
    status = co_await Exchange(timeout, body);
  }
  if (stage == MilterStage::kData) socket_->AllowInAll(options_.timeouts.content);
  if (!status.ok()) Close();
  co_return status;
}

asio::awaitable<absl::Status> MilterClient::Exchange(absl::Duration timeout, MilterBodySink* body) {
  absl::Status status;
  TryFlush();
  if (!unsent_.empty()) {
    socket_->Begin(timeout);
    auto [error, count] =
        co_await asio::async_write(socket_->stream, asio::buffer(unsent_), NoThrow());
    unsent_.erase(0, count);
    status = socket_->Finish("sending", error);
  }
  std::string input(body == nullptr ? kMilterVerdictReadBytes : kMilterChangesReadBytes, '\0');
  while (status.ok() && core_.waiting()) {
    socket_->Begin(timeout);
    auto [error, count] = co_await socket_->stream.async_read_some(asio::buffer(input), NoThrow());
    status = socket_->Finish("waiting for its reply", error);
    if (status.ok()) status = core_.Feed(std::string_view(input).substr(0, count));
    if (!status.ok() || body == nullptr) continue;
    std::string replaced = core_.TakeBody();
    if (!replaced.empty()) status = co_await body->Append(std::move(replaced));
  }
  co_return status;
}

void MilterClient::TryFlush() {
  unsent_.append(core_.TakeOutput());
  if (unsent_.empty() || !socket_->stream.is_open()) return;
  const ssize_t sent = send(socket_->stream.native_handle(), unsent_.data(), unsent_.size(),
                            MSG_DONTWAIT | MSG_NOSIGNAL);
  // The next operation reports an error.
  if (sent > 0) unsent_.erase(0, static_cast<size_t>(sent));
}

void MilterClient::Abort() {
  core_.Abort();
  TryFlush();
}

void MilterClient::Close() { socket_->Close(); }

bool MilterClient::Reusable() {
  if (!socket_->stream.is_open() || !core_.idle()) return false;
  char byte = 0;
  return recv(socket_->stream.native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 &&
         errno == EAGAIN;
}

}  // namespace holdfast::smtp
