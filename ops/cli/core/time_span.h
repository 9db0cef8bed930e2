// ops/cli/core/time_span.h
// Durations and times in option values: "7d", "1h30m" or "10s".
// Threads: any; MomentOf() reads the clock.
// Errors:  CLI::ValidationError names the option.
#pragma once

#include <cstdint>
#include <string>

namespace holdfast::cli {

// In seconds; from one second to 100,000 days.
uint64_t SecondsOf(const std::string& option, const std::string& text);
// A moment, in seconds since 1970: "3d" ago, or "2026-12-17 09:00" in this machine's time zone,
// also without the time of day or with seconds, or "2026-12-17T09:00:00Z".
int64_t MomentOf(const std::string& option, const std::string& text);

}  // namespace holdfast::cli
