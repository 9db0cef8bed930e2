#include "node/runtime/store/clock_file.h"

#include <sstream>
#include <utility>

#include "base/text.h"
#include "node/config/small_file.h"

namespace holdfast::node {

ClockFile::ClockFile(const std::string& data_dir, std::string kernel_boot_id, GuardedClock& clock)
    : path_(data_dir + "/clock"), kernel_boot_id_(std::move(kernel_boot_id)), clock_(clock) {
  std::istringstream text(ReadSmallFile(path_).value_or(std::nullopt).value_or(""));
  int64_t written_us = 0;
  int64_t boot_time_us = 0;
  int64_t jump_us = 0;
  if (!(text >> written_us >> boot_time_us >> jump_us)) return;
  if (std::string boot_id; text >> boot_id && boot_id == kernel_boot_id_) {
    clock.Resume(absl::FromUnixMicros(boot_time_us) + clock.SinceBoot());
    return;
  }
  const absl::Time time = clock.system().Now() - absl::Microseconds(jump_us);
  const absl::Duration elapsed = time - absl::FromUnixMicros(written_us);
  if (elapsed >= absl::ZeroDuration() && elapsed < GuardedClock::kHold) clock.Resume(time);
}

void ClockFile::Tick() {
  constexpr absl::Duration kErrorMax = absl::Milliseconds(250);
  if (!clock_.confirmed()) return;
  const absl::Time now = clock_.Now();
  const absl::Time boot_time = now - clock_.SinceBoot();
  const absl::Duration jump = clock_.Jump();
  if (absl::AbsDuration(boot_time - boot_time_) + absl::AbsDuration(jump - jump_) < kErrorMax)
    return;
  const std::string text =
      format("{} {} {} {}\n", absl::ToUnixMicros(now), absl::ToUnixMicros(boot_time),
             absl::ToInt64Microseconds(jump), kernel_boot_id_);
  if (!WriteDurably(path_, text).ok()) return;
  boot_time_ = boot_time;
  jump_ = jump;
}

}  // namespace holdfast::node
