// node/admin/maintenance/installed_program.h
// Checks the program that a supervisor would start in place of this process: the file that is now
// at the path with which the process was started.
// Threads: any; CheckInstalledProgram() blocks while it runs that program.
// Errors:  kFailedPrecondition, with what to do.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace holdfast::node {

// A supervisor announces itself with HOLDFAST_SUPERVISED=1.
absl::Status CheckSupervised();

// An empty `version` matches any. `config_file` is empty if the node has none.
absl::Status CheckInstalledProgram(const std::string& version, const std::string& config_file,
                                   uint32_t feature_level);

}  // namespace holdfast::node
