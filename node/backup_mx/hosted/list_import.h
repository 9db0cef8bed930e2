// node/backup_mx/hosted/list_import.h
// Replaces one list of a hosted domain by the entries of a file (RecipientsImport of
// proto/hosted.proto). The readers of node/lists read it, and a ListLoad checks and stores it.
// Threads: blocks, so use a gRPC thread.
// Errors:  those of ListLoad. kAborted: the list has changed since the dry run. Invalid lines are
//          problems in the response.
#pragma once

#include <memory>

#include "node/backup_mx/hosted/domain_editor.h"

namespace holdfast::node {

absl::Status ImportList(TableStore& tables, const std::shared_ptr<const PolicySnapshot>& policy,
                        const HostedCall& call, const admin::RecipientsImportRequest& request,
                        admin::RecipientsImportResponse* response);

}  // namespace holdfast::node
