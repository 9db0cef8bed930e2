#include "node/admin/services/diagnostic_services.h"

#include <grpcpp/impl/service_type.h>

#include "node/admin/services/audit_service.h"
#include "node/admin/services/content_service.h"
#include "node/admin/services/explain_service.h"
#include "node/admin/services/history_service.h"
#include "node/admin/services/route_service.h"

namespace holdfast::node {

void AddDiagnosticServices(const DiagnosticParts& parts,
                           std::vector<std::unique_ptr<grpc::Service>>* services) {
  Groups& groups = parts.relay.groups();
  const StoredMail mail({parts.host, parts.store, groups, parts.clock,
                         UnsubscribeUrlsOf(parts.relay.queues(), parts.policy, parts.level)});
  const RouteExplainer explainer({parts.relay.queues(), parts.apply, parts.policy, parts.dkim,
                                  parts.records, parts.clock, parts.node});
  const FreshRows fresh({groups, parts.room, parts.clock, parts.node});
  services->push_back(
      MakeRouteService({parts.relay.queues(), parts.policy, parts.clock, parts.node}));
  services->push_back(MakeHistoryService({parts.history, fresh, parts.relay.queues().size(),
                                          parts.rejections, parts.policy, parts.clock}));
  services->push_back(MakeAuditService({parts.relay.control(), parts.clock, fresh}));
  const MailImport::Parts import{
      {groups, parts.room, parts.clock, parts.node, parts.relay.queues().size()},
      parts.policy,
      parts.health,
      [&relay = parts.relay] { return relay.submit().NextQueueId(); },
      parts.compress_bodies,
      parts.store.identity().cluster_id};
  services->push_back(
      MakeContentService({parts.queue, mail, groups, parts.level, parts.clock, import}));
  services->push_back(MakeExplainService(
      {parts.queue, explainer, mail, groups, parts.room, parts.questions, parts.clock},
      parts.room.gate()));
}

}  // namespace holdfast::node
