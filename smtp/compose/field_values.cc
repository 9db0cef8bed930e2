#include "smtp/compose/field_values.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/ascii.h"
#include "base/utf8.h"
#include "smtp/compose/header_writer.h"
#include "smtp/mime/subject_text.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kListNameWordOctets = 39;  // Encoded, they fit on the line of "List-Id:".
// RFC 5322 4.3, and UTC.
constexpr auto kZoneOffsets =
    std::to_array<std::pair<const char*, const char*>>({{" UT", " Z"},
                                                        {" UTC", " Z"},
                                                        {" GMT", " Z"},
                                                        {" EDT", " -0400"},
                                                        {" EST", " -0500"},
                                                        {" CDT", " -0500"},
                                                        {" CST", " -0600"},
                                                        {" MDT", " -0600"},
                                                        {" MST", " -0700"},
                                                        {" PDT", " -0700"},
                                                        {" PST", " -0800"}});

std::optional<absl::Time> ParseTimeAs(std::initializer_list<const char*> patterns,
                                      std::string_view text) {
  for (const char* pattern : patterns) {
    absl::Time time;
    if (absl::ParseTime(pattern, ToAbsl(text), &time, nullptr) && time != absl::InfinitePast() &&
        time != absl::InfiniteFuture()) {
      return time;
    }
  }
  return std::nullopt;
}

std::string_view WithoutWeekdayAndComment(std::string_view date) {
  date = Trimmed(date);
  if (date.find(',') == 3) date.remove_prefix(4);
  return Trimmed(date.substr(0, date.find('(')));
}

absl::StatusOr<std::string> RepairedDate(std::string_view value) {
  // RFC 5322 4.3 allows years of two digits, and any name as the zone.
  const std::string_view date = WithoutWeekdayAndComment(value);
  if (ParseTimeAs({"%d %b %Y %H:%M:%S", "%d %b %Y %H:%M"}, date.substr(0, date.rfind(' ')))) {
    return std::string(value);
  }
  std::optional<absl::Time> time =
      ParseTimeAs({"%E4Y-%m-%dT%H:%M:%E*S%Ez", "%E4Y-%m-%d %H:%M:%E*S %Ez",
                   "%a %b %d %E4Y %H:%M:%S GMT%z"},  // JavaScript's Date.toString().
                  date);
  if (!time) time = ParseMailDate(value);
  if (time) return Rfc5322Date(*time);
  return absl::InvalidArgumentError(
      format("{} is not a date such as Thu, 13 Oct 2011 18:02:00 +0000", Excerpt(value)));
}

std::optional<std::string> RepairedId(std::string_view id, std::string_view sender) {
  if (id.starts_with('<') && id.ends_with('>')) id = id.substr(1, id.size() - 2);
  if (id.empty() || id.find_first_of("<> \t") != id.npos || id.front() == '@' || id.back() == '@') {
    return std::nullopt;
  }
  if (id.find('@') != id.npos) return format("<{}>", id);
  const std::string mailbox = HeaderMailbox(sender).value_or("");
  if (mailbox.empty()) return std::nullopt;
  return format("<{}{}>", id, mailbox.substr(mailbox.rfind('@')));
}

absl::StatusOr<std::string> RepairedIds(std::string_view value, bool several,
                                        std::string_view sender) {
  // Comments and phrases may stand beside an identifier (RFC 5322 3.6.4 and 4.5.4).
  const bool has_valid_id = value.find('>', value.find('@', value.find('<'))) != value.npos;
  std::string ids;
  for (std::string_view rest = value; !rest.empty();) {
    std::string_view word = several ? rest.substr(0, rest.find_first_of(" \t")) : rest;
    rest = Trimmed(rest.substr(word.size()));
    if (word.ends_with(',')) word.remove_suffix(1);
    const std::optional<std::string> id = RepairedId(word, sender);
    if (has_valid_id && (!id || word.find_first_of("<@") == word.npos || value.ends_with(')'))) {
      return std::string(value);
    }
    if (!id) {
      return absl::InvalidArgumentError(
          format("{} is not a message identifier such as <1042@shop.example>", Excerpt(word)));
    }
    ids += format("{}{}", ids.empty() ? "" : " ", *id);
  }
  return ids;
}

std::string EncodedListId(std::string_view value) {
  const size_t open = value.rfind('<');
  if (open == value.npos || IsAscii(value)) return std::string(value);
  std::string_view name = Trimmed(value.substr(0, open));
  if (name.size() > 2 && name.front() == '"' && name.back() == '"') {
    name = name.substr(1, name.size() - 2);
  }
  std::string encoded;
  while (!name.empty()) {
    const std::string_view piece = CutUtf8(name, kListNameWordOctets);
    encoded += format("=?utf-8?B?{}?= ", Base64(piece));
    name.remove_prefix(piece.size());
  }
  return encoded.append(value.substr(open));
}

}  // namespace

std::string UnfoldedValue(std::string_view value) {
  return absl::StrReplaceAll(ToAbsl(value),
                             {{"\r\n ", " "}, {"\r\n\t", " "}, {"\n ", " "}, {"\n\t", " "}});
}

std::string PlainText(std::string_view text) {
  // Decoding would hide a line break or invalid UTF-8 from the checks that follow.
  if (text.find("?=", text.find("=?")) == text.npos || !CheckFieldText(text).ok()) {
    return std::string(text);
  }
  return DecodeAnyEncodedWords(text);
}

std::optional<absl::Time> ParseMailDate(std::string_view text) {
  // The last form is that of the examples of Mailgun's Python client.
  return ParseTimeAs({"%d %b %E4Y %H:%M:%S %z", "%d %b %E4Y %H:%M %z", "%a %b %d %E4Y %H:%M:%S %z"},
                     absl::StrReplaceAll(ToAbsl(WithoutWeekdayAndComment(text)), kZoneOffsets));
}

absl::StatusOr<std::string> RepairedValue(std::string_view name, std::string_view value,
                                          std::string_view sender) {
  HOLDFAST_RETURN_IF_ERROR(CheckFieldText(value));
  value = Trimmed(value);
  if (value.empty()) return std::string();
  const std::string lower = ToLowerAscii(name);
  if (lower == "date") return RepairedDate(value);
  if (lower == "list-id") return EncodedListId(value);
  if (lower == "message-id" || lower == "in-reply-to" || lower == "references") {
    return RepairedIds(value, lower != "message-id", sender);
  }
  return std::string(value);
}

}  // namespace holdfast::smtp
