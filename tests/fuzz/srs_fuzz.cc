// Fuzzes SRS addresses. No text decodes without the secret, and any sender reads back as it was, or
// as the address at its first forwarder. The input is also a From field of forwarded mail.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "node/backup_mx/forwarding/dmarc_guard.h"
#include "node/backup_mx/forwarding/srs.h"
#include "smtp/mime/from_addresses.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// A forged address at the SRS domain is noticed, whatever follows it.
void CheckFrom(std::string_view text) {
  for (const bool is_forged : {false, true}) {
    const std::vector<std::string> from =
        smtp::FromAddresses((is_forged ? "From:a@own.example," : "From:") + std::string(text));
    const SenderChoice choice = ChooseSender({"srs.own.example", "mx.test", text, "", from});
    HOLDFAST_CHECK(!is_forged || text.empty() || choice.keeps_sender ||
                   !choice.hold_reason.empty());
  }
}

void Check(std::string_view text) {
  const absl::Time now = absl::FromUnixSeconds(1'799'150'400);
  const absl::Duration lifetime = absl::Hours(26 * 24);
  const SrsKey key{"the secret"};
  CheckFrom(text);
  HOLDFAST_CHECK(!DecodeSrs(text, {&key, 1}, now, lifetime));
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const std::optional<smtp::Path> sender = smtp::ParseMailbox(text, rules).path;
  if (!sender) return;
  const std::string user = smtp::UnquoteLocalPart(sender->local_part);
  const std::string made = EncodeSrs(*sender, key.secret, now, SrsAlphabet::kBase64Url);
  const std::optional<smtp::Path> read = DecodeSrs(made, {&key, 1}, now, lifetime);
  // Quotes allow a local part that is empty, or that no unquoted one can stand for.
  if (!read && sender->local_part.starts_with('"')) return;
  // This domain marks a key of PostSRSd's database.
  if (!read && made.contains("=1=")) return;
  HOLDFAST_CHECK(read.has_value()) << made;
  if (made.starts_with("SRS1")) {
    HOLDFAST_CHECK(HasSrsPrefix(user) && HasSrsPrefix(smtp::UnquoteLocalPart(read->local_part)));
  } else {
    HOLDFAST_CHECK(smtp::UnquoteLocalPart(read->local_part) == user &&
                   read->domain_key == sender->domain_key);
  }
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::node::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
