// Fuzzes the tokens of return paths and unsubscribe links. A valid token has only one spelling
// apart from its case, and a token for any address reads back as it was made.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "node/outbound/suppression/token.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

void Check(std::string_view text) {
  constexpr TokenPurpose kPurpose = TokenPurpose::kUnsubscribe;
  const TokenKey key{absl::UnixEpoch(), 7, "the key"};
  if (const auto read = DecodeToken(text, kPurpose, {&key, 1})) {
    HOLDFAST_CHECK(EncodeToken(*read, kPurpose, key) == smtp::ToLowerAscii(text));
  }
  const Token made = TokenFor(queue::QueueId(), {"shop", "news", ""}, text);
  const auto read = DecodeToken(EncodeToken(made, kPurpose, key), kPurpose, {&key, 1});
  HOLDFAST_CHECK(read && read->IsFor(text) && (read->address.empty() || read->address == text));
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::node::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
