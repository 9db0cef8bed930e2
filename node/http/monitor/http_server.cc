#include "node/http/monitor/http_server.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/string.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http.hpp>
#include <exception>
#include <optional>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"
#include "base/log.h"
#include "base/status.h"
#include "node/http/monitor/dashboard.h"
#include "smtp/stream/tcp_stream.h"

namespace holdfast::node {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = boost::beast::http;
using asio::ip::tcp;
using Request = http::request<http::empty_body>;
using Response = http::response<http::string_body>;

constexpr uint32_t kHeaderBytesMax = 16 << 10;
constexpr auto kUseTuple = asio::as_tuple(asio::use_awaitable);

constexpr std::string_view kText = "text/plain; charset=utf-8";
constexpr std::string_view kJson = "application/json";

// Of a connection.
struct Ends {
  smtp::Endpoint client;
  smtp::Endpoint server;
};

beast::string_view ToBeast(std::string_view text) { return {text.data(), text.size()}; }

// A failed coroutine would mean a mistake of ours; it ends that coroutine alone, but not unseen.
void LogEnd(std::exception_ptr failure) {
  if (failure == nullptr) return;
  try {
    std::rethrow_exception(failure);
  } catch (const std::exception& error) {
    Log(LogLevel::kError, "http_server", {{"text", error.what()}});
  }
}

void Fill(http::status status, std::string_view type, std::string body, Response* response) {
  response->result(status);
  response->set(http::field::content_type, ToBeast(type));
  response->body() = std::move(body);
}

std::string_view FieldOf(const Request& request, http::field name) {
  const auto value = request[name];
  return {value.data(), value.size()};
}

bool SaysProxy(const Request& request) {
  // Many proxies speak HTTP/1.0 to the server behind them, and browsers don't.
  if (request.version() < 11) return true;
  return std::any_of(request.begin(), request.end(), [](const auto& field) {
    const std::string name =
        absl::AsciiStrToLower({field.name_string().data(), field.name_string().size()});
    return name == "forwarded" || name == "via" || name == "x-real-ip" ||
           name.starts_with("x-forwarded-");
  });
}

PageVisit VisitOf(const Request& request, const Ends& ends) {
  PageVisit visit;
  visit.client = ends.client;
  visit.server = ends.server;
  visit.host = FieldOf(request, http::field::host);
  visit.referer = FieldOf(request, http::field::referer);
  visit.authorization = FieldOf(request, http::field::authorization);
  visit.proxied = SaysProxy(request);
  for (const auto& field : request) {
    if (!beast::iequals(field.name_string(), "X-Forwarded-For")) continue;
    const std::string_view value(field.value().data(), field.value().size());
    visit.forwarded_for = Trimmed(value.substr(value.rfind(',') + 1));
  }
  return visit;
}

void FillOverview(const HttpSources& sources, const PageVisit& visit, Response* response) {
  response->set("Cross-Origin-Resource-Policy", "same-origin");
  PageAnswer answer;
  if (sources.may_view) {
    answer = sources.may_view(visit);
  } else if (!IsLocal(visit)) {
    answer = {PageAccess::kClosed, AccessAdvice(visit), {}};
  }
  switch (answer.access) {
    case PageAccess::kOpen:
      break;
    case PageAccess::kLogIn:
      response->set(http::field::www_authenticate, R"(Basic realm="Holdfast", charset="UTF-8")");
      return Fill(http::status::unauthorized, kText, std::move(answer.text), response);
    case PageAccess::kClosed:
      return Fill(http::status::forbidden, kText, std::move(answer.text), response);
    case PageAccess::kLater:
      response->set(
          http::field::retry_after,
          std::to_string(absl::ToInt64Seconds(absl::Ceil(answer.wait, absl::Seconds(1)))));
      return Fill(http::status::too_many_requests, kText, std::move(answer.text), response);
    case PageAccess::kBroken:
      return Fill(http::status::service_unavailable, kText, std::move(answer.text), response);
  }
  std::string json = sources.overview_json();
  if (!json.empty()) return Fill(http::status::ok, kJson, std::move(json), response);
  const absl::Status ready = sources.ready();
  Fill(http::status::service_unavailable, kText,
       format("This node is starting{}{}\n", ready.ok() ? "" : ": ", Message(ready)), response);
}

void FillReady(const HttpSources& sources, Response* response) {
  const absl::Status ready = sources.ready();
  if (ready.ok()) return Fill(http::status::ok, kText, "ready\n", response);
  Fill(http::status::service_unavailable, kText, format("not ready: {}\n", Message(ready)),
       response);
}

void FillFile(const DashboardFile& file, Response* response) {
  response->set("Content-Security-Policy",
                "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; "
                "img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'");
  // The page says where it was opened, and nobody else hears of it.
  response->set("Referrer-Policy", "same-origin");
  response->set("Cross-Origin-Resource-Policy", "same-origin");
  Fill(http::status::ok, file.type, std::string(file.text), response);
}

void FillPage(const HttpSources& sources, std::string_view path, const PageVisit& visit,
              Response* response) {
  const bool all = sources.status_json != nullptr;
  const std::optional<DashboardFile> file = all ? FindDashboardFile(path) : std::nullopt;
  if (file) return FillFile(*file, response);
  if (path == "/healthz") return Fill(http::status::ok, kText, "ok\n", response);
  if (path == "/readyz/caught-up" && sources.ready().ok() && !sources.caught_up()) {
    return Fill(http::status::service_unavailable, kText,
                "not ready: this node has not caught up with all groups yet\n", response);
  }
  if (path == "/readyz" || path == "/readyz/caught-up") return FillReady(sources, response);
  if (path == "/metrics" && all) {
    return Fill(http::status::ok, "text/plain; version=0.0.4; charset=utf-8",
                sources.metrics_text(), response);
  }
  if (path == "/status.json" && all) {
    return Fill(http::status::ok, kJson, sources.status_json(), response);
  }
  if (path == "/queue.json" && sources.queue_json) {
    return Fill(http::status::ok, kJson, sources.queue_json(), response);
  }
  if (path == "/overview.json" && sources.overview_json) {
    return FillOverview(sources, visit, response);
  }
  Fill(http::status::not_found, kText,
       all ? "not found; try /, /metrics, /healthz, /readyz, /status.json or /overview.json\n"
           : "not found; try /healthz or /readyz\n",
       response);
}

Response Answer(const HttpSources& sources, const Request& request, const Ends& ends) {
  Response response;
  response.version(request.version());
  response.keep_alive(request.keep_alive());
  response.set(http::field::server, "Holdfast");
  response.set(http::field::cache_control, "no-store");
  response.set("X-Content-Type-Options", "nosniff");
  const std::string_view target(request.target().data(), request.target().size());
  if (request.method() != http::verb::get && request.method() != http::verb::head) {
    response.set(http::field::allow, "GET, HEAD");
    Fill(http::status::method_not_allowed, kText, "only GET and HEAD are allowed\n", &response);
  } else {
    FillPage(sources, target.substr(0, target.find('?')), VisitOf(request, ends), &response);
  }
  const size_t size = response.body().size();
  if (request.method() == http::verb::head) response.body().clear();
  response.content_length(size);
  return response;
}

}  // namespace

class HttpServer::Impl : public std::enable_shared_from_this<HttpServer::Impl> {
 public:
  Impl(asio::io_context& io, const HttpOptions& options, HttpSources sources)
      : io_(io), options_(options), sources_(std::move(sources)), acceptor_(io), pause_(io) {}

  absl::Status Listen() {
    boost::system::error_code error;
    const auto address = asio::ip::make_address(options_.address.ip, error);
    if (!error) {
      const tcp::endpoint endpoint(address, options_.address.port);
      acceptor_.open(endpoint.protocol(), error);
      if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
      if (!error && address.is_v6()) acceptor_.set_option(asio::ip::v6_only(true), error);
      if (!error) acceptor_.bind(endpoint, error);
      if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
    }
    if (error) {
      return MakeStatus(absl::StatusCode::kUnavailable, "cannot listen on {} {}: {}", options_.name,
                        options_.address.ToString(), error.message());
    }
    port_ = acceptor_.local_endpoint().port();
    asio::co_spawn(io_, Accept(shared_from_this()), LogEnd);
    return absl::OkStatus();
  }

  uint16_t port() const { return port_; }

  void Stop() {
    if (std::exchange(stopped_, true)) return;
    boost::system::error_code ignored;  // Closing what the peer closed first is no news.
    acceptor_.close(ignored);
    pause_.cancel();
    for (const auto& [stream, last_used] : streams_) stream->close();
  }

 private:
  // Keeps a stream among those that Stop() closes, however its coroutine ends.
  class Listed {
   public:
    Listed(Impl& impl, beast::tcp_stream* stream) : impl_(impl), stream_(stream) {
      impl_.streams_.emplace(stream_, ++impl_.uses_);
    }
    ~Listed() { impl_.streams_.erase(stream_); }
    void Touch() const {
      const auto listed = impl_.streams_.find(stream_);
      if (listed != impl_.streams_.end()) listed->second = ++impl_.uses_;
    }
    Listed(const Listed&) = delete;
    Listed& operator=(const Listed&) = delete;

   private:
    Impl& impl_;
    beast::tcp_stream* const stream_;
  };

  // Idle or slow clients must not keep health checks out.
  void MakeRoom() {
    if (streams_.empty() || streams_.size() < options_.connections_max) return;
    const auto oldest = std::min_element(streams_.begin(), streams_.end(),
                                         [](auto& a, auto& b) { return a.second < b.second; });
    oldest->first->close();
    streams_.erase(oldest);
  }

  // Reads on until the client closes or the stream's time is up, so that no reset overtakes the
  // answer.
  static asio::awaitable<void> RefuseLargeHeader(beast::tcp_stream* stream) {
    Response response;
    response.keep_alive(false);
    Fill(http::status::request_header_fields_too_large, kText,
         format("the request header is larger than {} bytes\n", kHeaderBytesMax), &response);
    response.prepare_payload();
    auto result = co_await http::async_write(*stream, response, kUseTuple);
    boost::system::error_code ignored;
    stream->socket().shutdown(tcp::socket::shutdown_send, ignored);
    std::string rest(kHeaderBytesMax, '\0');
    while (!std::get<0>(result)) {
      result = co_await stream->async_read_some(asio::buffer(rest), kUseTuple);
    }
  }

  static asio::awaitable<void> Accept(std::shared_ptr<Impl> self) {
    while (!self->stopped_) {
      auto [error, socket] = co_await self->acceptor_.async_accept(kUseTuple);
      if (self->stopped_) co_return;
      if (error) {
        // Out of descriptors, most likely: wait for some to come back instead of spinning.
        self->pause_.expires_after(std::chrono::milliseconds(100));
        auto [pause_error] = co_await self->pause_.async_wait(kUseTuple);
        if (pause_error) co_return;
        continue;
      }
      asio::co_spawn(self->io_, Serve(self, std::move(socket)), LogEnd);
    }
  }

  // One connection, from its first request to its close.
  static asio::awaitable<void> Serve(std::shared_ptr<Impl> self, tcp::socket socket) {
    boost::system::error_code gone;
    const tcp::endpoint client = socket.remote_endpoint(gone);
    if (gone) co_return;
    const Ends ends{smtp::FromAsio(client), smtp::FromAsio(socket.local_endpoint(gone))};
    beast::tcp_stream stream(std::move(socket));
    self->MakeRoom();
    const Listed listed(*self, &stream);
    const std::chrono::nanoseconds timeout = absl::ToChronoNanoseconds(self->options_.timeout);
    beast::flat_buffer buffer(2 * kHeaderBytesMax);
    bool open = true;
    while (open && !self->stopped_) {
      http::request_parser<http::empty_body> parser;
      parser.header_limit(kHeaderBytesMax);
      parser.body_limit(0);
      stream.expires_after(timeout);
      auto [read_error, read_bytes] = co_await http::async_read(stream, buffer, parser, kUseTuple);
      std::ignore = read_bytes;
      if (read_error == http::error::header_limit) co_await RefuseLargeHeader(&stream);
      if (read_error || self->stopped_) break;
      listed.Touch();
      const Response response = Answer(self->sources_, parser.get(), ends);
      open = response.keep_alive();
      stream.expires_after(timeout);
      if (parser.get().method() == http::verb::head) {
        http::response_serializer<http::string_body> serializer(response);
        auto [head_error, head_bytes] =
            co_await http::async_write_header(stream, serializer, kUseTuple);
        std::ignore = head_bytes;
        if (head_error) break;
      } else {
        auto [write_error, written] = co_await http::async_write(stream, response, kUseTuple);
        std::ignore = written;
        if (write_error) break;
      }
    }
    boost::system::error_code ignored;  // The connection ends either way.
    stream.socket().shutdown(tcp::socket::shutdown_send, ignored);
  }

  asio::io_context& io_;
  const HttpOptions options_;
  const HttpSources sources_;
  tcp::acceptor acceptor_;
  asio::steady_timer pause_;
  uint16_t port_ = 0;
  bool stopped_ = false;
  uint64_t uses_ = 0;
  std::unordered_map<beast::tcp_stream*, uint64_t> streams_;  // With uses_ at their last request.
};

HttpServer::HttpServer(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpServer::~HttpServer() { Stop(); }

absl::StatusOr<std::unique_ptr<HttpServer>> HttpServer::Start(asio::io_context& io,
                                                              const HttpOptions& options,
                                                              HttpSources sources) {
  HOLDFAST_CHECK(sources.ready && !sources.metrics_text == !sources.status_json);
  auto impl = std::make_shared<Impl>(io, options, std::move(sources));
  HOLDFAST_RETURN_IF_ERROR(impl->Listen());
  return std::unique_ptr<HttpServer>(new HttpServer(std::move(impl)));
}

uint16_t HttpServer::port() const { return impl_->port(); }
void HttpServer::Stop() { impl_->Stop(); }

}  // namespace holdfast::node
