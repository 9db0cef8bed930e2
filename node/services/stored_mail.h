// node/services/stored_mail.h
// StoredMail reads a message's stored content. Bodies that are damaged or missing on this node are
// first fetched from another node, as for a delivery attempt.
// Threads:  any that may wait. Lifetime: everything in Parts outlives it and the apply context.
// Errors:   of Read(): kUnavailable: not now; kDataLoss: no node has it.
// Limits:   memory for one body.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <string_view>

#include "base/clock.h"
#include "base/status.h"
#include "node/admin/node_backend.h"
#include "node/groups/groups.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class StoredMail {
 public:
  struct Parts {
    raft::GroupHost& host;
    const raft::Store& store;
    Groups& groups;
    const Clock& clock;
  };
  explicit StoredMail(const Parts& parts) : parts_(parts) {}

  // Passes the content in pieces, until `take` returns false.
  absl::Status Read(const FoundMessage& message, absl::Time deadline,
                    const std::function<bool(std::string_view piece)>& take) const;
  // The same for content that kept copies share.
  absl::Status Read(GroupId group, const queue::rows::SharedContentRow& content,
                    absl::Time deadline,
                    const std::function<bool(std::string_view piece)>& take) const;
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
