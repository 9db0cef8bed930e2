// Fuzzes the value of an address field. Whatever a rule or repair writes is well formed, and hides
// no address from the check of permitted senders.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "smtp/mime/bare_names.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/mime/header_edits.h"

namespace holdfast::smtp {
namespace {

std::string CheckedEdit(const std::string& header, const HeaderEdits& edits) {
  std::string edited = EditHeader(header, edits);
  if (edited == header) return edited;
  for (std::string_view rest = edited; const auto field = TakeField(rest);) {
    HOLDFAST_CHECK(FindAddressField(field->name) != nullptr) << edited;
    const AddressList list = ReadAddressList(field->text);
    HOLDFAST_CHECK(list.is_well_formed && !list.addresses.empty()) << edited;
    std::vector<std::string> addresses;
    for (const ListedAddress& one : list.addresses) {
      // Among recipients, a placeholder such as %recipient% stays.
      if (field->name == "To" && !one.has_domain && !IsAccountName(one.address)) continue;
      HOLDFAST_CHECK(one.has_domain) << edited;
      addresses.push_back(one.address);
    }
    HOLDFAST_CHECK(FromAddresses("From:" + std::string(field->text)) == addresses) << edited;
  }
  return edited;
}

// Callers take the text between two addresses.
void CheckOrder(std::string_view input, AddressRole role) {
  const char* end = input.data();
  for (const ListedAddress& one : ReadAddressList(input, role).addresses) {
    HOLDFAST_CHECK(one.written.data() >= end) << one.address;
    end = one.written.data() + one.written.size();
  }
}

void Check(std::string_view input) {
  CheckOrder(input, AddressRole::kRecipient);
  CheckOrder(input, AddressRole::kSender);
  std::string value;  // A session has normalized the line ends.
  for (const char c : input) value += c == '\r' || c == '\n' ? "\r\n " : std::string(1, c);
  const AddressRewrite rewrite{"rule", "@corp", std::nullopt, true};
  const RewriteLookup lookup = [&rewrite](const AddressField&, const Path& address) {
    return address.domain_key == "far" ? nullptr : &rewrite;
  };
  for (const char* const name : {"From:", "To:"}) {
    const std::string header = name + value + "\r\n";
    HOLDFAST_CHECK(EditHeader(header, {}) == header);
    CheckedEdit(header, {.bare_name_domain = "host"});
    CheckedEdit(header, {.rewrite_of = lookup, .bare_name_domain = "host"});
    for (const std::string& one : FromAddresses(CheckedEdit(header, {"n@new"})))
      HOLDFAST_CHECK(EqualsIgnoreCase(one, "n@new")) << one;
  }
}

}  // namespace
}  // namespace holdfast::smtp

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::smtp::Check(std::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
