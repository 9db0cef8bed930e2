// node/bulk_services.h
// BulkServices owns what bulk senders use: the HTTP API, mailings, suppression, feedback and
// webhooks. A new route of the HTTP API is added in Serve().
//
// Threads:  AddMailingsTo() from any; the rest from the thread that starts the node, in the order
//           of declaration.
// Lifetime: destroy it after the node's shutdown, and before its components.
#pragma once

#include <grpcpp/impl/service_type.h>

#include <memory>
#include <vector>

#include "node/admin/services/feedback_services.h"
#include "node/bulk/mailing/mailings.h"
#include "node/bulk/templates/template_store.h"
#include "node/http/api_server/api_server.h"
#include "node/http/api_server/api_service.h"
#include "node/node_components.h"
#include "node/outbound/suppression/suppression_frontend.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

class BulkServices {
 public:
  explicit BulkServices(NodeComponents& node) : node_(node) {}

  // Binds the port of the HTTP API, if the node file has one.
  absl::Status Bind();
  // Call before the groups start.
  void Start();
  // Starts answering HTTP requests, and appends the gRPC services for the admin socket.
  void Serve(std::vector<std::unique_ptr<grpc::Service>>* services);
  void AddMailingsTo(admin::OverviewResponse* overview) const;

 private:
  void MakeApiService();

  NodeComponents& node_;
  const NodeSettings& settings_ = node_.settings;
  RelayState& state_ = node_.state;
  const Clock& clock_ = node_.clock;
  std::unique_ptr<SuppressionFrontend> suppression_;
  std::unique_ptr<TemplateStore> templates_;
  std::unique_ptr<ApiService> api_;
  std::unique_ptr<Mailings> mailings_;
  std::unique_ptr<FeedbackServices> feedback_;
  std::unique_ptr<ApiServer> api_server_;  // Null if the node file has no `api`.
};

}  // namespace holdfast::node
