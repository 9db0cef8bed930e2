// node/bulk_services.h
// BulkServices owns what bulk senders use: the HTTP API, mailings, suppression, feedback and
// webhooks. A new route of the HTTP API is added in Serve().
//
// Threads:  Tick() from the ticker, AddMailingsTo() from any; the rest from the thread that starts
//           the node, in the order of declaration. StopRequests() and Stop() are safe at any stage.
// Lifetime: all arguments outlive Stop(). Destroy it before the io contexts.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <memory>
#include <optional>
#include <vector>

#include "node/admin/services/feedback_services.h"
#include "node/bulk/mailing/mailings.h"
#include "node/http/api_server/api_server.h"
#include "node/http/api_server/api_service.h"
#include "node/node_parts.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

class BulkServices {
 public:
  BulkServices(const NodeSettings& settings, RelayState& state, const Clock& clock)
      : settings_(settings), state_(state), clock_(clock) {}

  // Binds the port of the HTTP API, if the node file has one.
  absl::Status Bind(IoPool& io, Certificates& certificates);
  // Call before the groups start.
  void Start(const NodeParts& node);
  // Starts answering HTTP requests, and appends the gRPC services for the admin socket.
  void Serve(std::vector<std::unique_ptr<grpc::Service>>* services);
  void Tick();
  void AddMailingsTo(admin::OverviewResponse* overview) const;
  // Accepts no more HTTP requests, and lets those in progress finish.
  void StopRequests();
  // Call while the groups still work.
  void Stop();

 private:
  void MakeApiService();

  const NodeSettings& settings_;
  RelayState& state_;
  const Clock& clock_;
  std::optional<NodeParts> node_;  // Set by Start().
  std::unique_ptr<ApiService> api_;
  std::unique_ptr<SuppressionFrontend> suppression_;
  std::unique_ptr<Mailings> mailings_;
  std::unique_ptr<FeedbackServices> feedback_;
  std::unique_ptr<ApiServer> api_server_;  // Null if the node file has no `api`.
};

}  // namespace holdfast::node
