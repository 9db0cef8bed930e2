#include "node/replication/control/sender_forms.h"

#include <utility>

#include "node/config/sender_key.h"
#include "node/replication/control/domain_patterns.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/policy.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

std::string DelimitersAt(const PolicySnapshot* policy, const std::string& domain, bool is_users) {
  if (policy == nullptr) return "+";
  const PolicySettings& settings = policy->settings();
  const std::string of_user = is_users ? settings.recipient_delimiter : "";
  if (const HostedDomain* const hosted = policy->Accepting(domain)) {
    return hosted->profile->recipient_delimiter + of_user;
  }
  const bool is_ours = FindByDomain(settings.relay_domains, domain) != nullptr ||
                       settings.own_names.contains(domain);
  return is_ours ? settings.recipient_delimiter : "+" + of_user;
}

}  // namespace

std::vector<std::string> SenderForms(std::string_view sender) {
  if (sender.empty()) return {"<>"};
  const size_t at = sender.rfind('@');
  if (at == std::string_view::npos) return {};
  const std::string domain =
      "@" + smtp::DomainKey(sender.substr(at + 1)).value_or(std::string(sender.substr(at + 1)));
  return {smtp::ToLowerAscii(smtp::UnquoteLocalPart(sender.substr(0, at))) + domain, domain};
}

std::vector<std::string> FormsWithExtension(const PolicySnapshot* policy, std::string_view address,
                                            bool is_users) {
  std::vector<std::string> forms = SenderForms(address);
  if (forms.size() < 2) return forms;
  std::string base = SenderKeyWithoutExtension(
      forms.front(), DelimitersAt(policy, forms.back().substr(1), is_users));
  if (base != forms.front()) forms.insert(forms.begin() + 1, std::move(base));
  return forms;
}

}  // namespace holdfast::node
