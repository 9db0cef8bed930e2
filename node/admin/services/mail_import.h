// node/admin/services/mail_import.h
// MailImport queues the messages that `holdfastd salvage` has written. Each gets a new queue id
// and keeps its content byte for byte. Its original id is the idempotency key of its Enqueue, so it
// is queued at most once in 30 days, through any node. docs/design/salvage.md gives the reasons.
//
// Threads:  thread-safe; Import() blocks. Lifetime: everything in Parts outlives it.
// Errors:   kInvalidArgument: the files are wrong, and nothing was queued. After any other error
//           the call can be repeated.
// Limits:   memory for the envelopes and two pieces of content.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <string>

#include "base/mutex.h"
#include "base/status.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/audit_note.h"
#include "node/inbound/api/idempotency.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_health.h"
#include "proto/looks.pb.h"
#include "proto/salvage.pb.h"

namespace holdfast::node {

// Parses and validates the request's envelope file, and merges those of other exports into it. A
// recipient remains if it remains in all of them, and a hold in any of them counts. Other files
// that are invalid, or describe other content, are ignored.
absl::StatusOr<salvage::Mail> MergeSalvagedMail(const admin::QueueImportRequest& request);

// The command for `mail`, without queue id and content.
command::Enqueue ImportedMessage(const salvage::Mail& mail, const PolicySettings& policy,
                                 absl::Time now);

class Forwarder;
class TableReader;

class MailImport {
 public:
  struct Parts : IdempotencyKeys::Parts {
    std::function<std::string()> next_queue_id;
    bool compress_bodies = true;
    std::string cluster_id;
    const TableReader& tables;
    const Forwarder& forwarder;
  };
  // Reads the next request of the call; false at the end.
  using Reader = std::function<bool(admin::QueueImportRequest*)>;

  explicit MailImport(const Parts& parts) : parts_(parts), keys_(parts_) {}

  absl::Status Import(const AdminCall& call, const Reader& read,
                      admin::QueueImportResponse* response);

 private:
  // Whether this cluster has the original message, or had it recently or at an earlier import.
  absl::StatusOr<bool> HasOriginal(const salvage::Mail& mail, absl::Time deadline) const;
  // Replaces the recipients that are aliases here by their targets, and forwards to outside ones.
  absl::Status ExpandAliases(command::Enqueue* enqueue) const;
  // Returns the new queue id.
  absl::StatusOr<std::string> Enqueue(const salvage::Mail& mail, const IdempotencyClaim& claim,
                                      const Reader& read, absl::Time deadline) const;
  // Proposes all pieces but the last, which it returns once the whole content is verified.
  absl::StatusOr<raft::Body> ProposeChunks(const salvage::Mail& mail, GroupId group,
                                           const Reader& read, absl::Time deadline,
                                           command::Enqueue* enqueue) const;
  absl::Status Propose(GroupId group, command::Command command, raft::Body body,
                       absl::Time deadline) const;
  absl::Status Audit(const AdminCall& call, const std::string& reason);

  const Parts parts_;
  const IdempotencyKeys keys_;
  Mutex mutex_;
  AuditNote audited_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
