#include "ops/cli/time_span.h"

#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <CLI/CLI.hpp>
#include <charconv>

namespace holdfast::cli {

uint64_t SecondsOf(const std::string& option, const std::string& text) {
  uint64_t count = 0;
  const char* const end = text.data() + text.size();
  const auto [unit, error] = std::from_chars(text.data(), end, count);
  constexpr uint64_t kCountMax = 100'000;
  if (error == std::errc() && end - unit == 1 && count > 0 && count <= kCountMax) {
    if (*unit == 'd') return count * 24 * 3600;
    if (*unit == 'h') return count * 3600;
    if (*unit == 'm') return count * 60;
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
