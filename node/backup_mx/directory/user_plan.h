// node/backup_mx/directory/user_plan.h
// Decides which user records change when a directory has been read.
//
//   the name's record                           the directory lists it      it does not
//   none                                        is created
//   a local user, or another directory's        stays, with a note          stays
//   one that no other directory lists any more  is taken over               stays
//   this directory's                            is updated and resumed      is suspended
//
// Limits and suspensions by an operator are kept. If another entry takes the name, after an absence
// or with none of its addresses, the user counts as newly added, which ends its API keys.
//
// Threads: a pure function.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/backup_mx/directory/directory_content.h"
#include "node/config/settings.h"
#include "node/replication/records/record_store.h"
#include "proto/directory.pb.h"

namespace holdfast::node {

struct UserPlan {
  std::vector<RecordEdit> edits;  // Suspensions first.
  admin::DirectoryCounts counts;
  std::vector<std::string> added;
  std::vector<std::string> removed;
  uint64_t resumed = 0;  // Of those in `added`.
  std::string doubt;     // Why the read looks incomplete; empty if it does not.
};

// Adds to the notes of `content`.
UserPlan PlanDirectoryUsers(const std::string& directory, const PolicySettings& policy,
                            const RecordSnapshot& records, absl::Time now,
                            DirectoryContent* content);

}  // namespace holdfast::node
