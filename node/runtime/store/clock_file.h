// node/runtime/store/clock_file.h
// ClockFile keeps the time of a GuardedClock in the file `clock` of the data directory, so that a
// restart does not make the node follow a forward jump. Until the machine reboots, that includes a
// jump while the node was stopped. After a reboot, only a jump of the last hour is known.
// Threads:  thread-compatible.
// Lifetime: the clock outlives it.
// Errors:   an unreadable file is ignored, and a failed write is repeated by the next Tick().
#pragma once

#include <absl/time/time.h>

#include <string>

#include "node/common/guarded_clock.h"

namespace holdfast::node {

class ClockFile {
 public:
  // Resumes `clock` from the file. `kernel_boot_id` is empty if it is unknown.
  ClockFile(const std::string& data_dir, std::string kernel_boot_id, GuardedClock& clock);

  // Writes the file once, and again after each step of either clock.
  void Tick();

 private:
  const std::string path_;
  const std::string kernel_boot_id_;
  const GuardedClock& clock_;
  // As last written.
  absl::Time boot_time_ = absl::InfinitePast();
  absl::Duration jump_;
};

}  // namespace holdfast::node
