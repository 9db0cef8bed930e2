// ops/cli/provision/ssh_steps.h
// The steps that commands carry out on the nodes' machines over ssh. Each can be repeated after an
// interruption.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ops/cli/core/session.h"
#include "ops/cli/remote/ssh_host.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {

// Checks, without changing it, that the machine can become node `node_id`. If that `has_begun`, the
// machine must still have its files.
absl::Status CheckNewMachine(const SshHost& host, uint64_t node_id, const std::string& directory,
                             bool gets_package, bool has_begun);

// Does nothing if `package` is empty.
bool InstallOnMachine(Session& session, const SshHost& host, uint64_t node_id,
                      const std::string& package);

// Runs `holdfast setup` with the bundle.
bool SetUpMachine(Session& session, const SshHost& host, const admin::Bundle& bundle);

// Waits, until the session's deadline, for `nodes` to vote in all groups and for node `replaced` to
// have left.
bool AwaitVoters(Session& session, const std::vector<NewNode>& nodes, uint64_t replaced);

// Moves the CA files in the host's directory `from`, if there are any, into the local directory
// `to`. They are deleted only once the copy is on disk. Returns whether they were moved.
absl::StatusOr<bool> MoveAuthority(const SshHost& host, const std::string& from,
                                   const std::string& to);

}  // namespace holdfast::cli
