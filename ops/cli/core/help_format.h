// ops/cli/core/help_format.h
// The layout of --help: an option has a placeholder or its choices, and its constraints follow the
// description in brackets. ops/package/command_tree.py parses this for the manual and completion.
// Threads: any.
#pragma once

namespace CLI {
class App;
}

namespace holdfast::cli {

// Subcommands that are added afterwards inherit the layout.
void UsePlainHelp(CLI::App& app);

}  // namespace holdfast::cli
