// ops/cli/setup/node_program.h
// The holdfastd that was installed, or built, together with this program.
// Threads: any; the calls block.
#pragma once

#include <string>

namespace holdfast::cli {

// The node file that the systemd service uses.
inline constexpr const char* kServiceConfig = "/etc/holdfast/node.textproto";

std::string NodeProgram();
// Runs `holdfastd --check`, which prints any errors to standard error.
bool IsNodeFileRight(const std::string& config);
// Runs `holdfastd stored-settings` (node/runtime/store/stored_settings.h). Empty after an error,
// which it prints.
std::string ReadStoredSettings(const std::string& data_dir);

}  // namespace holdfast::cli
