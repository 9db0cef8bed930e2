// node/admin/services/content_service.h
// The admin service that shows and imports message content (proto/looks.proto). A request that
// cannot be recorded in the audit log is refused.
// Threads:  called on gRPC's threads, which wait here. Lifetime: everything in Parts outlives it.
#pragma once

#include <memory>

#include "base/clock.h"
#include "node/admin/core/queue_handlers.h"
#include "node/admin/services/mail_import.h"
#include "node/admin/services/stored_mail.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

struct ContentServiceParts : NodeEnv {
  const QueueHandlers& queue;
  StoredMail mail;
  MailImport::Parts import;
};

std::unique_ptr<grpc::Service> MakeContentService(const ContentServiceParts& parts);

}  // namespace holdfast::node
