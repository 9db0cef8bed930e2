// ops/cli/commands/ssh_options.h
// The options of the commands that reach the nodes' machines over ssh.
// Threads: one.
#pragma once

#include <CLI/CLI.hpp>

#include "ops/cli/remote/ssh_host.h"

namespace holdfast::cli {

// Adds --ssh-user and --ssh-command, which require the option `needed` unless that is null.
void AddSshOptions(CLI::App* command, SshOptions* options, CLI::Option* needed);

}  // namespace holdfast::cli
