#include "node/runtime/store/crash_file.h"

#include <unistd.h>

#include <algorithm>
#include <sstream>

#include "base/text.h"
#include "node/config/small_file.h"

namespace holdfast::node {

CrashFile::CrashFile(const std::string& data_dir, absl::Time now) : path_(data_dir + "/crashes") {
  if (const std::optional<std::string> left = ReadSmallFile(path_).value_or(std::nullopt)) {
    std::istringstream lines(*left);
    for (int64_t seconds = 0; lines >> seconds;) {
      const absl::Time time = absl::FromUnixSeconds(seconds);
      if (time > now - kPeriod && time <= now) crashes_.push_back(time);
    }
    crashes_.push_back(now);
  }
  std::string text;
  for (const absl::Time time : crashes_) text += format("{}\n", absl::ToUnixSeconds(time));
  WriteDurably(path_, text).IgnoreError();
}

int CrashFile::Count(const std::string& data_dir) {
  const auto left = ReadSmallFile(data_dir + "/crashes").value_or("");
  return left ? 1 + static_cast<int>(std::ranges::count(*left, '\n')) : 0;
}

void CrashFile::Stop() { unlink(path_.c_str()); }

absl::Duration CrashFile::Backoff() const {
  const auto doublings = std::ssize(crashes_) - kReportedMin;
  return doublings < 0 ? absl::ZeroDuration()
                       : absl::Seconds(30 << std::min<ptrdiff_t>(doublings, 5));
}

Problem CrashFile::ProblemAt(absl::Time now) const {
  const auto first = std::ranges::upper_bound(crashes_, now - kPeriod);
  const auto count = crashes_.end() - first;
  if (count < kReportedMin) return {Problem::kCrashes, "", ""};
  return {Problem::kCrashes, "",
          format("crashed {} times in the last {} min", count,
                 absl::ToInt64Minutes(absl::AbsDuration(now - *first)) + 1)};
}

}  // namespace holdfast::node
