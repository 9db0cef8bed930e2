// ops/cli/join_checks.h
// What `cluster grow` and `cluster replace` check before they announce a node.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <string>
#include <vector>

#include "ops/cli/remote/ssh_host.h"
#include "ops/cli/session.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {

// `holdfast setup --bundle FILE --dry-run`: checks that this machine can bind the node's ports and
// reach its peers. With `wait_seconds`, a connection must also arrive at its peer port.
void CheckBundleHere(Session& session, const std::string& path, int wait_seconds);

// Runs that on `host`, while the node that answers connects to `node`. An older program on the
// machine is not checked.
bool CheckPortsOf(Session& session, const SshHost& host, const NewNode& node,
                  const std::string& node_file);

// Warns of each sending domain whose SPF record would not cover `nodes`, with a record that does.
void WarnOfSpf(Session& session, const std::vector<NewNode>& nodes);

}  // namespace holdfast::cli
