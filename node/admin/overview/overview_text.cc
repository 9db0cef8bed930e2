#include "node/admin/overview/overview_text.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "base/text.h"

namespace holdfast::node {

std::string FormatCount(uint64_t count, std::string_view noun) {
  const std::string digits = format("{}", count);
  std::string grouped;
  for (size_t i = 0; i < digits.size(); ++i) {
    if (i > 0 && (digits.size() - i) % 3 == 0) grouped += ',';
    grouped += digits[i];
  }
  return format("{} {}{}", grouped, noun, count == 1 ? "" : "s");
}

std::string FormatQueued(uint64_t recipients) {
  return format("{} {} queued", FormatCount(recipients, "recipient"),
                recipients == 1 ? "is" : "are");
}

std::string Sentence(std::string_view text) {
  if (text.empty()) return "";
  // A full stop would become part of a URL at the end.
  const bool is_url = text.substr(text.rfind(' ') + 1).starts_with("http");
  if (text.starts_with("http"))
    return format("{}{}", text, is_url || text.ends_with('.') ? "" : ".");
  return format("{}{}{}", absl::ascii_toupper(static_cast<unsigned char>(text.front())),
                text.substr(1), is_url || text.ends_with('.') ? "" : ".");
}

std::string FormatAge(absl::Duration age) {
  const int64_t seconds = std::max<int64_t>(absl::ToInt64Seconds(age), 0);
  const int64_t minutes = seconds / 60;
  const int64_t hours = minutes / 60;
  const auto two = [](int64_t large, std::string_view unit, int64_t small, std::string_view rest) {
    return small == 0 ? format("{} {}", large, unit)
                      : format("{} {} {} {}", large, unit, small, rest);
  };
  if (minutes == 0) return format("{} s", seconds);
  if (hours == 0) return format("{} min", minutes);
  if (hours < 48) return two(hours, "h", minutes % 60, "min");
  return two(hours / 24, "d", hours % 24, "h");
}

std::string FormatShortTime(absl::Time time, absl::Time now) {
  const absl::TimeZone utc = absl::UTCTimeZone();
  const bool today = absl::ToCivilDay(time, utc) == absl::ToCivilDay(now, utc);
  return absl::FormatTime(today ? "%H:%M UTC" : "%Y-%m-%d %H:%M UTC", time, utc);
}

}  // namespace holdfast::node
