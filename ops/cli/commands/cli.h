// ops/cli/commands/cli.h
// The admin command line, `holdfast`: nouns with verbs, each a call of the admin service
// (but for `cert`, which works on files alone). main.cc hands it the process' arguments and
// streams; tests hand it their own.
//
// Exit codes: 0 done; 1 refused or failed; 2 wrong usage; 3 the node cannot be reached; 4 a
// comparison has found a difference.
// Threads: one. Limits: --timeout for the whole command.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "ops/cli/core/streams.h"

namespace CLI {
class App;
}

namespace holdfast::cli {

// `arguments` without the program's name.
int RunCli(const std::vector<std::string>& arguments, const Streams& streams);

// Calls `inspect` with the tree of all commands and options, and runs none of them.
void InspectCommands(const std::function<void(CLI::App&)>& inspect);

}  // namespace holdfast::cli
