#include "ops/cli/time_span.h"

#include <absl/strings/numbers.h>
#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <CLI/CLI.hpp>

#include "node/config/config_values.h"

namespace holdfast::cli {

uint64_t SecondsOf(const std::string& option, const std::string& text) {
  // The configuration's syntax has neither fractions nor more than 10,000 days.
  absl::Duration duration = node::ParseDuration(text).value_or(absl::ZeroDuration());
  uint32_t days = 0;
  if (text.ends_with('d') && absl::SimpleAtoi(text.substr(0, text.size() - 1), &days)) {
    duration = absl::Hours(24) * days;
  } else if (absl::Duration fractional; absl::ParseDuration(text, &fractional)) {
    duration = fractional;
  }
  constexpr int kDaysMax = 100'000;
  if (duration >= absl::Seconds(1) && duration <= absl::Hours(24 * kDaysMax)) {
    return static_cast<uint64_t>(absl::ToInt64Seconds(duration));
  }
  throw CLI::ValidationError(option, "expected a duration such as 7d, 12h or 30m");
}

int64_t MomentOf(const std::string& option, const std::string& text) {
  for (const char* const form :
       {"%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%E*S", "%Y-%m-%dT%H:%M:%E*S%Ez",
        "%Y-%m-%dT%H:%M%Ez", "%Y-%m-%d %H:%M:%E*S%Ez"}) {
    absl::Time time;
    if (absl::ParseTime(form, text, absl::LocalTimeZone(), &time, nullptr)) {
      return absl::ToUnixSeconds(time);
    }
  }
  const std::string span = text.ends_with(" ago") ? text.substr(0, text.rfind(' ')) : text;
  try {
    return absl::ToUnixSeconds(absl::Now()) - static_cast<int64_t>(SecondsOf(option, span));
  } catch (const CLI::ValidationError&) {
    throw CLI::ValidationError(option,
                               "expected a time such as 3d, 12h, 30m or \"2026-12-17 09:00\"");
  }
}

}  // namespace holdfast::cli
