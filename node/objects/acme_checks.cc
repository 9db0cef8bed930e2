#include "node/objects/acme_checks.h"

#include <set>

#include "base/ascii.h"
#include "node/common/error_detail.h"
#include "node/common/https_client.h"
#include "node/objects/secret_checks.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr const char* kLetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory";
constexpr size_t kSharedNamesMax = 100;

absl::Status AtOption(std::string_view option, const absl::Status& status) {
  return WithCliText(status, format("{}: {}", option, Message(status)));
}

absl::Status SetAcmeDirectory(const admin::AcmeEnableRequest& request,
                              record::AcmeAccount* account) {
  std::string directory = request.directory().empty() ? account->directory() : request.directory();
  if (directory.empty()) directory = kLetsEncrypt;
  HOLDFAST_RETURN_IF_ERROR(
      AtOption("--acme-directory", AtField("directory", CheckHttpsUrl({.url = directory}))));
  if (directory != account->directory()) {
    if (!request.accept_terms()) {
      return WithCliHint(
          InvalidInput("accept_terms",
                       "read the CA's terms of service (termsOfService in {}), and accept them",
                       directory),
          " with --accept-terms");
    }
    account->set_directory(directory);
    account->clear_authority();
  }
  const std::string& authority = request.authority();
  if (authority.empty()) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(AtOption("--acme-authority", CheckAuthorityPem(authority)));
  account->set_authority(authority);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<record::AcmeAccount> EnabledAccount(record::AcmeAccount account,
                                                   const admin::AcmeEnableRequest& request) {
  account.set_enabled(true);
  HOLDFAST_RETURN_IF_ERROR(SetAcmeDirectory(request, &account));
  const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(request.contact());
  const std::string contact = read.ok() ? read->path.mailbox() : request.contact();
  // RFC 8555 7.3: a mailto URL with one address and no header fields.
  if (!contact.empty() && (!read.ok() || read->path.needs_smtputf8() ||
                           contact.find_first_of("?,%#\" ") != std::string::npos)) {
    return AtOption("--contact",
                    InvalidInput("contact", "expected one address, such as ops@example.com"));
  }
  if (request.has_contact()) account.set_contact(contact);
  if (request.has_shared_only()) account.set_shared_only(request.shared_only());
  std::set<std::string> names(account.shared_names().begin(), account.shared_names().end());
  for (const std::string& given : request.names()) {
    HOLDFAST_ASSIGN_OR_RETURN(std::string name, AtField("names", CertifiableName(Trimmed(given))));
    names.insert(std::move(name));
  }
  if (names.size() > kSharedNamesMax) {
    return InvalidInput("names", "at most {} shared names are possible", kSharedNamesMax);
  }
  if (names.empty() && account.shared_only()) {
    return WithCliText(InvalidInput("shared_only", "this needs at least one shared name"),
                       "--shared-only needs at least one --shared-name");
  }
  account.mutable_shared_names()->Assign(names.begin(), names.end());
  return account;
}

absl::StatusOr<std::string> CertifiableName(std::string_view name) {
  constexpr auto kBad = absl::StatusCode::kInvalidArgument;
  if (name.starts_with("*.")) {
    return WithRemedy(MakeStatus(kBad, "`{}` is a wildcard, which needs DNS-01", name),
                      {"tls import"}, ": see {}");
  }
  if (name.ends_with('.')) name.remove_suffix(1);
  std::optional<std::string> key = smtp::DomainKey(name);
  if (!key || !key->contains('.') || smtp::IpAddress::Parse(*key) ||
      key->find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") != std::string::npos) {
    return MakeStatus(kBad, "`{}` is not a fully qualified host name", name);
  }
  return *std::move(key);
}

}  // namespace holdfast::node
