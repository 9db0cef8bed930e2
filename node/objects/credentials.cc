#include "node/objects/credentials.h"

#include <gsasl.h>

#include <algorithm>

#include "base/ascii.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

std::string UserName(std::string_view text) {
  constexpr size_t kUserNameBytesMax = 128;
  std::string name = smtp::ToLowerAscii(Trimmed(text));
  const bool is_name = !name.empty() && name.size() <= kUserNameBytesMax &&
                       std::all_of(name.begin(), name.end(), [](char c) {
                         return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
                                std::string_view("-_.+@").contains(c);
                       });
  return is_name ? name : "";
}

std::string AccountName(std::string_view text) {
  return Trimmed(text).size() > kAccountNameBytesMax ? "" : UserName(text);
}

absl::StatusOr<std::string> PreparedPassword(std::string_view password) {
  if (password.empty()) return absl::InvalidArgumentError("the password is empty");
  if (password.size() > kPasswordBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the password has {} bytes; at most {} are allowed", password.size(),
                      kPasswordBytesMax);
  }
  char* prepared = nullptr;
  int reason = 0;
  const bool done = !password.contains('\0') &&
                    gsasl_saslprep(std::string(password).c_str(), GSASL_ALLOW_UNASSIGNED, &prepared,
                                   &reason) == GSASL_OK;
  std::string text(done ? prepared : "");
  gsasl_free(prepared);
  if (text.empty()) {
    return absl::InvalidArgumentError(
        "the password contains characters that SASLprep (RFC 4013) excludes, such as tabs, line "
        "breaks, emoji or invalid UTF-8; choose another");
  }
  return text;
}

}  // namespace holdfast::node
