// node/admin/maintenance/body_repair.h
// BodyRepair deals with one body that a scrub could not read. It has the body fetched from another
// node, holds the message if no node has it, and releases the message when the body is back.
// Threads:  one that may block.
// Lifetime: the parts outlive it, and the store outlives the apply context.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "proto/maintenance.pb.h"
#include "queue/state/queue_types.h"
#include "raft/host/group_host.h"
#include "raft/storage/store.h"

namespace holdfast::node {

class BodyRepair {
 public:
  struct Parts : NodeEnv {
    raft::Store& store;
    raft::GroupHost& host;
    std::function<bool()> cancelled;  // Ends the wait for other nodes.
  };
  enum class Result {
    kIntact,
    kGone,     // Nothing needs the body any more.
    kPending,  // Call again later.
  };

  explicit BodyRepair(Parts parts) : parts_(std::move(parts)) {}

  // For the arguments of a queue::OwnedBodyVisitor.
  admin::DamagedBody Describe(GroupId group, const std::string& row_key,
                              const queue::BodyRef& ref) const;
  // Updates `body`. Without `fetch` it only checks whether the body is still damaged.
  Result Try(admin::DamagedBody& body, bool fetch);

 private:
  absl::Status Fetch(const admin::DamagedBody& body);
  // Holds the message, or releases it if it is held because of its content. False: try again.
  bool SetHeld(admin::DamagedBody& body, bool held);

  const Parts parts_;
};

raft::BodyKey KeyOfDamaged(const admin::DamagedBody& body);
// ASCII of a bounded length, for admin::NodeScrub.
std::string ScrubText(std::string_view text);

}  // namespace holdfast::node
