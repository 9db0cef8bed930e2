// node/admin_services.h
// AdminServices owns the administrative interfaces of a node: the console, /metrics, the health
// checks, and the gRPC services of the admin socket. A new gRPC service is added in AddServices().
//
// Threads:  the thread that starts the node, in the order of declaration.
// Lifetime: destroy it after the node's shutdown, and before its components.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "node/admin/bridge/rpc_bridge.h"
#include "node/admin/core/admin_service.h"
#include "node/admin/core/node_status.h"
#include "node/admin/core/queue_handlers.h"
#include "node/admin/core/web_call.h"
#include "node/admin/doctor/doctor.h"
#include "node/admin/maintenance/maintenance_service.h"
#include "node/admin/maintenance/nightly_backup.h"
#include "node/admin/maintenance/scrubber.h"
#include "node/admin/overview/overview_cache.h"
#include "node/backup_mx/directory/directory_sync.h"
#include "node/backup_mx/readiness/readiness.h"
#include "node/bulk_services.h"
#include "node/http/api_server/api_server.h"
#include "node/http/monitor/dashboard_auth.h"
#include "node/http/monitor/monitor_pages.h"
#include "node/node_components.h"

namespace holdfast::node {

class AdminServices {
 public:
  explicit AdminServices(NodeComponents& node) : node_(node) {}

  // Binds the HTTP listeners, except that of the API.
  absl::Status Bind();
  // Starts them. They answer while the node is still starting, and until it has drained.
  void ServeHttp();
  // Call once. Until then, acme_addresses answer 503. `find` runs on an io thread.
  void AnswerAcmeChallenges(FindAcmeChallenge find);
  // Creates the gRPC services and the metrics, and has `bulk` serve. Call once the groups run.
  void Start(BulkServices& bulk);
  // Opens the admin socket, which must be free.
  absl::Status ServeGrpc();
  // See member_duty.h. Call after Start().
  absl::Status ReportChangedNodeFile(const std::function<bool()>& give_up) const;

  // The dashboard's address, or "off". From any thread, after Bind().
  const std::string& HttpAddress() const { return http_address_; }

 private:
  struct HttpListener {
    std::unique_ptr<HttpService> pages;
    std::unique_ptr<ApiServer> server;
  };

  // Appends to `listeners_`. `tls` is null for plain HTTP.
  absl::Status BindHttp(const char* setting, const HttpListenerOptions& options,
                        std::unique_ptr<HttpService> pages, const smtp::TlsSource* tls = nullptr);
  absl::Status BindConsole(HttpSources sources, const smtp::TlsSource* tls);
  std::string StatusJson();
  void AddMetrics();
  void AddServices();
  // `console_url_`, with this node's name in place of a shared one if a browser can use that.
  std::string OwnConsoleUrl() const;
  void AddAccounts();
  void AddBackups(const MaintenanceParts& maintenance);
  std::vector<Problem> SharedProblems() const;
  void AddDoctor();
  void AddDuties();
  CallAuthorizer MakeAuthorizer() const;

  NodeComponents& node_;
  const NodeSettings& settings_ = node_.settings;
  RelayState& state_ = node_.state;
  const Clock& clock_ = node_.clock;
  // Serves operators' requests from other nodes.
  std::unique_ptr<ThreadContext> questions_context_;
  std::unique_ptr<ThreadContext> member_context_;
  std::unique_ptr<ThreadContext> maintain_context_;
  std::unique_ptr<Readiness> readiness_;
  std::unique_ptr<DirectorySync> directories_;
  std::unique_ptr<NodeStatus> status_;
  std::unique_ptr<QueueHandlers> queue_;
  std::unique_ptr<Doctor> doctor_;
  std::unique_ptr<OverviewCache> overview_;
  std::unique_ptr<Scrubber> scrubber_;
  std::unique_ptr<NightlyBackup> nightly_backup_;
  std::unique_ptr<DashboardAuth> dashboard_auth_;
  WebAuthenticator authenticate_web_;  // Set by AddServices().
  std::unique_ptr<const MaintenanceParts> maintenance_;
  RpcBridge bridge_{settings_.admin, clock_};
  std::vector<HttpListener> listeners_;
  std::string http_address_ = "off";
  std::string console_url_;           // Empty without a console.
  FindAcmeChallenge find_challenge_;  // Set before `answers_challenges_`.
  std::atomic<bool> answers_challenges_{false};
  std::vector<std::unique_ptr<grpc::Service>> services_;
  std::unique_ptr<AdminService> admin_;
  std::atomic<bool> answers_{false};  // Start() has created what the pages read.
  std::atomic<bool> caught_up_{false};
};

}  // namespace holdfast::node
