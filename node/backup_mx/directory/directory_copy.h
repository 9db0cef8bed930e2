// node/backup_mx/directory/directory_copy.h
// Reads a directory from this node, and brings its lists and users in the cluster up to date.
//
// Nothing changes unless all searches are complete and all lists and users are plausible. A server
// other than the first and that of the last read may only add to the copy. The lists then switch in
// one step, and the users follow. The time of the read is recorded last, so a node that dies in
// between leaves the directory due. A read is repeated if another one was stored since it began.
//
// Threads: blocks, so use a thread of its own.
// Errors:  a failure is part of the result, and is not recorded.
// Limits:  the searches at one server take at most kDirectoryReadTime.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <string>

#include "node/config/directory_settings.h"
#include "node/replication/env/node_env.h"
#include "node/replication/records/record_store.h"
#include "node/replication/tables/table_store.h"
#include "proto/directory.pb.h"

namespace holdfast::node {

class PolicySnapshot;

inline constexpr absl::Duration kDirectoryReadTime = absl::Minutes(3);

struct DirectoryCopyParts : NodeEnv {
  RecordStore& record_store;
  TableStore& tables;
};

struct DirectoryCopyResult {
  admin::DirectorySyncResponse response;
  bool try_elsewhere = false;  // The failure may be this node's own.
};

DirectoryCopyResult CopyDirectory(const DirectoryCopyParts& parts,
                                  const admin::DirectorySyncRequest& request,
                                  const std::string& actor,
                                  const std::function<bool()>& is_stopping);

// kNotFound: the policy has none of this name.
absl::StatusOr<const DirectorySettings*> FindDirectory(const PolicySnapshot& policy,
                                                       const std::string& name);
// Of everything in the cluster that decides what a read stores.
uint32_t DirectoryChecksum(const DirectorySettings& directory, const DirectoryCopyParts& parts);
void SetDirectoryTime(absl::Time time, google::protobuf::Timestamp* out);

}  // namespace holdfast::node
