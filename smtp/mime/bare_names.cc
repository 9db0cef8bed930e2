#include "smtp/mime/bare_names.h"

#include <algorithm>
#include <cstddef>
#include <optional>

namespace holdfast::smtp {
namespace {

constexpr bool IsCapital(char c) { return c >= 'A' && c <= 'Z'; }
constexpr bool IsLetterOrDigit(char c) {
  return IsCapital(c) || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
}

// `gap` is the text between a word and the next address. If it has only commas, the word belongs to
// whatever that address belongs to.
bool LeadsToName(std::string_view gap, bool next_leads_to_name) {
  while (const std::optional<AddressToken> token = TakeAddressToken(gap)) {
    if (token->kind != AddressToken::kComment && !token->Is(','))
      return !token->Is('>') && !token->Is(';');
  }
  return next_leads_to_name;
}

}  // namespace

bool IsAccountName(std::string_view word) {
  const auto fits = [](char c) {
    return IsLetterOrDigit(c) || std::string_view("._-+'").contains(c);
  };
  return !word.empty() && (IsLetterOrDigit(word.front()) || word.front() == '_') &&
         IsLetterOrDigit(word.back()) && std::ranges::all_of(word, fits);
}

void QualifyAccounts(std::string_view domain, BeforeName reading, AddressList* list) {
  if (domain.empty()) return;
  const char* next = nullptr;
  bool leads_to_name = false;
  for (size_t i = list->addresses.size(); i-- > 0;) {
    ListedAddress& one = list->addresses[i];
    leads_to_name = !one.has_domain && next != nullptr &&
                    LeadsToName({one.written.data() + one.written.size(), next}, leads_to_name);
    next = one.written.data();
    const bool is_name = leads_to_name && (reading == BeforeName::kPartOfName ||
                                           std::ranges::any_of(one.address, IsCapital));
    if (one.has_domain || is_name || !IsAccountName(one.address)) continue;
    one.address.append("@").append(domain);
    one.has_domain = true;
  }
}

}  // namespace holdfast::smtp
