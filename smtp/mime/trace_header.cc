#include "smtp/mime/trace_header.h"

#include <fmt/compile.h>

#include <algorithm>
#include <initializer_list>

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr std::string_view kMarkPrefix = "(forwarded=";
constexpr size_t kFieldBytesExpected = 256;
constexpr size_t kHostNameBytesMax = 255;
constexpr size_t kForBytesMax = 512;  // Keeps the line under 998 whatever the path.

bool IsNameText(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view(".-_:[]").find(c) != std::string_view::npos;
}

// A name as the client gave it, with A-labels: whatever no host name or literal holds becomes '?'.
std::string CleanName(std::string_view name) {
  std::string clean(name.substr(0, kHostNameBytesMax));
  if (!IsAscii(name)) clean = DomainKey(name).value_or(clean);
  std::replace_if(
      clean.begin(), clean.end(), [](char c) { return !IsNameText(c); }, '?');
  return clean.empty() ? "unknown" : clean;
}

// The recipient has passed the parser of paths, so that it holds no control byte and its brackets
// are inside quotes; still, nothing rests on that here. "" if there is nothing to show.
std::string ForClause(const std::string& mailbox) {
  std::string shown = mailbox;
  if (!IsAscii(mailbox)) {
    PathRules rules;
    rules.allow_utf8 = true;
    const PathResult parsed = ParseMailbox(mailbox, rules);
    shown = parsed.path ? AsciiMailbox(*parsed.path).value_or("") : "";
  }
  const bool controls = std::any_of(shown.begin(), shown.end(), IsAsciiControl);
  if (shown.empty() || shown.size() > kForBytesMax || controls) return "";
  return fmt::format(FMT_COMPILE("\r\n\tfor <{}>"), shown);
}

}  // namespace

std::string ReceivedField(const TraceFacts& facts) {
  std::string field;
  field.reserve(kFieldBytesExpected);
  const auto add = [&field](std::initializer_list<std::string_view> texts) {
    for (const std::string_view text : texts) field += text;
  };
  add({"Received: "});
  if (!facts.hides_client) {
    add({"from ", CleanName(facts.client_name), " ("});
    if (!facts.reverse_name.empty()) add({CleanName(facts.reverse_name), " "});
    add({facts.client_literal, ")\r\n\t"});
  }
  // The order is that of RFC 5321 4.4: registered clauses such as tls (RFC 8314 4.3) come last.
  add({"by ", CleanName(facts.host), " with ", facts.protocol});
  add({"\r\n\tid ", facts.queue_id, ForClause(facts.only_recipient)});
  if (!facts.tls_cipher.empty()) add({"\r\n\ttls ", CleanName(facts.tls_cipher)});
  for (const std::string& alias : facts.forwarding_aliases)
    add({"\r\n\t", kMarkPrefix, ForwardingMark(alias), ")"});
  add({";\r\n\t", Rfc5322Date(facts.received), "\r\n"});
  return field;
}

bool IsHoldfastReceivedField(std::string_view field) {
  constexpr std::string_view kClause = "\r\n\tid ";
  constexpr size_t kIdBytes = 16;
  const size_t at = field.find(kClause);
  if (!field.starts_with("Received: ") || at == std::string_view::npos) return false;
  field.remove_prefix(at + kClause.size());
  return field.find_first_not_of("0123456789ABCDEFGHJKMNPQRSTVWXYZ") == kIdBytes &&
         field.ends_with(" +0000\r\n");
}

int DirectPassesThrough(std::string_view host, std::string_view header) {
  const std::string clause = format("by {} with ", CleanName(host));
  int passes = 0;
  for (std::string_view rest = header; const std::optional<HeaderField> field = TakeField(rest);
       header = rest) {
    if (!EqualsIgnoreCase(field->name, "Received")) continue;
    const std::string_view whole = header.substr(0, header.size() - rest.size());
    if (!IsHoldfastReceivedField(whole)) break;
    if (whole.find(clause) != std::string_view::npos) ++passes;
  }
  return passes;
}

std::string ForwardingMark(std::string_view alias) {
  return format("{:08x}", Crc32c(ToLowerAscii(alias)));
}

std::set<std::string> EarlierForwardingMarks(std::string_view header, std::string_view queue_id) {
  std::set<std::string> marks;
  while (const std::optional<HeaderField> field = TakeField(header)) {
    std::string_view text = field->text;
    if (!EqualsIgnoreCase(field->name, "Received")) continue;
    if (!queue_id.empty() && text.contains(queue_id)) continue;
    for (size_t at = text.find(kMarkPrefix); at != text.npos; at = text.find(kMarkPrefix)) {
      text.remove_prefix(at + kMarkPrefix.size());
      marks.emplace(text.substr(0, 8));
    }
  }
  return marks;
}

std::string_view TransmissionType(const ProtocolFacts& facts) {
  constexpr std::string_view kPlain[] = {"ESMTP", "ESMTPS", "ESMTPA", "ESMTPSA"};
  constexpr std::string_view kUtf8[] = {"UTF8SMTP", "UTF8SMTPS", "UTF8SMTPA", "UTF8SMTPSA"};
  const int index = (facts.tls ? 1 : 0) + (facts.authenticated ? 2 : 0);
  if (facts.smtputf8) return kUtf8[index];
  if (!facts.esmtp && index == 0) return "SMTP";
  return kPlain[index];
}

std::string Rfc5322Date(absl::Time time) {
  // Names are ours, not the locale's.
  constexpr std::string_view kDays[] = {"Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"};
  constexpr std::string_view kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const absl::CivilSecond second = absl::CivilSecond(1970) + absl::ToUnixSeconds(time);
  std::string date = "Day, 00 Mon 0000 00:00:00 +0000";
  const auto put = [&date](size_t end, int64_t number) {
    for (; number > 0 && date[end] == '0'; number /= 10) {
      date[end--] = static_cast<char>('0' + number % 10);
    }
  };
  kDays[static_cast<int>(absl::GetWeekday(second))].copy(date.data(), 3);
  put(6, second.day());
  kMonths[second.month() - 1].copy(date.data() + 8, 3);
  put(15, second.year());
  put(18, second.hour());
  put(21, second.minute());
  put(24, second.second());
  return date;
}

}  // namespace holdfast::smtp
