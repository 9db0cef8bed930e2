// ops/cli/core/streams.h
// The standard streams and the exit codes of one run of `holdfast`.
// Threads: values.
#pragma once

#include <istream>
#include <ostream>

namespace holdfast::cli {

enum ExitCode { kDone = 0, kFailed = 1, kUsage = 2, kUnreachable = 3, kDifferent = 4 };

struct Streams {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
};

}  // namespace holdfast::cli
