// ops/cli/provision/new_nodes.h
// Completes the nodes that `cluster grow` and `cluster replace` are given: their ids, and what they
// inherit. A node that an earlier run has announced gets the same id again.
// Threads: pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ops/cli/setup/grow_plan.h"
#include "proto/admin.pb.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

struct NewNodeArguments {
  uint64_t replaces = 0;  // For `cluster replace`: the member that the one new node replaces.
  std::vector<std::string> nodes;
  std::vector<std::string> store_only;  // For `cluster grow`: ids or names.
  bool replacement_store_only = false;
};

absl::StatusOr<std::vector<NewNode>> ReadNewNodes(const NewNodeArguments& arguments,
                                                  const admin::ClusterStatusResponse& cluster,
                                                  const admin::MemberListResponse& members);

// Adds the settings of a node that is about to join with `node_file`, unless it needs none.
void AddJoinSettings(const admin::MemberListResponse& members, const NewNode& fresh,
                     const std::string& node_file, admin::MemberSetRequest* request);

}  // namespace holdfast::cli
