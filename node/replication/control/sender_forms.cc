#include "node/replication/control/sender_forms.h"

#include "smtp/protocol/address.h"

namespace holdfast::node {

std::vector<std::string> SenderForms(std::string_view sender) {
  if (sender.empty()) return {"<>"};
  const size_t at = sender.rfind('@');
  if (at == std::string_view::npos) return {};
  const std::string domain =
      "@" + smtp::DomainKey(sender.substr(at + 1)).value_or(std::string(sender.substr(at + 1)));
  return {smtp::ToLowerAscii(smtp::UnquoteLocalPart(sender.substr(0, at))) + domain, domain};
}

}  // namespace holdfast::node
