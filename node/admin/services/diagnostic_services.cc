#include "node/admin/services/diagnostic_services.h"

#include <grpcpp/impl/service_type.h>

#include "node/admin/explain/delivery_pace.h"
#include "node/admin/services/audit_service.h"
#include "node/admin/services/content_service.h"
#include "node/admin/services/explain_service.h"
#include "node/admin/services/history_service.h"
#include "node/admin/services/route_service.h"

namespace holdfast::node {

void AddDiagnosticServices(const DiagnosticParts& parts,
                           std::vector<std::unique_ptr<grpc::Service>>* services) {
  const StoredMail mail(
      {parts, parts.host, parts.store, UnsubscribeUrlsOf(parts.relay.queues(), parts.policy)});
  const RouteExplainer explainer({parts, parts.relay.queues(), parts.dkim});
  ServePaces(parts, parts.relay.queues().shares(), parts.room.gate());
  const FreshRows fresh = FreshRowsOf(parts);
  services->push_back(MakeRouteService({parts, parts.relay.queues()}));
  services->push_back(MakeHistoryService({parts, parts.history, fresh, parts.rejections}));
  services->push_back(
      MakeAuditService({parts.relay.control(), parts.clock, fresh, parts.relay.tables().reader()}));
  const MailImport::Parts import{{parts},
                                 [&relay = parts.relay] { return relay.submit().NextQueueId(); },
                                 parts.settings.storage.compress_bodies,
                                 parts.store.identity().cluster_id,
                                 parts.relay.tables().reader(),
                                 parts.forwarder};
  services->push_back(MakeContentService({parts, parts.queue, mail, import}));
  services->push_back(MakeExplainService(
      {parts, parts.queue, explainer, mail, parts.questions, parts.settings, parts.relay.tables()},
      parts.room.gate()));
}

}  // namespace holdfast::node
