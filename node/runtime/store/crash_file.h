// node/runtime/store/crash_file.h
// CrashFile counts how often the node has ended without an orderly stop. The file `crashes` exists
// in the data directory while the node runs, and has the time of each recent start that found it.
// Threads: ProblemAt() is thread-safe.
// Errors:  if the file cannot be read or written, crashes are not counted.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <vector>

#include "node/common/problem.h"

namespace holdfast::node {

class CrashFile {
 public:
  static constexpr absl::Duration kPeriod = absl::Hours(1);
  static constexpr int kReportedMin = 3;  // Within kPeriod.

  CrashFile(const std::string& data_dir, absl::Time now);
  // Removes the file, and with it the count.
  void Stop();

  // It has no text if there were too few crashes.
  Problem ProblemAt(absl::Time now) const;
  // For how long after this start the node should get no groups. It doubles with each crash.
  absl::Duration Backoff() const;
  // How many of the last processes have crashed in a row. Call it before the constructor.
  static int Count(const std::string& data_dir);

 private:
  const std::string path_;
  std::vector<absl::Time> crashes_;  // Ascending.
};

}  // namespace holdfast::node
