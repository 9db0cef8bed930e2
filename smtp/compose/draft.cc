#include "smtp/compose/draft.h"

#include <algorithm>

#include "base/ascii.h"
#include "smtp/compose/header_writer.h"
#include "smtp/mime/subject_text.h"

// Compose() is in message_template.cc: a single message is a template without tags.

namespace holdfast::smtp {
namespace {

// The position of the first `wanted` outside quoted strings and angle brackets, or the size.
size_t FindUnquoted(std::string_view text, char wanted) {
  bool quoted = false;
  bool bracketed = false;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == wanted && !quoted && !bracketed) return at;
    if (c == '\\' && quoted) ++at;
    if (c == '"') quoted = !quoted;
    if (!quoted && (c == '<' || c == '>')) bracketed = c == '<';
  }
  return text.size();
}

std::string DisplayNameOf(std::string_view phrase) {
  if (phrase.size() < 2 || phrase.front() != '"' || phrase.back() != '"') {
    if (phrase.find("=?") == std::string_view::npos) return std::string(phrase);
    return SubjectText(format("Subject: {}\r\n", phrase));
  }
  std::string name;
  for (size_t at = 1; at + 1 < phrase.size(); ++at) {
    if (phrase[at] == '\\' && at + 2 < phrase.size()) ++at;
    name += phrase[at];
  }
  return name;
}

}  // namespace

std::string DraftErrorPointer(const absl::Status& error) {
  const std::string_view member = Message(error).substr(0, Message(error).find(": "));
  if (member.find(' ') != std::string_view::npos) return "";
  return format("/{}", member);
}

absl::StatusOr<NamedAddress> ParseNamedAddress(std::string_view text) {
  text = Trimmed(text);
  HOLDFAST_RETURN_IF_ERROR(CheckFieldText(text));
  NamedAddress parsed{"", std::string(text)};
  size_t open = FindUnquoted(text, '<');
  // A name may have an unpaired quote.
  if (open == text.size()) open = text.rfind('<');
  if (open != std::string_view::npos && text.ends_with('>')) {
    parsed.name = DisplayNameOf(Trimmed(text.substr(0, open)));
    parsed.address = Trimmed(text.substr(open + 1, text.size() - open - 2));
  }
  // An address with a tag is checked when the template is rendered.
  if (parsed.address.find("{{") == std::string::npos) {
    HOLDFAST_RETURN_IF_ERROR(HeaderMailbox(parsed.address).status());
  }
  return parsed;
}

absl::StatusOr<std::vector<NamedAddress>> ParseNamedAddresses(std::string_view text) {
  std::vector<NamedAddress> addresses;
  while (!text.empty()) {
    const size_t comma = FindUnquoted(text, ',');
    const std::string_view entry = Trimmed(text.substr(0, comma));
    text.remove_prefix(std::min(comma + 1, text.size()));
    if (entry.empty()) continue;
    if (addresses.size() == kDraftAddressesMax) {
      return absl::InvalidArgumentError(
          format("the list has more than {} addresses", kDraftAddressesMax));
    }
    HOLDFAST_ASSIGN_OR_RETURN(addresses.emplace_back(), ParseNamedAddress(entry));
  }
  return addresses;
}

std::vector<std::string_view> SplitAfterAddresses(std::string_view text) {
  std::vector<std::string_view> entries;
  while (!text.empty()) {
    const size_t address = std::min(FindUnquoted(text, '@'), FindUnquoted(text, '<'));
    const std::string_view rest = text.substr(address);
    const size_t end = address + std::min(FindUnquoted(rest, ','), FindUnquoted(rest, ';'));
    entries.push_back(Trimmed(text.substr(0, end)));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return entries;
}

std::string NamedAddressesText(const std::vector<NamedAddress>& addresses) {
  std::string text;
  for (const NamedAddress& one : addresses) {
    if (!text.empty()) text += ", ";
    text += one.name.empty() ? one.address : format("{} <{}>", QuotedString(one.name), one.address);
  }
  return text;
}

}  // namespace holdfast::smtp
