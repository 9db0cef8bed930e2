// Fuzzes a token server's response. The result is a token that fits into an SMTP line, or a
// one-line error without our secrets.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "node/security/outbound_auth/token_request.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kLineEnds = "\r\n";

void Check(std::string_view body) {
  const TokenSecrets secrets{.client_secret = "hush"};
  const OAuthSettings oauth{.token_url = "https://login.test/t", .client_secret = "s"};
  const auto answer = ReadTokenAnswer(oauth, secrets, 200, body);
  if (answer.ok()) {
    HOLDFAST_CHECK(!answer->token.empty() && answer->lifetime > absl::ZeroDuration());
    HOLDFAST_CHECK(answer->token.find_first_of(" \r\n\x01") == std::string::npos);
    return;
  }
  const std::string_view why = Message(answer.status());
  HOLDFAST_CHECK(why.find("hush") == std::string_view::npos);
  HOLDFAST_CHECK(why.find_first_of(kLineEnds) == std::string_view::npos);
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::node::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
