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

// Whether an SPF pass for `passing`, an organizational domain, would be a new DMARC pass.
bool LendsDmarcPass(const ForwardedIdentity& mail, const std::string& passing) {
  const auto is_aligned = [&passing](const std::string& from) {
    const std::optional<std::string> organization = OrganizationOf(from);
    // A receiver may find an address in a text that is not well-formed.
    const bool is_plain = organization && std::ranges::count(from, '@') == 1;
    return is_plain ? organization == passing : smtp::ToLowerAscii(from).contains(passing);
  };
  return std::ranges::any_of(mail.from, is_aligned) &&
         (mail.sender_spf != "pass" || OrganizationOf(mail.sender) != passing);
}

}  // namespace

SenderChoice ChooseSender(const ForwardedIdentity& mail) {
  const std::string own = smtp::OrganisationalDomain(
      smtp::ToLowerAscii(mail.sender.empty() ? mail.hostname : mail.srs_domain));
  if (!LendsDmarcPass(mail, own)) return {};
  // The SPF record of the sender's domain may allow this relay too.
  const std::optional<std::string> original = OrganizationOf(mail.sender);
  if (mail.may_keep_sender && original && !LendsDmarcPass(mail, *original))
    return {.keeps_sender = true};
  return {.hold_reason = format("its From field is in {}, and its sender did not pass SPF for that "
                                "domain; forwarding would make it pass DMARC",
                                own)};
}

}  // namespace holdfast::node
