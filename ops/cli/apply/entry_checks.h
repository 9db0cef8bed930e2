// ops/cli/apply/entry_checks.h
// Passes the entries of a cluster file to the checks of node/objects, as the requests that they
// stand for, and finds repeated names.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <vector>

#include "ops/cli/apply/cluster_file.h"
#include "ops/cli/apply/cluster_state.h"

namespace holdfast::cli {

// `content` is that of `file`. Its values get the form that nodes store.
std::vector<node::ConfigProblem> CheckEntries(const ClusterFile& file,
                                              config::ClusterFile& content);

admin::UserRights RightsOf(const config::UserEntry& user);
// Without the authority.
admin::AcmeEnableRequest EnableRequestOf(const config::AcmeEntry& acme);
admin::AccessRole RoleOf(const config::AdministratorEntry& account);

// An error of node/objects, at the field of `entry` that it names.
node::ConfigProblem ProblemOf(const ClusterFile& file, const google::protobuf::Message& entry,
                              const absl::Status& error);

// The last second of a day such as "2027-11-30".
std::optional<absl::Time> EndOfDay(const std::string& day);

}  // namespace holdfast::cli
