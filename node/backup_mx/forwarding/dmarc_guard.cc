#include "node/backup_mx/forwarding/dmarc_guard.h"

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "smtp/dns/public_suffix.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

// nullopt: the text is no address.
std::optional<std::string> OrganizationOf(std::string_view address) {
  const size_t at = address.rfind('@');
  const std::optional<std::string> domain =
      at == std::string_view::npos ? std::nullopt : smtp::DomainKey(address.substr(at + 1));
  return domain ? std::optional(smtp::OrganisationalDomain(*domain)) : std::nullopt;
}

}  // namespace

std::string ReasonNotToForward(const ForwardedIdentity& mail) {
  const std::string own = smtp::OrganisationalDomain(
      smtp::ToLowerAscii(mail.sender.empty() ? mail.hostname : mail.srs_domain));
  const auto is_aligned = [&own](const std::string& from) {
    const std::optional<std::string> organization = OrganizationOf(from);
    // A receiver may find an address in a text that is not well-formed.
    const bool is_plain = organization && std::ranges::count(from, '@') == 1;
    return is_plain ? organization == own : smtp::ToLowerAscii(from).contains(own);
  };
  if (std::ranges::none_of(mail.from, is_aligned) ||
      (mail.sender_spf == "pass" && OrganizationOf(mail.sender) == own))
    return "";
  return format(
      "its From field is in {}, and its sender did not pass SPF for that domain; forwarding would "
      "make it pass DMARC",
      own);
}

}  // namespace holdfast::node
