// node/config/moment.h
// Times and periods as people type them, on the command line and in a search.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>

namespace holdfast::node {

// "7d", "1.5h" or "1h30m": whole seconds, from one second to 100,000 days.
std::optional<absl::Duration> ParsePeriod(const std::string& text);
// "2026-12-17" or "2026-12-17 09:00" in `zone`, RFC 3339, or a period before `now`.
std::optional<absl::Time> ParseMoment(const std::string& text, absl::Time now, absl::TimeZone zone);

}  // namespace holdfast::node
