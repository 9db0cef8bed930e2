#include "node/http/api_server/api_connection.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "base/text.h"
#include "node/common/await_callback.h"
#include "smtp/stream/no_throw.h"

namespace holdfast::node {
namespace {

// From the end of a request to its response.
constexpr absl::Duration kHandlerTimeout = absl::Seconds(30);
// Many clients read the response only after they have sent their whole body.
constexpr absl::Duration kRefusalLinger = absl::Seconds(10);
// A refused body up to this size is read and dropped, so that the connection can be used again.
constexpr uint64_t kDroppedBodyBytesMax = 64 << 10;
constexpr uint64_t kChunkedReservationBytes = 64 << 10;
// How soon a client is noticed that leaves while it waits for a response.
constexpr std::chrono::milliseconds kClientCheckInterval{250};
constexpr absl::Duration kClientCheckTimeout = absl::Milliseconds(50);

std::string HeadOfResponse(const ApiResponse& response, absl::Time now, bool keep_alive,
                           bool as_http_1_0, bool is_streamed = false) {
  std::string head =
      format("HTTP/1.{} {} {}\r\nDate: {}\r\nX-Content-Type-Options: nosniff\r\n",
             as_http_1_0 ? 0 : 1, response.status, HttpStatusText(response.status),
             absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", now, absl::UTCTimeZone()));
  const auto add = [&head](std::string_view name, std::string_view value) {
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7F; };
    if (value.empty() || std::any_of(value.begin(), value.end(), is_control)) return;
    head += format("{}: {}\r\n", name, value);
  };
  add("Content-Type", response.content_type);
  if (is_streamed && !as_http_1_0) add("Transfer-Encoding", "chunked");
  if (!is_streamed && response.status != 204)
    add("Content-Length", format("{}", response.body.size()));
  if (!keep_alive) add("Connection", "close");
  if (keep_alive && as_http_1_0) add("Connection", "keep-alive");
  for (const auto& [name, value] : response.headers) add(name, value);
  return head.append("\r\n");
}

// Replaces a problem by its text in the route's format.
ApiResponse WithProblemFormatted(ApiResponse response, const ApiRoute* route) {
  if (!response.problem) return response;
  const ApiProblem& problem = *response.problem;
  ApiResponse formatted =
      route == nullptr ? ProblemDetails(problem) : route->format_problem(problem);
  for (auto& field : response.headers) formatted.headers.push_back(std::move(field));
  if (problem.status == 401) {
    formatted.headers.emplace_back("WWW-Authenticate", "Bearer realm=\"Holdfast\"");
    formatted.headers.emplace_back("WWW-Authenticate", "Basic realm=\"Holdfast\"");
  }
  if (problem.status == 429 || problem.status == 503) {
    const int64_t seconds = absl::ToInt64Seconds(absl::Ceil(problem.retry_after, absl::Seconds(1)));
    formatted.headers.emplace_back("Retry-After", format("{}", std::max<int64_t>(seconds, 1)));
  }
  return formatted;
}

}  // namespace

smtp::StreamOptions ApiStreamOptions() {
  return {.read_bytes = 64 << 10, .buffer_bytes_max = 2 * kHttpHeaderBytesMax};
}

ApiConnection::ApiConnection(const Parts& parts, std::unique_ptr<smtp::Stream> stream,
                             smtp::ClientFacts client, bool over_limit)
    : parts_(parts),
      stream_(std::move(stream)),
      client_(std::move(client)),
      over_limit_(over_limit),
      last_used_ns_(absl::ToInt64Nanoseconds(parts.clock.SinceBoot())) {}

void ApiConnection::Stop() {
  stopping_ = true;
  if (idle_) stream_->Close();
}

boost::asio::awaitable<void> ApiConnection::Run() {
  // A listener that has no certificate yet closes its connections.
  bool is_open = parts_.tls == nullptr;
  std::shared_ptr<const smtp::TlsContext> context;
  if (parts_.tls != nullptr) context = parts_.tls->Current();
  if (context != nullptr) {
    stream_->ExpireAfter(over_limit_ ? kRefusalLinger : parts_.settings.idle_timeout);
    const absl::Status shaken = co_await stream_->StartTlsServer(context);
    is_open = shaken.ok();
    if (is_open) client_.tls = {true, stream_->tls().version, stream_->tls().cipher};
  }
  while (is_open) is_open = co_await Serve();
  stream_->Close();
}

boost::asio::awaitable<bool> ApiConnection::Serve() {
  const auto exchange = std::make_unique<Exchange>(parts_.settings.syntax);
  const bool has_head = co_await ReadHead(exchange.get());
  if (!has_head) co_return false;
  last_used_ns_ = absl::ToInt64Nanoseconds(parts_.clock.SinceBoot());
  if (!exchange->response) Admit(*exchange);
  const bool is_connected = co_await ReadBody(exchange.get());
  if (!is_connected) co_return false;
  if (!exchange->response && !exchange->route->handler) {
    const bool goes_on = co_await RespondFromPipe(exchange.get());
    co_return goes_on;
  }
  if (!exchange->response) {
    exchange->response =
        parts_.service.Reauthorize(exchange->parser.head(), *exchange->route, &exchange->request);
  }
  if (!exchange->response && exchange->route->is_link) {
    exchange->response = exchange->route->handler(exchange->request);
  }
  if (!exchange->response) {
    exchange->request.deadline = parts_.clock.Now() + kHandlerTimeout;
    auto start = [&parts = parts_, running = exchange.get()](auto done) {
      boost::asio::post(parts.workers, [&parts, running, done = std::move(done)]() mutable {
        if (parts.clock.Now() > running->request.deadline - kHandlerTimeout / 2) {
          return done(ProblemOf(absl::UnavailableError("This node is overloaded; try again.")));
        }
        done(running->route->handler(running->request));
      });
    };
    ApiResponse response = co_await AwaitCallback<ApiResponse>(start);
    exchange->response = std::move(response);
  }
  const bool goes_on = co_await Respond(exchange.get());
  co_return goes_on;
}

boost::asio::awaitable<bool> ApiConnection::ReadHead(Exchange* exchange) {
  HttpRequestParser& parser = exchange->parser;
  idle_ = stream_->Buffered().empty();
  if (idle_ && stopping_) co_return false;
  stream_->ExpireAfter(over_limit_ ? kRefusalLinger : parts_.settings.idle_timeout);
  while (true) {
    stream_->Consume(parser.Feed(stream_->Buffered()));
    if (parser.problem()) exchange->response = *parser.problem();
    if (parser.problem() || parser.has_head()) co_return true;
    const absl::Status filled = co_await stream_->Fill();
    if (!filled.ok()) co_return false;
    idle_ = false;
  }
}

void ApiConnection::Admit(Exchange& exchange) {
  const HttpHead& head = exchange.parser.head();
  ApiRequest& request = exchange.request;
  request.client = client_;
  request.received = parts_.clock.Now();
  request.base_url = format("{}://{}", client_.tls.active ? "https" : "http",
                            head.host.empty() ? client_.listener.ToString() : head.host);
  if (over_limit_) {
    exchange.response = ProblemOf(absl::UnavailableError(
        "This node has too many connections, in all or from your address; try again."));
    return;
  }
  exchange.response = parts_.service.Admit(head, &request, &exchange.route);
  if (exchange.response || head.body_bytes.value_or(0) == 0) return;
  Reserve(exchange, *head.body_bytes);
  if (!exchange.response) request.body.reserve(*head.body_bytes);
}

void ApiConnection::Reserve(Exchange& exchange, uint64_t bytes) {
  std::optional<ByteBudget::Reservation> more = parts_.memory.TryReserve(bytes);
  if (!more) {
    exchange.response = ProblemOf(absl::UnavailableError(
        "This node's memory for requests (api.memory_bytes_max) is used up; try again."));
    return;
  }
  exchange.memory.push_back(*std::move(more));
  exchange.reserved_bytes += bytes;
}

boost::asio::awaitable<bool> ApiConnection::ReadBody(Exchange* exchange) {
  HttpRequestParser& parser = exchange->parser;
  const HttpHead& head = parser.head();
  if (parser.problem() || parser.done()) co_return true;
  const bool is_dropped = exchange->response.has_value();
  if (is_dropped && (over_limit_ || head.expects_continue || !head.body_bytes ||
                     *head.body_bytes > kDroppedBodyBytesMax)) {
    co_return true;
  }
  const ApiSettings& settings = parts_.settings;
  const absl::Duration until =
      parts_.clock.SinceBoot() + (is_dropped ? kRefusalLinger : settings.body_timeout);
  absl::Status io;
  if (head.expects_continue) io = co_await stream_->Write("HTTP/1.1 100 Continue\r\n\r\n");
  while (io.ok() && !parser.done()) {
    const size_t used = parser.Feed(stream_->Buffered());
    stream_->Consume(used);
    if (!is_dropped) {
      const uint64_t bytes = exchange->request.body.size();
      if (parser.problem()) {
        exchange->response = *parser.problem();
      } else if (bytes > exchange->route->body_bytes_max) {
        exchange->response = BodyTooLarge(*exchange->route);
      } else if (bytes > exchange->reserved_bytes) {
        Reserve(*exchange, std::max(bytes - exchange->reserved_bytes, kChunkedReservationBytes));
      }
      if (exchange->response) co_return true;
    }
    if (used > 0 || parser.done()) continue;
    stream_->ExpireAfter(std::min(settings.idle_timeout, until - parts_.clock.SinceBoot()));
    io = co_await stream_->Fill();
  }
  if (absl::IsDeadlineExceeded(io) && !is_dropped) {
    exchange->response = ApiProblem{408, "timeout", "The request's body did not arrive in time."};
  }
  co_return io.ok() || absl::IsDeadlineExceeded(io);
}

boost::asio::awaitable<bool> ApiConnection::Respond(Exchange* exchange) {
  std::string().swap(exchange->request.body);  // An assignment would keep the buffer.
  exchange->memory.clear();
  const HttpRequestParser& parser = exchange->parser;
  const bool closes = exchange->route != nullptr && exchange->route->is_link;
  const bool keep_alive = parser.done() && !parser.problem() && parser.head().keep_alive &&
                          !closes && !stopping_ && !over_limit_;
  ApiResponse response = WithProblemFormatted(*std::move(exchange->response), exchange->route);
  parts_.service.CountResponse(response.status);
  const bool as_http_1_0 =
      parser.head().is_http_1_0 && parts_.settings.syntax == HttpSyntax::kLenient;
  std::string bytes = HeadOfResponse(response, parts_.clock.Now(), keep_alive, as_http_1_0);
  if (parser.head().wants_body && response.status != 204) bytes += std::exchange(response.body, {});
  stream_->ExpireAfterSilence(parts_.settings.idle_timeout, parts_.settings.body_timeout);
  const absl::Status written = co_await stream_->Write(std::move(bytes));
  if (!written.ok() || keep_alive) co_return written.ok();
  // A hand-written health check may read until the connection ends.
  if (parser.done() || (parts_.settings.syntax == HttpSyntax::kLenient && !client_.tls.active)) {
    co_await stream_->CloseGracefully(kRefusalLinger);
  } else {
    co_await DropInput();
  }
  co_return false;
}

boost::asio::awaitable<bool> ApiConnection::RespondFromPipe(Exchange* exchange) {
  exchange->timer = std::make_shared<smtp::Timer>(stream_->executor());
  auto notify = [timer = exchange->timer, executor = stream_->executor()] {
    boost::asio::post(executor, [timer] { timer->cancel(); });
  };
  exchange->pipe = std::make_shared<ResponsePipe>(std::move(notify));
  parts_.service.Begin(exchange->parser.head(), exchange->request, exchange->pipe);
  exchange->memory.clear();
  bool goes_on = co_await AwaitOutput(exchange);
  if (!goes_on) co_return false;
  exchange->response = std::move(exchange->output.head);
  if (exchange->output.ended) {
    exchange->response->body += exchange->output.bytes;
    goes_on = co_await Respond(exchange);
  } else {
    goes_on = co_await StreamOutput(exchange);
  }
  co_return goes_on;
}

boost::asio::awaitable<bool> ApiConnection::AwaitOutput(Exchange* exchange) {
  while (!stream_->closed()) {
    last_used_ns_ = absl::ToInt64Nanoseconds(parts_.clock.SinceBoot());
    exchange->output = exchange->pipe->Take();
    if (!exchange->output.empty()) co_return true;
    exchange->timer->expires_after(kClientCheckInterval);
    auto [notified] = co_await exchange->timer->async_wait(smtp::NoThrow());
    if (notified || stream_->Quiet()) continue;
    // The client has closed the connection, or sent its next request.
    stream_->ExpireAfter(kClientCheckTimeout);
    const absl::Status filled = co_await stream_->Fill();
    if (absl::IsAborted(filled)) break;
  }
  co_return false;
}

boost::asio::awaitable<bool> ApiConnection::StreamOutput(Exchange* exchange) {
  const ResponsePipe::Output& output = exchange->output;
  // In HTTP/1.0, which is nginx's default, the body ends with the connection.
  const bool is_chunked = !exchange->parser.head().is_http_1_0;
  const bool keep_alive = is_chunked && exchange->parser.head().keep_alive && !stopping_;
  parts_.service.CountResponse(exchange->response->status);
  std::string bytes = HeadOfResponse(*exchange->response, parts_.clock.Now(), keep_alive,
                                     !is_chunked, /*is_streamed=*/true);
  while (true) {
    if (!output.bytes.empty()) {
      bytes +=
          is_chunked ? format("{:x}\r\n{}\r\n", output.bytes.size(), output.bytes) : output.bytes;
    }
    if (is_chunked && output.ended) bytes += "0\r\n\r\n";
    stream_->ExpireAfterSilence(parts_.settings.idle_timeout, parts_.settings.body_timeout);
    absl::Status written;
    if (!bytes.empty()) written = co_await stream_->Write(std::move(bytes));
    bytes.clear();
    if (!written.ok()) co_return false;
    if (output.ended) break;
    const bool is_connected = co_await AwaitOutput(exchange);
    if (!is_connected) co_return false;
  }
  if (!keep_alive) co_await stream_->CloseGracefully(kRefusalLinger);
  co_return keep_alive;
}

// Not CloseGracefully(): OpenSSL fails on data that follows our close_notify, and the reset would
// destroy the response before the client reads it.
boost::asio::awaitable<void> ApiConnection::DropInput() {
  stream_->ExpireAfter(kRefusalLinger);
  absl::Status io;
  for (uint64_t dropped = 0; io.ok() && dropped <= 2 * kApiBodyBytesMax;) {
    dropped += stream_->Buffered().size();
    stream_->Consume(stream_->Buffered().size());
    io = co_await stream_->Fill();
  }
}

}  // namespace holdfast::node
