// node/daemon.h
// The process around a Node: file modes, data directory, privileges, signals, systemd.
// Threads: call one of these once, from main, before any other thread exists.
#pragma once

#include <string>
#include <string_view>

#include "node/config/config_reader.h"
#include "node/config/settings.h"
#include "node/http/console/console_files.h"
#include "node/replication/control/feature_level.h"

namespace holdfast::node {

inline constexpr int kRestartExitCode = 75;  // EX_TEMPFAIL.

// Runs until SIGTERM or SIGINT. 0: stopped; 1: fatal at run time, or an address is in use or
// missing; 2: the configuration can't be used here (a data directory that is locked or of another
// format); 75: an operator requested a restart. `config` was read from `config_text`, which
// came from `config_file`. That file is read again on SIGHUP; it is empty when there is none.
// `levels`: what the build speaks.
int RunDaemon(const ConfigResult<NodeSettings>& config, const std::string& config_text,
              const std::string& config_file, LevelRange levels,
              std::span<const ConsoleFile> console_files);

// For a process that is about to exit: tells the peers in `settings` why it cannot start, if its
// certificate and its peer port allow that. It gives up root, and takes two seconds at most.
void ReportFailedStart(const NodeSettings& settings, LevelRange levels, std::string_view reason);

}  // namespace holdfast::node
