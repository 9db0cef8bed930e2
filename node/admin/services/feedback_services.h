// node/admin/services/feedback_services.h
// FeedbackServices owns the parts that receive bounces, complaints, opens and clicks
// (node/outbound/feedback), and those that pass events on to applications (node/http/webhooks).
// Threads:  each part documents its own rules.
// Lifetime: everything in Parts outlives Stop(), which comes after the last session has ended.
#pragma once

#include <cstdint>
#include <memory>

#include "node/http/webhooks/webhook_sender.h"
#include "node/inbound/api/router.h"
#include "node/outbound/feedback/feedback_recorder.h"
#include "node/outbound/feedback/return_domains.h"
#include "node/outbound/feedback/tracking_recorder.h"
#include "node/replication/env/node_env.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class FeedbackServices {
 public:
  struct Parts : NodeEnv {
    RecordStore& record_store;
    Suppressions& suppressions;
    History* history = nullptr;  // Null if it is disabled.
  };

  explicit FeedbackServices(const Parts& parts);

  void AddRoutes(ApiRouter& router) const;
  std::unique_ptr<grpc::Service> MakeService() const;
  void Stop();

  FeedbackRecorder& recorder() { return recorder_; }
  TrackingRecorder& tracking() { return tracking_; }
  ReturnDomains& return_domains() { return return_domains_; }

 private:
  const Parts parts_;
  FeedbackRecorder recorder_;
  TrackingRecorder tracking_;
  ReturnDomains return_domains_;
  WebhookSender webhooks_;
};

}  // namespace holdfast::node
