#include "smtp/mime/address_fields.h"

#include <algorithm>
#include <utility>

#include "smtp/mime/bare_names.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {
namespace {

// Removes the text up to the separator, and returns it without blanks.
std::string_view TakeUpTo(char separator, std::string_view& text) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return WithoutBlanks(part);
}

// False for nearly all mail, which is then not parsed: each entry and each pair of angle brackets
// ends with a word that has an '@'.
bool MayHaveBareName(std::string_view value) {
  bool is_bare = false;
  while (const std::optional<AddressToken> token = TakeAddressToken(value)) {
    if (token->kind == AddressToken::kComment) continue;
    if (is_bare && token->kind == AddressToken::kSpecial && !token->Is('<')) return true;
    is_bare = token->kind != AddressToken::kSpecial && !token->text.contains('@');
  }
  return is_bare;
}

// "Doe, John", unlike "root, backup".
bool IsNameInTwoParts(const ListedAddress& one, const ListedAddress& next) {
  const auto is_part = [](const ListedAddress& word) {
    return !word.has_domain && word.name.empty() && word.address != ToLowerAscii(word.address);
  };
  return is_part(one) && is_part(next);
}

// Such as "%recipient%", which a provider replaces.
bool IsPlaceholder(const ListedAddress& one) {
  return !one.has_domain && IsAscii(one.address) && !IsAccountName(one.address) &&
         one.address.find_first_of("\"?") == std::string::npos;
}

}  // namespace

const AddressField* FindAddressField(std::string_view name) {
  for (const AddressField& field : kAddressFields) {
    if (field.name.size() == name.size() && EqualsIgnoreCase(field.name, name)) return &field;
  }
  return nullptr;
}

std::string WriteAddressList(std::string_view value, const AddressList& list) {
  std::string text;
  const auto stays = [](const ListedAddress& one) { return one.has_domain || IsPlaceholder(one); };
  if (list.is_well_formed && std::ranges::all_of(list.addresses, stays) &&
      (list.addresses.empty() || !std::ranges::all_of(list.addresses, IsPlaceholder))) {
    for (const ListedAddress& one : list.addresses) {
      if (!one.has_domain) continue;
      const auto before = static_cast<size_t>(one.written.data() - value.data());
      text.append(value.substr(0, before)).append(WriteMailbox({one.address, true}));
      value.remove_prefix(before + one.written.size());
    }
    text += value;
    return text;
  }
  const char* name_begin = nullptr;  // "Müller, Bo <bo@shop.example>".
  for (ListedAddress one : list.addresses) {
    if (!one.has_domain) {
      if (name_begin == nullptr) name_begin = one.written.data();
      continue;
    }
    const char* const begin = std::exchange(name_begin, nullptr);
    if (begin != nullptr && !one.name.empty() && begin < one.name.data())
      one.name = std::string_view(begin, one.name.data() + one.name.size());
    text.append(text.empty() ? "" : ",\r\n ").append(WriteMailbox(one));
  }
  return text;
}

std::optional<std::string> QualifiedValue(const HeaderField& field, std::string_view domain) {
  const AddressField* const known = FindAddressField(field.name);
  if (known == nullptr || !MayHaveBareName(field.text)) return std::nullopt;
  const std::string_view value = WithoutBlanks(field.text);
  AddressList list = ReadAddressList(value, known->role);
  if (!list.odd.empty() || std::ranges::all_of(list.addresses, &ListedAddress::has_domain))
    return std::nullopt;
  // No second author is invented, and no address that a permitted sender may not use is hidden.
  if ((known == &kFromField || known == &kSenderField) &&
      (list.addresses.size() > 1 || value.contains('@')))
    return std::nullopt;
  if (std::ranges::adjacent_find(list.addresses, IsNameInTwoParts) != list.addresses.end())
    return std::nullopt;
  QualifyAccounts(domain, BeforeName::kPartOfName, &list);
  if (!std::ranges::all_of(list.addresses, &ListedAddress::has_domain)) return std::nullopt;
  return WriteAddressList(value, list);
}

std::set<std::string> NamesSignedBy(const HeaderField& field) {
  if (!EqualsIgnoreCase(field.name, "DKIM-Signature") &&
      !EqualsIgnoreCase(field.name, "ARC-Message-Signature"))
    return {};
  std::set<std::string> names = {"from"};  // RFC 6376 5.4.
  for (std::string_view tags = field.text; !tags.empty();) {
    std::string_view tag = TakeUpTo(';', tags);
    if (!EqualsIgnoreCase(TakeUpTo('=', tag), "h")) continue;
    while (!tag.empty()) names.insert(ToLowerAscii(TakeUpTo(':', tag)));
  }
  return names;
}

bool IsBlindCopyField(std::string_view name) {
  return EqualsIgnoreCase(name, "Bcc") || EqualsIgnoreCase(name, "Resent-Bcc");
}

}  // namespace holdfast::smtp
