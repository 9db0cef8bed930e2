// node/http/monitor/http_server.h
// HttpServer shows the node to monitoring and to people, over plain HTTP and read-only:
//
//   /               the page that people open: its first screen says whether mail flows
//   /overview.json  what it shows, admin.OverviewResponse; not for everybody (page_visit.h)
//   /status.json    admin.StatusResponse         /healthz  200 while the process works
//   /metrics        Prometheus text              /readyz   200 while mail is accepted, or 503 + why
//
// Without metrics_text and status_json there are only /healthz and /readyz: for a load balancer.
//
// Threads:  its coroutines run on the io context given; Start() and Stop() are called there or
//           before it runs. The sources below are called on that context: they must not block, so
//           they answer from something published, not by asking another context.
// Lifetime: whoever owns the io context keeps it running until Stop()'s work is done, or destroys
//           it; `sources` outlive it.
// Limits:   http_connections_max connections (a further one closes the one idle for longest),
//           http_timeout for each request and answer, 16 KiB of header (431), no request bodies.
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "node/config/settings.h"
#include "node/http/monitor/page_visit.h"

namespace boost::asio {
class io_context;
}

namespace holdfast::node {

struct HttpSources {
  // Both or none.
  std::function<std::string()> metrics_text;
  std::function<std::string()> status_json;
  // May be left out: then there is no /queue.json.
  std::function<std::string()> queue_json;
  // OK, or the reason why the node does not accept mail.
  std::function<absl::Status()> ready;
  // AdminJson() of an OverviewResponse; empty: the node has yet to learn how things are. May be
  // left out: then the page has nothing to show.
  std::function<std::string()> overview_json = nullptr;
  // Who may see that. May be left out: then people at this machine may.
  std::function<PageAnswer(const PageVisit&)> may_view = nullptr;
  // For /readyz/caught-up: whether the replicas have caught up once since the node started.
  std::function<bool()> caught_up = [] { return true; };
};

struct HttpOptions {
  std::string name = "http_address";  // Of the setting, for messages.
  SocketAddress address;
  uint32_t connections_max = 64;
  absl::Duration timeout = absl::Seconds(10);
};

class HttpServer {
 public:
  static absl::StatusOr<std::unique_ptr<HttpServer>> Start(boost::asio::io_context& io,
                                                           const HttpOptions& options,
                                                           HttpSources sources);
  ~HttpServer();  // Stop().

  // In use; the options may have said 0.
  uint16_t port() const;
  // Closes the listener and every connection.
  void Stop();

 private:
  class Impl;
  explicit HttpServer(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace holdfast::node
