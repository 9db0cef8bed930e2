#include "node/http/webhooks/webhook_secrets.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"
#include "node/inbound/api/form.h"

namespace holdfast::node {

std::string WebhookSecrets::Encode() const {
  if (previous.empty() && basic_auth.empty()) return signing;
  return format("{}\n{}\n{}", signing, previous, basic_auth);
}

WebhookSecrets WebhookSecrets::Decode(std::string_view text) {
  WebhookSecrets secrets;
  for (std::string* const line : {&secrets.signing, &secrets.previous, &secrets.basic_auth}) {
    *line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line->size() + 1));
  }
  return secrets;
}

std::string TakeUrlCredentials(std::string& url) {
  constexpr std::string_view kSeparator = "://";
  const size_t scheme_end = url.find(kSeparator);
  if (scheme_end == std::string::npos) return "";
  const size_t begin = scheme_end + kSeparator.size();
  const size_t at = url.rfind('@', url.find_first_of("/?#", begin));
  if (at == std::string::npos || at < begin) return "";
  std::string credentials = url.substr(begin, at - begin);
  url.erase(begin, at + 1 - begin);
  if (!credentials.empty() && !credentials.contains(':')) credentials += ':';
  return PercentDecoded(credentials);
}

}  // namespace holdfast::node
