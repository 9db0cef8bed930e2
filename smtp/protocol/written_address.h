// smtp/protocol/written_address.h
// Reads one address as people and programs write it in files, options and requests. All of these
// are anna@shop.example:
//
//   <anna@shop.example>    Anna Berg <anna@shop.example>    "anna@shop.example"
//   anna@shop.example.     mailto:anna@shop.example         SMTP:anna@shop.example
//
// Blanks around the address and invisible characters in it, such as U+200B, are removed. Text with
// two addresses is refused, so that neither is dropped.
//
// SMTP commands, stored addresses and the policy, which other builds must read alike, use the
// exact grammar of address.h instead.
// Threads: pure functions and values.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"
#include "smtp/protocol/address.h"

namespace holdfast::smtp {

// What is accepted besides a whole address.
struct AddressForms {
  bool whole_domain = false;             // "@shop.example"; its local part is empty.
  std::string_view default_domain = {};  // For a name without "@". Empty: that is an error.
};

struct WrittenAddress {
  Path path;                   // path.mailbox() is the address to send to.
  bool had_invisible = false;  // Invisible characters were removed.

  // The form for comparisons: lower case, unquoted, and the domain in A-labels.
  std::string Key() const;
};

// Errors: kInvalidArgument, with a message in UTF-8 that quotes the text.
absl::StatusOr<WrittenAddress> ReadAddress(std::string_view text, const AddressForms& forms = {});

// The parts of "NAME <ADDRESS>", as written and not validated. Other text is all `address`.
struct AddressParts {
  std::string_view name;
  std::string_view address;
};
AddressParts SplitDisplayName(std::string_view text);

// The position of the first `wanted` outside quoted strings and angle brackets, or the size.
size_t FindOutsideQuotes(std::string_view text, char wanted);

}  // namespace holdfast::smtp
