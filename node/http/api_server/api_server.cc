#include "node/http/api_server/api_server.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <exception>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/mutex.h"
#include "node/config/dual_stack.h"
#include "node/http/api_server/api_connection.h"
#include "node/security/auth/users.h"
#include "smtp/server/proxied_client.h"
#include "smtp/stream/no_throw.h"
#include "smtp/stream/tcp_stream.h"
#include "smtp/stream/timer.h"

namespace holdfast::node {
namespace {

using ApiSocket = boost::asio::ip::tcp::socket;

// After an error such as a lack of file descriptors.
constexpr absl::Duration kApiAcceptPause = absl::Milliseconds(100);
constexpr absl::Duration kApiProxyHeaderTimeout = absl::Seconds(5);

// An IPv4 address, or the /64 that an IPv6 client has at least.
std::string ApiClientKey(const smtp::IpAddress& address) {
  if (address.is_v4()) return address.ToString();
  return {address.octets().begin(), address.octets().begin() + 8};
}

void PostToConnection(const std::weak_ptr<ApiConnection>& connection,
                      const boost::asio::any_io_executor& executor,
                      void (ApiConnection::*method)()) {
  boost::asio::post(executor, [connection, method] {
    if (const std::shared_ptr<ApiConnection> open = connection.lock()) (open.get()->*method)();
  });
}

}  // namespace

class ApiServer::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(const HttpListenerOptions& settings, const Clock& clock,
       std::vector<boost::asio::any_io_executor> executors, const smtp::TlsSource* tls)
      : settings_(settings),
        clock_(clock),
        executors_(std::move(executors)),
        tls_(tls),
        memory_(settings.memory_bytes_max),
        acceptor_(executors_.at(0)) {}

  absl::Status Bind();
  smtp::Endpoint bound() const { return bound_; }
  void Start(HttpService& service);
  void Stop(absl::Duration deadline);

 private:
  // Stop() waits for every coroutine that is started here. Coroutines may therefore use `this`.
  void Spawn(const boost::asio::any_io_executor& executor, boost::asio::awaitable<void> coroutine);
  boost::asio::awaitable<void> Accept();
  boost::asio::awaitable<void> Serve(std::shared_ptr<ApiSocket> socket, bool over_limit);
  // Reads the load balancer's header, if there are any. nullopt: the connection is not served.
  boost::asio::awaitable<std::optional<smtp::ClientFacts>> Identify(
      std::shared_ptr<ApiSocket> socket);
  void EvictIdlest() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ForEachConnection(void (ApiConnection::*method)());
  // False if coroutines are still running after `timeout`.
  bool WaitForCoroutines(absl::Duration timeout);

  const HttpListenerOptions settings_;
  const Clock& clock_;
  const std::vector<boost::asio::any_io_executor> executors_;
  const smtp::TlsSource* const tls_;
  ByteBudget memory_;
  boost::asio::ip::tcp::acceptor acceptor_;  // Owned by the first executor after Start().
  smtp::Endpoint bound_;
  HttpService* service_ = nullptr;
  std::optional<boost::asio::thread_pool> workers_;

  Mutex mutex_;
  CondVar ended_;
  size_t coroutines_ ABSL_GUARDED_BY(mutex_) = 0;  // Accept(), and one for each socket.
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::shared_ptr<ApiConnection>, boost::asio::any_io_executor> connections_
      ABSL_GUARDED_BY(mutex_);
  std::map<std::string, size_t> by_client_ ABSL_GUARDED_BY(mutex_);
};

absl::Status ApiServer::Impl::Bind() {
  const bool dual_stack = settings_.address.ip == kDualStackIp;
  const std::optional<smtp::IpAddress> ip =
      smtp::IpAddress::Parse(dual_stack ? "::" : settings_.address.ip);
  if (!ip) return absl::InvalidArgumentError("not an IP address");
  const auto endpoint = smtp::ToAsio({*ip, settings_.address.port});
  boost::system::error_code error;
  acceptor_.open(endpoint.protocol(), error);
  if (!error) acceptor_.set_option(boost::asio::socket_base::reuse_address(true), error);
  if (!error && !ip->is_v4()) acceptor_.set_option(boost::asio::ip::v6_only(!dual_stack), error);
  if (!error) acceptor_.bind(endpoint, error);
  if (!error) acceptor_.listen(boost::asio::socket_base::max_listen_connections, error);
  if (!error) bound_ = smtp::FromAsio(acceptor_.local_endpoint(error));
  if (!error) return absl::OkStatus();
  const bool lacks_right = error == boost::asio::error::access_denied;
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot listen on {}: {}{}",
                    settings_.address.ToString(), error.message(),
                    lacks_right ? "; ports below 1024 need root or CAP_NET_BIND_SERVICE" : "");
}

void ApiServer::Impl::Start(HttpService& service) {
  service_ = &service;
  if (settings_.threads > 0) workers_.emplace(settings_.threads);
  Spawn(executors_[0], Accept());
}

void ApiServer::Impl::Spawn(const boost::asio::any_io_executor& executor,
                            boost::asio::awaitable<void> coroutine) {
  {
    MutexLock lock(mutex_);
    ++coroutines_;
  }
  boost::asio::co_spawn(executor, std::move(coroutine), [this](const std::exception_ptr& failure) {
    if (failure != nullptr) std::rethrow_exception(failure);
    MutexLock lock(mutex_);
    if (--coroutines_ == 0) ended_.NotifyAll();
  });
}

boost::asio::awaitable<void> ApiServer::Impl::Accept() {
  smtp::Timer pause(executors_[0]);
  for (size_t turn = 0; acceptor_.is_open(); ++turn) {
    const boost::asio::any_io_executor executor = executors_[turn % executors_.size()];
    auto socket = std::make_shared<ApiSocket>(executor);
    auto [error] = co_await acceptor_.async_accept(*socket, smtp::NoThrow());
    if (!acceptor_.is_open() || error == boost::asio::error::connection_aborted) continue;
    if (error) {
      Log(LogLevel::kWarn, "accept_failed", {{"status", error.message()}});
      pause.expires_after(absl::ToChronoNanoseconds(kApiAcceptPause));
      auto [cancelled] = co_await pause.async_wait(smtp::NoThrow());
      (void)cancelled;  // Nobody cancels it.
      continue;
    }
    size_t open = 0;
    {
      MutexLock lock(mutex_);
      open = coroutines_ - 1;
    }
    if (open >= settings_.connections_max + kApiRefusalsMax) continue;
    Spawn(executor, Serve(std::move(socket), open >= settings_.connections_max));
  }
}

boost::asio::awaitable<std::optional<smtp::ClientFacts>> ApiServer::Impl::Identify(
    std::shared_ptr<ApiSocket> socket) {
  boost::system::error_code error;
  const smtp::Endpoint peer = smtp::FromAsio(socket->remote_endpoint(error));
  smtp::ClientFacts client;
  client.address = peer.address;
  client.port = peer.port;
  if (!error) client.listener = smtp::FromAsio(socket->local_endpoint(error));
  if (error) co_return std::nullopt;
  const std::vector<Network>& proxies = settings_.proxy_from;
  if (proxies.empty()) co_return client;
  const auto has_peer = [&peer](const Network& network) { return Covers(network, peer.address); };
  if (std::none_of(proxies.begin(), proxies.end(), has_peer)) co_return std::nullopt;
  const absl::StatusOr<smtp::ProxyHeader> header =
      co_await smtp::ReadProxyHeader(socket, kApiProxyHeaderTimeout);
  if (!header.ok()) co_return std::nullopt;
  client.unnamed = header->client == smtp::ProxyHeader::Client::kUnknown;
  if (header->client == smtp::ProxyHeader::Client::kNamed) {
    client.address = header->source.address;
    client.port = header->source.port;
  }
  co_return client;
}

boost::asio::awaitable<void> ApiServer::Impl::Serve(std::shared_ptr<ApiSocket> socket,
                                                    bool over_limit) {
  const std::optional<smtp::ClientFacts> client = co_await Identify(socket);
  if (!client) co_return;
  const std::string key = ApiClientKey(client->address);
  const boost::asio::any_io_executor executor = socket->get_executor();
  std::shared_ptr<ApiConnection> connection;
  {
    MutexLock lock(mutex_);
    if (stopping_) co_return;
    size_t& of_client = by_client_[key];
    if (settings_.evicts_idlest) {
      if (connections_.size() >= settings_.connections_max) EvictIdlest();
      over_limit = false;
    } else if (of_client >= settings_.connections_per_client_max) {
      if (of_client >= settings_.connections_per_client_max + kApiRefusalsMax) co_return;
      over_limit = true;
    }
    ApiConnection::Parts parts{settings_, clock_, tls_, *service_, memory_, executor};
    if (workers_) parts.workers = workers_->get_executor();
    connection = std::make_shared<ApiConnection>(
        parts, smtp::MakeTcpStream(std::move(*socket), ApiStreamOptions()), *client, over_limit);
    ++of_client;
    connections_.emplace(connection, executor);
  }
  service_->CountConnections(1);
  try {
    co_await connection->Run();
  } catch (const std::exception& error) {
    // A bug in a page costs its connection, not the node.
    Log(LogLevel::kError, "http_server", {{"text", error.what()}});
  }
  service_->CountConnections(-1);
  MutexLock lock(mutex_);
  connections_.erase(connection);
  if (--by_client_[key] == 0) by_client_.erase(key);
}

void ApiServer::Impl::EvictIdlest() {
  const auto idlest = std::min_element(
      connections_.begin(), connections_.end(),
      [](const auto& a, const auto& b) { return a.first->last_used() < b.first->last_used(); });
  PostToConnection(idlest->first, idlest->second, &ApiConnection::Abort);
  connections_.erase(idlest);
}

void ApiServer::Impl::ForEachConnection(void (ApiConnection::*method)()) {
  MutexLock lock(mutex_);
  for (const auto& [connection, executor] : connections_) {
    PostToConnection(connection, executor, method);
  }
}

bool ApiServer::Impl::WaitForCoroutines(absl::Duration timeout) {
  const absl::Duration until = clock_.SinceBoot() + timeout;
  MutexLock lock(mutex_);
  while (coroutines_ > 0 && clock_.SinceBoot() < until) {
    ended_.WaitFor(mutex_, std::chrono::milliseconds(100));
  }
  return coroutines_ == 0;
}

void ApiServer::Impl::Stop(absl::Duration deadline) {
  if (service_ == nullptr) return;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
  }
  boost::asio::post(executors_[0], [self = shared_from_this()] {
    boost::system::error_code error;
    self->acceptor_.close(error);
  });
  ForEachConnection(&ApiConnection::Stop);
  if (!WaitForCoroutines(deadline)) {
    service_->CancelHandlers();
    ForEachConnection(&ApiConnection::Abort);
    WaitForCoroutines(absl::InfiniteDuration());
  }
  if (workers_) workers_->join();
}

ApiServer::ApiServer(const HttpListenerOptions& settings, const Clock& clock,
                     std::vector<boost::asio::any_io_executor> executors,
                     const smtp::TlsSource* tls)
    : impl_(std::make_shared<Impl>(settings, clock, std::move(executors), tls)) {}
ApiServer::~ApiServer() = default;

absl::Status ApiServer::Bind() { return impl_->Bind(); }
smtp::Endpoint ApiServer::bound() const { return impl_->bound(); }
void ApiServer::Start(HttpService& service) { impl_->Start(service); }
void ApiServer::Stop(absl::Duration deadline) { impl_->Stop(deadline); }

}  // namespace holdfast::node
