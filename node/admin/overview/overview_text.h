// node/admin/overview/overview_text.h
// Counts, ages and times as the overview prints them.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace holdfast::node {

// "1 recipient", "9,802 recipients".
std::string FormatCount(uint64_t count, std::string_view noun);
// "1 recipient is queued", "9,802 recipients are queued".
std::string FormatQueued(uint64_t recipients);
// Capitalizes the text and adds a full stop.
std::string Sentence(std::string_view text);
// "40 s", "12 min", "3 h 12 min", "2 d 4 h".
std::string FormatAge(absl::Duration age);
// "21:40 UTC", with the date if it differs from that of `now`.
std::string FormatShortTime(absl::Time time, absl::Time now);

}  // namespace holdfast::node
