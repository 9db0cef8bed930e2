#include "smtp/compose/draft.h"

#include <algorithm>

#include "base/ascii.h"
#include "smtp/compose/header_writer.h"
#include "smtp/mime/subject_text.h"
#include "smtp/protocol/written_address.h"

// Compose() is in message_template.cc: a single message is a template without tags.

namespace holdfast::smtp {
namespace {

std::string DisplayNameOf(std::string_view phrase) {
  if (phrase.size() < 2 || phrase.front() != '"' || phrase.back() != '"') {
    if (!phrase.contains("=?")) return std::string(phrase);
    return SubjectText(format("Subject: {}\r\n", phrase));
  }
  std::string name;
  for (size_t at = 1; at + 1 < phrase.size(); ++at) {
    if (phrase[at] == '\\' && at + 2 < phrase.size()) ++at;
    name += phrase[at];
  }
  return name;
}

absl::StatusOr<NamedAddress> ParseAddressEntry(std::string_view text, bool clean) {
  HOLDFAST_RETURN_IF_ERROR(CheckFieldText(Trimmed(text)));
  const AddressParts parts = SplitDisplayName(text);
  NamedAddress parsed{DisplayNameOf(parts.name), std::string(parts.address)};
  // An address with a tag is checked when the template is rendered.
  if (parsed.address.contains("{{")) return parsed;
  if (clean) {
    const absl::StatusOr<WrittenAddress> written = ReadAddress(parts.address);
    if (written.ok()) parsed.address = written->path.mailbox();
  }
  HOLDFAST_RETURN_IF_ERROR(HeaderMailbox(parsed.address).status());
  return parsed;
}

absl::StatusOr<std::vector<NamedAddress>> ParseAddressEntries(std::string_view text, bool clean) {
  std::vector<NamedAddress> addresses;
  while (!text.empty()) {
    const size_t comma = FindOutsideQuotes(text, ',');
    const std::string_view entry = Trimmed(text.substr(0, comma));
    text.remove_prefix(std::min(comma + 1, text.size()));
    if (entry.empty()) continue;
    if (addresses.size() == kDraftAddressesMax) {
      return absl::InvalidArgumentError(
          format("the list has more than {} addresses", kDraftAddressesMax));
    }
    HOLDFAST_ASSIGN_OR_RETURN(addresses.emplace_back(), ParseAddressEntry(entry, clean));
  }
  return addresses;
}

}  // namespace

std::string DraftErrorPointer(const absl::Status& error) {
  const std::string_view member = Message(error).substr(0, Message(error).find(": "));
  if (member.contains(' ')) return "";
  return format("/{}", member);
}

absl::StatusOr<NamedAddress> ParseNamedAddress(std::string_view text) {
  return ParseAddressEntry(text, /*clean=*/true);
}

absl::StatusOr<std::vector<NamedAddress>> ParseNamedAddresses(std::string_view text) {
  return ParseAddressEntries(text, /*clean=*/true);
}

absl::StatusOr<std::vector<NamedAddress>> ParseStoredAddresses(std::string_view text) {
  return ParseAddressEntries(text, /*clean=*/false);
}

std::vector<std::string_view> SplitAfterAddresses(std::string_view text) {
  std::vector<std::string_view> entries;
  while (!text.empty()) {
    const size_t address = std::min(FindOutsideQuotes(text, '@'), FindOutsideQuotes(text, '<'));
    const std::string_view rest = text.substr(address);
    const size_t end =
        address + std::min(FindOutsideQuotes(rest, ','), FindOutsideQuotes(rest, ';'));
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
