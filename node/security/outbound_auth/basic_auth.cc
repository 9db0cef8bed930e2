#include "node/security/outbound_auth/basic_auth.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"

namespace holdfast::node {

std::optional<HttpsRequest> WithBasicAuth(HttpsRequest request) {
  const std::string form = request.body.value_or("");
  std::string_view id;
  std::string_view secret;
  std::string others;
  for (std::string_view rest = form; !rest.empty();) {
    const std::string_view field = rest.substr(0, rest.find('&'));
    rest.remove_prefix(std::min(field.size() + 1, rest.size()));
    const std::string_view value = field.substr(field.find('=') + 1);
    if (field.starts_with("client_id=")) {
      id = value;
    } else if (field.starts_with("client_secret=")) {
      secret = value;
    } else {
      others.append(others.empty() ? "" : "&").append(field);
    }
  }
  if (secret.empty()) return std::nullopt;
  // Both stay form-encoded, as RFC 6749 2.3.1 requires.
  request.headers.push_back("Authorization: Basic " + Base64(format("{}:{}", id, secret)));
  request.body = std::move(others);
  return request;
}

bool RejectsClient(const HttpsAnswer& answer) {
  constexpr int kUnauthorized = 401;
  const auto has = [&answer](std::string_view error) { return answer.body.contains(error); };
  return answer.code == kUnauthorized || has("\"invalid_client\"") || has("\"invalid_request\"");
}

}  // namespace holdfast::node
