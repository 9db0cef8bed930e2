// smtp/mime/address_list.h
// The parser of address fields (RFC 5322 3.4), also for addresses on a command line or in a map. It
// reads display names, nested comments, groups, source routes and folded lines, and these
// deviations: names without a domain ("root"), blanks or ";" instead of commas, and special
// characters in a display name without quotes.
//
//   "Berg, Bo" <bo@shop.example>, root (Cron Daemon), John Doe      two addresses and an odd entry
//
// Threads:  pure functions.
// Lifetime: views in the results refer to the text.
// Limits:   time and memory are linear in the text.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::smtp {

struct AddressToken {
  // kText and kQuoted are parts of words. kSpecial is one of < > : , ;
  enum Kind { kText, kQuoted, kComment, kSpecial };
  Kind kind;
  std::string_view text;  // With its quotes or parentheses.
  bool is_open = false;   // The closing quote or parenthesis is missing.

  bool Is(char special) const { return kind == kSpecial && text.front() == special; }
};

// Removes the first token from `text` and returns it; nullopt if only blanks are left.
std::optional<AddressToken> TakeAddressToken(std::string_view& text);

struct ListedAddress {
  std::string address;  // "jane@example.com", or "root" alone.
  bool has_domain = false;
  // As they stand in the text; the last two may be empty.
  std::string_view written = {};
  std::string_view name = {};
  std::string_view comment = {};
};

struct AddressList {
  std::vector<ListedAddress> addresses;
  std::vector<std::string_view> odd;  // The entries that have words, but no valid address.
  ListedAddress unaddressed;          // The name and comment of a text without any valid address.
  bool is_well_formed = true;         // Nothing is odd or obsolete, but domains may be missing.
};

// Decides what "Berg, Bo <bo@shop.example>" is: two recipients, or one sender.
enum class AddressRole { kRecipient, kSender };

AddressList ReadAddressList(std::string_view text, AddressRole role = AddressRole::kRecipient);

// A display name without its quotes and folding. Encoded words stay.
std::string PlainName(std::string_view written);
// The reverse: in quotes, or as encoded words (RFC 2047) unless it is ASCII.
std::string NamePhrase(std::string_view plain);
// A well-formed mailbox. Its name keeps its bytes unless it needs quotes.
std::string WriteMailbox(const ListedAddress& mailbox);

}  // namespace holdfast::smtp
