// ops/cli/core/read_secret.h
// Cleans a secret that was read from a file or a pipe.
// Threads: pure.
#pragma once

#include <string>

namespace holdfast::cli {

// Drops trailing blank lines, but not blanks at the end of the value's line.
std::string TrimSecret(const std::string& value);

}  // namespace holdfast::cli
