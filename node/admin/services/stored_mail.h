// node/admin/services/stored_mail.h
// StoredMail reads a message's stored content. Bodies that are damaged or missing on this node are
// first fetched from another node, as for a delivery attempt. A message of a mailing is rendered.
// Threads:  any that may wait. Lifetime: everything in Parts outlives it and the apply context.
// Errors:   of Read(): kUnavailable: not now; kDataLoss: no node has it.
// Limits:   memory for one body, or for one template and its message.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/status.h"
#include "node/admin/core/queue_handlers.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class FeatureLevel;
class PolicyHolder;
class QueueGroups;

// The value of {{unsubscribe_url}} in a message of a mailing; empty if it has none.
using UnsubscribeUrls = std::function<absl::StatusOr<std::string>(const queue::MessageView&)>;
// Gives the URLs that attempts use. The arguments outlive the result.
UnsubscribeUrls UnsubscribeUrlsOf(QueueGroups& queues, const PolicyHolder& policy);

class StoredMail {
 public:
  struct Parts : NodeEnv {
    raft::GroupHost& host;
    const raft::Store& store;
    UnsubscribeUrls unsubscribe_url;
  };
  explicit StoredMail(const Parts& parts) : parts_(parts) {}

  // Passes the content in pieces, until `take` returns false.
  absl::Status Read(const FoundMessage& message, absl::Time deadline,
                    const std::function<bool(std::string_view piece)>& take) const;
  // The same for content that kept copies share, or that a MailSelection has found waiting.
  absl::Status Read(GroupId group, const queue::rows::SharedContentRow& content,
                    absl::Time deadline,
                    const std::function<bool(std::string_view piece)>& take) const;
  // The size of what Read() passes.
  absl::StatusOr<uint64_t> Size(const FoundMessage& message, absl::Time deadline) const;
  absl::StatusOr<uint64_t> Size(GroupId group, const queue::rows::SharedContentRow& content,
                                absl::Time deadline) const;
  // The header section with its empty line.
  absl::Status ReadHeader(const FoundMessage& message, absl::Time deadline,
                          std::string* header) const;

 private:
  // Whether the rows still refer to the content.
  using IsNeeded = std::function<bool(const queue::TablesReader&)>;

  absl::Status ReadBodies(GroupId group,
                          const google::protobuf::RepeatedPtrField<queue::rows::BodyRefRow>& bodies,
                          const IsNeeded& is_needed, absl::Time deadline,
                          const std::function<bool(std::string_view piece)>& take) const;
  absl::StatusOr<raft::Body> ReadBody(const raft::BodyRef& ref, const IsNeeded& is_needed,
                                      absl::Time deadline) const;

  const Parts parts_;
};

}  // namespace holdfast::node
