#include "node/config/moment.h"

#include <absl/strings/numbers.h>

#include "node/config/config_values.h"

namespace holdfast::node {

std::optional<absl::Duration> ParsePeriod(const std::string& text) {
  // The configuration's syntax has neither fractions nor more than 10,000 days.
  absl::Duration duration = ParseDuration(text).value_or(absl::ZeroDuration());
  uint32_t days = 0;
  if (text.ends_with('d') && absl::SimpleAtoi(text.substr(0, text.size() - 1), &days)) {
    duration = absl::Hours(24) * days;
  } else if (absl::Duration fractional; absl::ParseDuration(text, &fractional)) {
    duration = fractional;
  }
  constexpr int kPeriodDaysMax = 100'000;
  if (duration < absl::Seconds(1) || duration > absl::Hours(24 * kPeriodDaysMax))
    return std::nullopt;
  return absl::Trunc(duration, absl::Seconds(1));
}

std::optional<absl::Time> ParseMoment(const std::string& text, absl::Time now,
                                      absl::TimeZone zone) {
  for (const char* const form :
       {"%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M:%E*S",
        "%Y-%m-%dT%H:%M:%E*S%Ez", "%Y-%m-%dT%H:%M%Ez", "%Y-%m-%d %H:%M:%E*S%Ez"}) {
    absl::Time time;
    if (absl::ParseTime(form, text, zone, &time, nullptr)) return time;
  }
  const auto period = ParsePeriod(text.ends_with(" ago") ? text.substr(0, text.rfind(' ')) : text);
  if (!period) return std::nullopt;
  return now - *period;
}

}  // namespace holdfast::node
