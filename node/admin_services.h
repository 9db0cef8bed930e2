// node/admin_services.h
// AdminServices owns the administrative interfaces of a node: the dashboard, /metrics, the health
// checks, and the gRPC services of the admin socket. A new gRPC service is added in AddServices().
//
// Threads:  Tick() from the ticker; the rest from the thread that starts the node, in the order of
//           declaration. Tick(), SetStopping() and Stop() are safe at any stage.
// Lifetime: all arguments outlive Stop(), which needs running io contexts. Destroy it before them.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/admin/core/admin_service.h"
#include "node/admin/core/node_backend.h"
#include "node/admin/doctor/doctor.h"
#include "node/admin/maintenance/nightly_backup.h"
#include "node/admin/maintenance/scrubber.h"
#include "node/admin/overview/overview_cache.h"
#include "node/bulk_services.h"
#include "node/http/monitor/dashboard_auth.h"
#include "node/http/monitor/http_server.h"
#include "node/node_parts.h"

namespace holdfast::node {

class AdminServices {
 public:
  AdminServices(const NodeSettings& settings, RelayState& state, IoPool& io, const Clock& clock)
      : settings_(settings), state_(state), io_(io), clock_(clock) {}

  // Starts the HTTP servers, which answer while the node is still starting.
  absl::Status ServeHttp(Logins& logins);
  // Creates the gRPC services and the metrics, and has `bulk` serve. Call once the groups run.
  void Start(const NodeParts& node, BulkServices& bulk);
  // Opens the admin socket, which must be free.
  absl::Status ServeGrpc();
  // Updates the gRPC health service and /readyz/caught-up.
  void Tick();
  // The gRPC health service reports NOT_SERVING; calls are still answered.
  void SetStopping();
  void Stop();

  // The dashboard's address, or "off". From any thread, after ServeHttp().
  std::string HttpAddress() const;

 private:
  // Does nothing if there is no address. The caller leaves `ready` in `sources` unset.
  absl::Status StartHttp(const char* setting, const std::optional<SocketAddress>& address,
                         HttpSources sources, std::unique_ptr<HttpServer>* server);
  std::string StatusJson();
  void AddMetrics();
  void AddServices();
  void AddBackups();
  void AddDoctor();
  FreshRows MakeFreshRows() const;

  const NodeSettings& settings_;
  RelayState& state_;
  IoPool& io_;
  const Clock& clock_;
  std::optional<NodeParts> node_;  // Set by Start(), before `backend_answers_`.
  // Serves operators' requests from other nodes.
  std::unique_ptr<ThreadContext> questions_context_;
  std::unique_ptr<NodeBackend> backend_;
  std::unique_ptr<Doctor> doctor_;
  std::unique_ptr<OverviewCache> overview_;
  std::unique_ptr<Scrubber> scrubber_;
  std::unique_ptr<NightlyBackup> nightly_backup_;
  std::unique_ptr<DashboardAuth> dashboard_auth_;
  std::unique_ptr<HttpServer> http_;
  std::unique_ptr<HttpServer> ready_http_;                // For load balancers.
  std::vector<std::unique_ptr<grpc::Service>> services_;  // In addition to backend_'s service.
  std::unique_ptr<AdminService> admin_;
  std::atomic<bool> backend_answers_{false};
  std::atomic<bool> admin_started_{false};
  std::atomic<bool> caught_up_{false};
};

}  // namespace holdfast::node
