#include "ops/sendmail/mailq_format.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <utility>

namespace holdfast::sendmail {
namespace {

constexpr std::string_view kMailqHeading =
    "----Queue ID----- --Size-- ---Arrival Time---- --Sender/Recipient------\n";
constexpr std::string_view kMailqEmpty = "Mail queue is empty\n";
constexpr size_t kIdColumns = 17;
constexpr size_t kSizeColumns = 8;
constexpr size_t kAddressColumn = 47;
constexpr size_t kReasonColumns = 76;

std::string Padding(size_t columns, std::string_view text) {
  return std::string(columns - std::min(columns, text.size()), ' ');
}

std::string MailqLine(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](char c) { return (c & 0xE0) == 0 || c == 0x7f; }, '?');
  return text + '\n';
}

std::string ArrivalText(time_t arrival) {
  tm local{};
  localtime_r(&arrival, &local);
  std::array<char, 32> text{};
  // No locale is set, so the names are English.
  std::strftime(text.data(), text.size(), "%a %b %e %H:%M:%S", &local);
  return text.data();
}

}  // namespace

std::string MailqText(const MailqEntry& entry) {
  const std::string size = std::to_string(entry.bytes);
  std::string text = MailqLine(
      entry.id + Padding(kIdColumns, entry.id) + ' ' + Padding(kSizeColumns, size) + size + ' ' +
      ArrivalText(entry.arrival) + ' ' + (entry.sender.empty() ? "MAILER-DAEMON" : entry.sender));
  std::string_view previous;
  for (const MailqEntry::Recipient& one : entry.recipients) {
    // A reason holds for the recipients below it.
    if (std::exchange(previous, one.reason) != one.reason) {
      const std::string reason = one.reason.empty() ? "reason unavailable" : one.reason;
      text += MailqLine(Padding(kReasonColumns, reason) + '(' + reason + ')');
    }
    text += MailqLine(std::string(kAddressColumn, ' ') + one.address);
  }
  return text + '\n';
}

std::string MailqListing::Add(std::string_view lines) {
  std::string text;
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, std::min(lines.find('\n'), lines.size() - 1) + 1);
    lines.remove_prefix(line.size());
    saw_total_ = line == kMailqEmpty || line.starts_with("-- ");
    if (saw_total_ || line == kMailqHeading) continue;
    const size_t size_at = line.find_first_not_of(' ', line.find(' '));
    if (line.front() != ' ' && line.front() != '(' && size_at != std::string_view::npos) {
      uint64_t bytes = 0;
      std::from_chars(line.data() + size_at, line.data() + line.size(), bytes);
      bytes_ += bytes;
      if (messages_++ == 0) text += kMailqHeading;
    }
    text += line;
  }
  return text;
}

std::string MailqListing::Total() const {
  if (messages_ == 0) return std::string(kMailqEmpty);
  return "-- " + std::to_string(bytes_ / 1024) + " Kbytes in " + std::to_string(messages_) +
         (messages_ == 1 ? " Request.\n" : " Requests.\n");
}

}  // namespace holdfast::sendmail
