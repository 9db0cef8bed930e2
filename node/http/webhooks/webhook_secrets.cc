#include "node/http/webhooks/webhook_secrets.h"

#include <absl/strings/str_replace.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/status.h"
#include "base/text.h"
#include "node/inbound/api/form.h"

namespace holdfast::node {

std::string WebhookSecrets::Encode() const {
  if (!url.empty()) return format("{}\n{}\n{}\n{}", signing, previous, basic_auth, url);
  if (previous.empty() && basic_auth.empty()) return signing;
  return format("{}\n{}\n{}", signing, previous, basic_auth);
}

WebhookSecrets WebhookSecrets::Decode(std::string_view text) {
  WebhookSecrets secrets;
  for (std::string* const line :
       {&secrets.signing, &secrets.previous, &secrets.basic_auth, &secrets.url}) {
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

std::string WithoutUrlHost(std::string_view text, std::string_view url) {
  if (const size_t scheme_end = url.find("://"); scheme_end != std::string_view::npos)
    url.remove_prefix(scheme_end + 3);
  const std::string_view host =
      url.substr(0, url.starts_with('[') ? url.find(']') + 1 : url.find_first_of(":/?#"));
  // Errors of HttpsClient begin with the host. In others, a short name may be an ordinary word.
  if (host.empty() || !text.contains(format("{}: ", host))) return std::string(text);
  return absl::StrReplaceAll(ToAbsl(text), {{ToAbsl(host), "the receiver"}});
}

}  // namespace holdfast::node
