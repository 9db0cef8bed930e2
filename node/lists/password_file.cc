#include "node/lists/password_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/time/civil_time.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/ascii.h"

namespace holdfast::lists {
namespace {

using AccountFields = std::vector<std::string>;
using EntryState = PasswordEntry::State;

// The range of people's IDs in login.defs(5) ends below that of `nobody`; larger IDs are people
// again.
constexpr uint64_t kFirstPersonId = 1000;
constexpr uint64_t kNobodyId = 65534;

// -1 if the field is empty; nullopt if it is not a number.
std::optional<int64_t> ShadowDays(std::string_view field) {
  int32_t days = -1;
  if (!Trimmed(field).empty() && !absl::SimpleAtoi(ToAbsl(field), &days)) return std::nullopt;
  return days;
}

bool IsPath(const std::string& field) { return field.starts_with('/'); }

bool IsShadowLine(const AccountFields& fields) {
  return fields.size() == 9 && !fields[1].starts_with('{') &&
         std::all_of(fields.begin() + 2, fields.end(),
                     [](const std::string& field) { return ShadowDays(field).has_value(); });
}

// Returns why the account is skipped, or nothing.
std::string_view ReadShadowDates(const AccountFields& fields, int64_t today, PasswordEntry* entry) {
  const int64_t changed = ShadowDays(fields[2]).value_or(-1);
  const int64_t age_max = ShadowDays(fields[4]).value_or(-1);
  const int64_t expires = ShadowDays(fields[7]).value_or(-1);
  if (expires >= 0 && expires <= today) return "the account has expired";
  if (changed == 0 || (changed > 0 && age_max >= 0 && changed + age_max < today))
    return "the password has expired";
  if (expires >= 0) {
    entry->remark = format("the account expires on {}, but the user will not; remove it then",
                           absl::FormatCivilTime(absl::CivilDay(1970, 1, 1) + expires));
  }
  return "";
}

// The same for Dovecot's extra fields, which follow the shell and may contain colons.
std::string_view ReadExtraFields(const AccountFields& fields, PasswordEntry* entry) {
  constexpr size_t kFirst = 7;
  if (fields.size() <= kFirst) return "";
  const std::string extras = absl::StrJoin(fields.begin() + kFirst, fields.end(), ":");
  for (const auto extra : absl::StrSplit(extras, absl::ByAnyChar(" \t"), absl::SkipEmpty())) {
    const std::pair<std::string, std::string> field =
        absl::StrSplit(extra, absl::MaxSplits('=', 1));
    const auto& [key, value] = field;
    if (key == "nologin" || key == "fail") return "the account is locked";
    if (key == "nopassword" || key == "noauthenticate") return "the account has no password";
    if (key != "allow_nets" && key != "allow_real_nets") continue;
    if (!entry->networks.empty()) return "the account has two lists of networks";
    entry->networks = absl::StrSplit(value, ',', absl::SkipEmpty());
    std::erase(entry->networks, "local");  // Logins without an address.
    if (entry->networks.empty()) return "the account may log in from no network";
  }
  return "";
}

// The same for the password field.
std::string_view WhyNoPassword(std::string_view field) {
  std::string_view value = Trimmed(field);
  if (const size_t end = value.find('}'); value.starts_with('{') && end != std::string_view::npos) {
    const bool is_crypt = absl::AsciiStrToUpper(ToAbsl(value.substr(0, end))).ends_with("CRYPT");
    value.remove_prefix(end + 1);
    if (!is_crypt && !value.empty()) return "";
  }
  if (value == "x") return "its password is in the shadow file";
  if (value.find_first_not_of("!*") == std::string_view::npos) return "the account has no password";
  return value.starts_with('!') || value.starts_with('*') ? "the account is locked" : "";
}

bool IsSystemAccount(const PasswordEntry& entry, const PasswordFileOptions& options) {
  if (entry.name == "root") return true;
  // Dovecot's users normally share the ID of one system account.
  const auto id = options.user_ids.find(entry.name);
  return entry.is_shadow && id != options.user_ids.end() &&
         (id->second < kFirstPersonId || id->second == kNobodyId);
}

PasswordEntry ReadAccount(std::string_view line, const PasswordFileOptions& options) {
  PasswordEntry entry;
  const AccountFields fields = absl::StrSplit(ToAbsl(line), ':');
  if (fields.size() < 2) {
    entry.state = EntryState::kInvalid;
    entry.remark = "expected NAME:PASSWORD, as in a Dovecot passwd-file or a shadow file";
    return entry;
  }
  entry.name = Trimmed(fields[0]);
  entry.is_shadow = IsShadowLine(fields);
  // As a Dovecot line, it would be imported whatever its dates say.
  if (!entry.is_shadow && fields.size() > 4 && !fields[1].starts_with('{') &&
      ShadowDays(fields[4]).value_or(-1) >= 0 && ShadowDays(fields[2]).has_value() &&
      std::none_of(fields.begin() + 5, fields.end(), IsPath)) {
    entry.state = EntryState::kInvalid;
    entry.remark = "expected nine fields with numbers of days, as in a shadow file";
    return entry;
  }
  std::string_view skip = IsSystemAccount(entry, options) ? "it is a system account" : "";
  if (skip.empty()) skip = WhyNoPassword(fields[1]);
  if (skip.empty()) {
    skip = entry.is_shadow ? ReadShadowDates(fields, options.today, &entry)
                           : ReadExtraFields(fields, &entry);
  }
  if (!skip.empty()) {
    entry.state = EntryState::kSkipped;
    entry.remark = skip;
    return entry;
  }
  // Dovecot recognizes MD5-CRYPT whatever its default scheme is.
  const bool has_scheme = fields[1].starts_with('{') || fields[1].starts_with("$1$");
  entry.hash = has_scheme || options.scheme.empty() ? fields[1]
                                                    : format("{{{}}}{}", options.scheme, fields[1]);
  return entry;
}

}  // namespace

std::vector<PasswordEntry> ReadPasswordFile(std::string_view bytes,
                                            const PasswordFileOptions& options,
                                            ListProblems* problems) {
  const std::string text = DecodeListText(bytes, SavedFormat::kCommentLines, problems);
  std::vector<PasswordEntry> entries;
  std::map<std::string, size_t> first_lines;
  for (ListLines lines(text); lines.NextEntry();) {
    PasswordEntry& entry = entries.emplace_back(ReadAccount(lines.line(), options));
    entry.line = lines.number();
    if (entry.name.empty()) continue;
    const auto [first, is_new] = first_lines.emplace(absl::AsciiStrToLower(entry.name), entry.line);
    if (is_new || entry.state != EntryState::kUsable) continue;
    entry.state = EntryState::kInvalid;
    entry.remark = format("line {} has the same name", first->second);
  }
  return entries;
}

std::map<std::string, uint64_t> ReadUserIds(std::string_view bytes) {
  std::map<std::string, uint64_t> ids;
  for (ListLines lines(bytes); lines.NextEntry();) {
    const AccountFields fields = absl::StrSplit(ToAbsl(lines.line()), ':');
    uint64_t id = 0;
    if (fields.size() > 2 && absl::SimpleAtoi(fields[2], &id)) ids.emplace(Trimmed(fields[0]), id);
  }
  return ids;
}

}  // namespace holdfast::lists
