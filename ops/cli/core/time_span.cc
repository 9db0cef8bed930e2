#include "ops/cli/core/time_span.h"

#include <absl/time/clock.h>
#include <absl/time/time.h>

#include <CLI/CLI.hpp>

#include "node/config/moment.h"

namespace holdfast::cli {

uint64_t SecondsOf(const std::string& option, const std::string& text) {
  if (const auto period = node::ParsePeriod(text))
    return static_cast<uint64_t>(absl::ToInt64Seconds(*period));
  throw CLI::ValidationError(option, "expected a duration such as 7d, 12h or 30m");
}

int64_t MomentOf(const std::string& option, const std::string& text) {
  if (const auto time = node::ParseMoment(text, absl::Now(), absl::LocalTimeZone()))
    return absl::ToUnixSeconds(*time);
  throw CLI::ValidationError(option,
                             "expected a time such as 3d, 12h, 30m or \"2026-12-17 09:00\"");
}

}  // namespace holdfast::cli
