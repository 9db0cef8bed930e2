#include "node/admin/services/feedback_services.h"

#include <grpcpp/impl/service_type.h>

#include "node/admin/services/webhook_service.h"
#include "node/http/webhooks/events_route.h"
#include "node/replication/env/node_health.h"
#include "node/runtime/history/history.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDescribeCatchUpTimeout = absl::Milliseconds(200);
constexpr size_t kDescribedEventsMax = 5000;

// False if the history has nothing about the recipient.
bool CopyFromHistory(const History& history, command::Feedback& feedback) {
  const std::shared_ptr<const HistoryStore> store = history.store();
  if (store == nullptr) return false;
  const absl::StatusOr<HistoryStore::Message> message =
      store->ReadMessage(feedback.queue_id(), kDescribedEventsMax);
  if (!message.ok()) return false;
  for (const admin::MailEvent& event : message->events) {
    if (event.queue_id() != feedback.queue_id() || event.type() != "accepted") continue;
    for (const std::string& address : event.recipients()) {
      if (AddressHash(address) == feedback.address_hash()) feedback.set_address(address);
    }
    feedback.set_sender(event.sender());
    feedback.set_message_id(event.message_id());
    feedback.set_campaign(event.campaign());
    *feedback.mutable_tags() = event.tags();
    feedback.set_metadata(event.metadata());
    return true;
  }
  return false;
}

// Feedback takes effect without the history; its event then has fewer details.
void DescribeFeedback(History* history, command::Feedback& feedback) {
  if (history == nullptr || CopyFromHistory(*history, feedback)) return;
  // A DSN can arrive before the history's next write.
  history->CatchUp(kDescribeCatchUpTimeout);
  CopyFromHistory(*history, feedback);
}

}  // namespace

FeedbackServices::FeedbackServices(const Parts& parts)
    : parts_(parts),
      recorder_({parts, [this] { return parts_.health.MayStamp(); },
                 [this](command::Feedback& one) { DescribeFeedback(parts_.history, one); }}),
      tracking_({parts, parts.suppressions, recorder_}),
      return_domains_({parts, parts.suppressions, recorder_}),
      webhooks_({parts, parts.record_store, parts.history}) {}

void FeedbackServices::AddRoutes(ApiRouter& router) const {
  AddEventsRoute(router, parts_.history, parts_.clock);
}

std::unique_ptr<grpc::Service> FeedbackServices::MakeService() const {
  return MakeWebhookService({parts_, parts_.record_store, parts_.history});
}

void FeedbackServices::Stop() {
  tracking_.Stop();
  webhooks_.Stop();
  recorder_.Stop();
}

}  // namespace holdfast::node
