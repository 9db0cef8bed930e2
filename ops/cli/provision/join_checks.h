// ops/cli/provision/join_checks.h
// What `cluster grow`, `cluster replace` and `setup --bundle` check before and after a node joins.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "ops/cli/core/session.h"
#include "ops/cli/provision/setup_steps.h"
#include "ops/cli/remote/ssh_host.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {

// Set in the environment of `setup --bundle` by a command that makes these checks itself, over ssh.
inline constexpr const char* kJoinCheckedVariable = "HOLDFAST_JOIN_CHECKED";

// `holdfast setup --bundle FILE --dry-run`: checks that this machine can bind the node's ports and
// reach its peers. With `wait_seconds`, a connection must also arrive at its peer port.
void CheckBundleHere(Session& session, const std::string& path, int wait_seconds);

// The same checks before `setup --bundle` writes the node file `config`. They fail only if `setup`
// would start a node that cannot become ready; other problems are warnings.
bool CheckBeforeUnpacking(Steps& steps, const admin::Bundle& bundle, const std::string& config);

// Ends `setup --bundle` once the node runs: names a new node that has not started yet, or else
// waits briefly for the new voters and prints the problems that `doctor` finds. Never fails.
void CheckAfterJoining(Steps& steps);

using NodeFileWithPeers =
    std::function<std::string(const NewNode&, const std::vector<NewNode>& peers)>;

// Runs CheckBundleHere() on the machines of `nodes`: each must reach `members` and the other new
// nodes, and the node that answers must reach each. A machine without the program is skipped.
bool CheckPortsOverSsh(Session& session, const SshOptions& ssh, const std::vector<NewNode>& nodes,
                       const std::vector<NewNode>& members, const NodeFileWithPeers& node_file);

// Warns of each sending domain whose SPF record would not cover `nodes`, with a record that does.
void WarnOfSpf(Session& session, const std::vector<NewNode>& nodes);

}  // namespace holdfast::cli
