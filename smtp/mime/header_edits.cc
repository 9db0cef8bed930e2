#include "smtp/mime/header_edits.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/header_fields.h"
#include "smtp/mime/trace_header.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// What an address field has beside its first address, as it was written.
struct DisplayName {
  std::string_view phrase = {};
  std::string_view comment = {};
  bool needs_quotes = false;
};

DisplayName DisplayNameOf(std::string_view value) {
  DisplayName name;
  bool is_quoted = false;
  bool has_brackets = false;
  size_t comment_begin = 0;
  for (size_t i = 0, depth = 0; i < value.size(); ++i) {
    const char c = value[i];
    if (c == '\\' && (is_quoted || depth > 0)) {
      ++i;
    } else if (c == '"' && depth == 0) {
      is_quoted = !is_quoted;
    } else if (c == '(' && !is_quoted) {
      if (depth++ == 0) comment_begin = i;
    } else if (c == ')' && depth > 0) {
      if (--depth == 0) name.comment = value.substr(comment_begin, i + 1 - comment_begin);
    } else if (!is_quoted && depth == 0 && !has_brackets) {
      has_brackets = c == '<';
      if (has_brackets) name.phrase = WithoutBlanks(value.substr(0, i));
      name.needs_quotes |= std::string_view("@:;,[]>)\\").find(c) != std::string_view::npos;
    }
  }
  if (!has_brackets && name.comment.empty() && value.find('@') == std::string_view::npos) {
    name.phrase = WithoutBlanks(value);
    name.needs_quotes |= is_quoted || value.find('(') != std::string_view::npos;
  }
  return name;
}

std::string WithDisplayName(const DisplayName& name, std::string_view address) {
  if (name.phrase.empty()) {
    return name.comment.empty() ? std::string(address) : format("{} {}", address, name.comment);
  }
  if (!name.needs_quotes) return format("{} <{}>", name.phrase, address);
  std::string plain(name.phrase);
  std::erase_if(plain, [](char c) { return c == '"' || c == '\\'; });
  return format("\"{}\" <{}>", plain, address);
}

// The field's new value; nullopt if it stays.
std::optional<std::string> RewrittenValue(std::string_view value, std::string address) {
  const std::vector<std::string> old = FromAddresses(format("From:{}", value));
  if (address.starts_with('@')) {
    if (!old.empty()) address.insert(0, old.back().substr(0, old.back().rfind('@')));
    PathRules rules;
    rules.allow_utf8 = true;
    if (!ParseMailbox(address, rules).path) return std::nullopt;
  }
  if (old.size() == 1 && EqualsIgnoreCase(old.front(), address)) return std::nullopt;
  return WithDisplayName(DisplayNameOf(value), address);
}

// The relay has yet to act on these fields, so a wider pattern spares them.
constexpr std::string_view kControlFieldPatterns[] = {
    "x-holdfast-*", "x-mailgun-*", "x-smtpapi",   "x-msys-api", "x-pm-*",
    "x-mc-*",       "x-mj-*",      "x-mailjet-*", "x-ses-*",    "x-listmonk-campaign"};

bool RemovesField(const HeaderEdits& edits, std::string_view name) {
  return std::ranges::any_of(edits.removed, [name](const std::string& removed) {
    return MatchesFieldName(removed, name) &&
           std::ranges::none_of(kControlFieldPatterns, [&](std::string_view control) {
             return MatchesFieldName(control, name) && !MatchesFieldName(control, removed);
           });
  });
}

}  // namespace

bool MatchesFieldName(std::string_view pattern, std::string_view name) {
  if (!pattern.ends_with('*')) return EqualsIgnoreCase(pattern, name);
  pattern.remove_suffix(1);
  return EqualsIgnoreCase(pattern, name.substr(0, pattern.size()));
}

std::string EditHeader(std::string_view header, const HeaderEdits& edits) {
  struct Field : HeaderField {
    std::string_view whole;
    std::optional<std::string> rewritten = std::nullopt;
    bool Is(std::string_view other) const { return EqualsIgnoreCase(name, other); }
  };
  std::string edited;
  edited.reserve(header.size() + 256);
  std::vector<Field> fields;
  bool changes_from = false;
  bool needs_reply_to = edits.sets_reply_to && !RemovesField(edits, "Reply-To");
  for (std::string_view rest = header; const std::optional<HeaderField> next = TakeField(rest);) {
    Field& field = fields.emplace_back(Field{*next, header.substr(0, header.size() - rest.size())});
    header = rest;
    needs_reply_to &= !field.Is("Reply-To");
    if (edits.from.empty() || (!field.Is("From") && !field.Is("Sender"))) continue;
    field.rewritten = RewrittenValue(field.text, edits.from);
    changes_from |= field.rewritten && field.Is("From");
  }
  for (const std::string& field : edits.added) edited.append(field).append("\r\n");
  for (const Field& field : fields) {
    if (RemovesField(edits, field.name) && !IsHoldfastReceivedField(field.whole)) continue;
    if (changes_from && field.Is("DKIM-Signature")) continue;
    if (!field.rewritten) {
      edited += field.whole;
      continue;
    }
    edited += format("{}: {}\r\n", field.name, *field.rewritten);
    const bool has_address = field.text.find('@') != std::string_view::npos;
    if (field.Is("From") && has_address && std::exchange(needs_reply_to, false))
      edited += format("Reply-To: {}\r\n", WithoutBlanks(field.text));
  }
  edited += header;
  return edited;
}

}  // namespace holdfast::smtp
