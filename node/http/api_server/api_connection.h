// node/http/api_server/api_connection.h
// ApiConnection serves the requests of one HTTP connection, one after the other. Route, key, size
// and memory are checked before a body is read, and before "100 Continue" is sent.
// Threads:  owned by the io context of its stream. Handlers run on worker threads.
// Lifetime: everything in Parts outlives it, and it outlives the coroutine of Run().
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <memory>
#include <optional>
#include <vector>

#include "base/byte_budget.h"
#include "base/clock.h"
#include "node/http/api_server/http_parser.h"
#include "node/http/api_server/http_service.h"
#include "smtp/stream/stream.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {

// What an ApiConnection's stream should be made with.
smtp::StreamOptions ApiStreamOptions();

class ApiConnection {
 public:
  struct Parts {
    const HttpListenerOptions& settings;
    const Clock& clock;
    const smtp::TlsSource* tls;  // Null: plain HTTP.
    HttpService& service;
    ByteBudget& memory;
    boost::asio::any_io_executor workers;
  };

  // `over_limit`: the first request gets 503, and the connection is closed.
  ApiConnection(const Parts& parts, std::unique_ptr<smtp::Stream> stream, smtp::ClientFacts client,
                bool over_limit);

  // Runs until the connection has ended. Call once.
  boost::asio::awaitable<void> Run();
  // Ends the connection after the request in progress, or at once without one.
  void Stop();
  // Cuts the connection. Run() still waits for a handler that is running.
  void Abort() { stream_->Close(); }
  // When it was opened, or last had a request. From any thread.
  absl::Duration last_used() const { return absl::Nanoseconds(last_used_ns_.load()); }

 private:
  // One request and its response.
  struct Exchange {
    explicit Exchange(HttpSyntax syntax) : parser(&request, syntax) {}
    ~Exchange() {
      if (pipe != nullptr) pipe->Abandon();
    }

    ApiRequest request;
    HttpRequestParser parser;
    const ApiRoute* route = nullptr;
    std::optional<ApiResponse> response;
    std::vector<ByteBudget::Reservation> memory;
    uint64_t reserved_bytes = 0;
    // For HttpService::Begin(). The pipe cancels the timer when it has output.
    std::shared_ptr<ResponsePipe> pipe;
    std::shared_ptr<smtp::Timer> timer;
    ResponsePipe::Output output;
  };

  // The coroutines below return false if the connection is lost or has to end. `exchange` outlives
  // them.
  boost::asio::awaitable<bool> Serve();
  boost::asio::awaitable<bool> ReadHead(Exchange* exchange);
  boost::asio::awaitable<bool> ReadBody(Exchange* exchange);
  boost::asio::awaitable<bool> Respond(Exchange* exchange);
  boost::asio::awaitable<bool> RespondFromPipe(Exchange* exchange);
  boost::asio::awaitable<bool> AwaitOutput(Exchange* exchange);
  boost::asio::awaitable<bool> StreamOutput(Exchange* exchange);
  // Reads the rest of a refused request, until the client closes the connection.
  boost::asio::awaitable<void> DropInput();
  // These set the response if they refuse the request.
  void Admit(Exchange& exchange);
  void Reserve(Exchange& exchange, uint64_t bytes);

  const Parts parts_;
  const std::unique_ptr<smtp::Stream> stream_;
  smtp::ClientFacts client_;
  const bool over_limit_;
  std::atomic<int64_t> last_used_ns_;
  bool idle_ = true;  // No byte of a request has arrived.
  bool stopping_ = false;
};

}  // namespace holdfast::node
