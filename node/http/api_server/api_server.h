// node/http/api_server/api_server.h
// ApiServer is one HTTP listener, with its connections and worker threads. It runs the HTTP API,
// the console, metrics, health checks and ACME challenges, each with its own HttpService.
//
//   ApiServer server(settings, clock, executors, tls);
//   server.Bind(); ... server.Start(service); ... server.Stop(deadline);
//
// Threads:  the methods from the thread that starts and stops the node. Connections are spread over
//           the executors, which must run from Start() until Stop() has returned.
// Lifetime: the constructor's arguments outlive it, and the service outlives Stop().
// Limits:   HttpListenerOptions. A connection beyond them gets 503, or evicts another. While
//           kApiRefusalsMax are being refused, further ones are closed.
#pragma once

#include <absl/time/time.h>

#include <boost/asio/any_io_executor.hpp>
#include <cstddef>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/status.h"
#include "node/http/api_server/http_service.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/stream/tls_context.h"

namespace holdfast::node {

inline constexpr size_t kApiRefusalsMax = 64;

class ApiServer {
 public:
  // `tls` is null for plain HTTP.
  ApiServer(const HttpListenerOptions& settings, const Clock& clock,
            std::vector<boost::asio::any_io_executor> executors, const smtp::TlsSource* tls);
  ~ApiServer();

  // Connections wait in the kernel's backlog until Start().
  absl::Status Bind();
  smtp::Endpoint bound() const;
  void Start(HttpService& service);
  // Stops accepting, closes idle connections, and waits for the requests in progress. After
  // `deadline` it cuts their connections, and waits only for handlers that are running.
  void Stop(absl::Duration deadline);

 private:
  class Impl;
  const std::shared_ptr<Impl> impl_;
};

}  // namespace holdfast::node
