#include "node/objects/user_checks.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/utf8.h"
#include "node/common/error_detail.h"
#include "node/config/config_values.h"
#include "node/config/network_hint.h"
#include "node/config/trust_settings.h"
#include "node/config/written_names.h"
#include "node/objects/credentials.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr int kSendersMax = 1000;
constexpr int kNetworksMax = 100;
constexpr size_t kContactBytesMax = 256;
constexpr std::string_view kNoLimit = "none";
constexpr uint64_t kSendBytesMax = uint64_t{2} << 30;  // As in the policy.
constexpr size_t kAccountsMax = 1000;

absl::Status TakeSenders(const admin::UserRights& rights, record::User* user) {
  if (rights.senders().empty()) return absl::OkStatus();
  if (rights.senders_size() > kSendersMax)
    return InvalidInput("senders", "a user can have at most {} senders", kSendersMax);
  user->clear_senders();
  for (const std::string& text : rights.senders()) {
    const std::optional<std::string> key = WrittenSender(text);
    if (!key) {
      return InvalidInput(
          "senders",
          "invalid sender `{}`: expected anna@shop.example, or @shop.example for a whole domain",
          text);
    }
    user->add_senders(*key);
  }
  return absl::OkStatus();
}

absl::Status TakeNetworks(const admin::UserRights& rights, record::User* user) {
  if (rights.networks().empty()) return absl::OkStatus();
  if (rights.networks_size() > kNetworksMax)
    return InvalidInput("networks", "a user can have at most {} networks", kNetworksMax);
  user->clear_networks();
  for (const std::string& written : rights.networks()) {
    const std::string text(Trimmed(written));
    const std::optional<Network> network = Network::Parse(text);
    if (!network) {
      return InvalidInput(
          "networks", "invalid network `{}`: expected 10.1.0.0/16, 2001:db8::/32 or one address{}",
          text, NetworkHint(text));
    }
    user->add_networks(text);
  }
  return absl::OkStatus();
}

absl::Status TakeLimits(const admin::UserRights& rights, record::User* user) {
  const std::string limit_text(absl::StripAsciiWhitespace(rights.limit()));
  if (smtp::EqualsIgnoreCase(limit_text, kNoLimit)) {
    user->clear_recipients_max();
    user->clear_recipients_per_us();
  } else if (!limit_text.empty()) {
    const std::optional<RateLimit> limit = ParseSendLimit(limit_text);
    if (!limit) return InvalidInput("limit", "{}", NoSendLimit(limit_text));
    user->set_recipients_max(limit->count);
    user->set_recipients_per_us(absl::ToInt64Microseconds(limit->per));
  }
  if (rights.has_message_bytes_max()) {
    const uint64_t bytes_max = rights.message_bytes_max();
    if (bytes_max > 0 && (bytes_max < kSendBytesMin || bytes_max > kSendBytesMax)) {
      return InvalidInput(
          "message_bytes_max",
          "invalid message size limit: expected {} bytes to 2 GiB, or 0 for the policy's limit",
          kSendBytesMin);
    }
    user->set_message_bytes_max(rights.message_bytes_max());
  }
  if (rights.has_connections_max()) {
    if (rights.connections_max() > kSendConnectionsMax) {
      return InvalidInput("connections_max",
                          "invalid connection limit: expected at most {}, or 0 for no limit",
                          kSendConnectionsMax);
    }
    user->set_connections_max(rights.connections_max());
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> CheckedUserName(const std::string& text) {
  std::string name = UserName(text);
  if (!name.empty()) return name;
  return InvalidInput("name",
                      "invalid user name: expected 1 to 128 of the characters a-z 0-9 - _ . + @");
}

absl::Status TakeRights(const admin::UserRights& rights, record::User* user) {
  HOLDFAST_RETURN_IF_ERROR(TakeSenders(rights, user));
  HOLDFAST_RETURN_IF_ERROR(TakeNetworks(rights, user));
  HOLDFAST_RETURN_IF_ERROR(TakeLimits(rights, user));
  if (rights.contact().empty()) return absl::OkStatus();
  if (rights.contact().size() > kContactBytesMax || !IsUtf8(rights.contact()) ||
      std::ranges::any_of(rights.contact(), IsAsciiControl)) {
    return InvalidInput("contact", "a contact must be one line of text of at most {} bytes",
                        kContactBytesMax);
  }
  user->set_contact(rights.contact());
  return absl::OkStatus();
}

std::string SendLimitText(uint32_t recipients, absl::Duration period) {
  return format("{}/{}", recipients, DurationText(period));
}

// Each successful login resets the throttle for its network, so an attacker there gets many
// guesses.
absl::Status CheckUserPassword(const std::string& password) {
  constexpr auto kCharactersMin = 8;
  const auto characters = std::count_if(password.begin(), password.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xC0) != 0x80;  // Skip UTF-8 continuation bytes.
  });
  if (characters >= kCharactersMin) return AtField("password", PreparedPassword(password).status());
  return InvalidInput("password", "the password is too short: use {} characters or more",
                      kCharactersMin);
}

absl::Status FormerUserError(std::string_view name, std::string_view what, const Remedy& remedy) {
  const absl::Status taken = absl::FailedPreconditionError(
      format("a former user `{}` still has {}; choose another name", name, what));
  return WithRemedy(AtField("name", taken), remedy, ", or run {}");
}

absl::StatusOr<std::string> CheckedAccountName(const std::string& text) {
  if (std::string name = AccountName(text); !name.empty()) return name;
  return InvalidInput("name",
                      "invalid name `{}`: expected 1 to 64 characters from a-z 0-9 - _ . + @",
                      smtp::Printable(text, 128));
}

absl::Status CheckAccountRole(admin::AccessRole role) {
  if (role == admin::VIEWER || role == admin::HELPDESK || role == admin::OPERATOR) {
    return absl::OkStatus();
  }
  return InvalidInput("role", "the role must be viewer, helpdesk or operator");
}

absl::Status CheckAccountCount(size_t count) {
  if (count <= kAccountsMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "{} accounts are the limit; remove one first", kAccountsMax);
}

}  // namespace holdfast::node
