#include "ops/cli/apply/entry_checks.h"

#include <functional>
#include <set>

#include "base/ascii.h"
#include "base/text.h"
#include "node/common/error_detail.h"
#include "node/config/network_address.h"
#include "node/config/written_names.h"
#include "node/objects/acme_checks.h"
#include "node/objects/dkim_checks.h"
#include "node/objects/secret_checks.h"
#include "node/objects/user_checks.h"
#include "node/objects/webhook_checks.h"
#include "raft/transport/peer_address.h"

namespace holdfast::cli {
namespace {

using Entry = google::protobuf::Message;
// A value in the form that nodes store; nullopt if it is invalid.
using Stored = std::optional<std::string>;

Stored ValidIf(bool valid, std::string_view text) { return valid ? Stored(text) : std::nullopt; }

// Each value of a list may have its own line. An error quotes the one that it refuses.
int QuotedIndex(const Entry& entry, const std::string& name, const std::string& error) {
  const auto* const field = entry.GetDescriptor()->FindFieldByName(name);
  if (field == nullptr || !field->is_repeated() || field->message_type() != nullptr) return 0;
  for (int i = 0; i < entry.GetReflection()->FieldSize(entry, field); ++i) {
    const std::string value = entry.GetReflection()->GetRepeatedString(entry, field, i);
    if (error.find(format("`{}`", value)) != error.npos) return i;
  }
  return 0;
}

class EntryChecks {
 public:
  explicit EntryChecks(const ClusterFile& file) : file_(file) {}

  std::vector<node::ConfigProblem> CheckAll(config::ClusterFile& content) {
    CheckEach(*content.mutable_secrets());
    CheckEach(*content.mutable_users());
    CheckEach(*content.mutable_dkim());
    if (content.has_acme()) Report(content.acme(), Check(*content.mutable_acme()));
    CheckEach(*content.mutable_webhooks());
    CheckEach(*content.mutable_administrators());
    for (auto& entry : *content.mutable_members()) {
      Expect(!entry.hostname().empty(), entry, "hostname", "a host name");
      Text(entry, "hostname", "a host name", node::WrittenDomain);
      Text(entry, "renamed_from", "a host name", node::WrittenDomain);
      Text(entry, "peer_address", "HOST or HOST:PORT", [](const std::string& text) {
        const auto address = raft::ReadHostAndPort(text, /*default_port=*/1);
        return ValidIf(address && address->port != 0, absl::AsciiStrToLower(text));
      });
      Text(entry, "source_addresses", "an IP address", [](const std::string& text) {
        return ValidIf(node::ParseIpAddress(text).has_value(), text);
      });
    }
    Report(content, node::AtField("webhooks", node::CheckWebhookCount(content.webhooks_size())));
    Report(content,
           node::AtField("administrators", node::CheckAccountCount(content.administrators_size())));
    return problems_;
  }

 private:
  using Normalize = std::function<Stored(const std::string&)>;

  void Expect(bool valid, const Entry& entry, const std::string& field, std::string_view expected,
              int index = 0) {
    if (valid) return;
    problems_.push_back(file_.At(entry, field, format("{}: expected {}", field, expected), index));
  }

  // A string, unless it is empty, or each string of a list.
  void Text(Entry& entry, const std::string& name, std::string_view expected,
            const Normalize& normalize) {
    const auto* const field = entry.GetDescriptor()->FindFieldByName(name);
    const auto& reflection = *entry.GetReflection();
    if (!field->is_repeated()) {
      const std::string text = reflection.GetString(entry, field);
      const Stored stored = text.empty() ? text : normalize(text);
      Expect(stored.has_value(), entry, name, expected);
      return reflection.SetString(&entry, field, stored.value_or(text));
    }
    for (int i = 0; i < reflection.FieldSize(entry, field); ++i) {
      const std::string text = reflection.GetRepeatedString(entry, field, i);
      const Stored stored = normalize(text);
      Expect(stored.has_value(), entry, name, format("{}, not `{}`", expected, text), i);
      reflection.SetRepeatedString(&entry, field, i, stored.value_or(text));
    }
  }

  void Report(const Entry& entry, const absl::Status& status) {
    if (!status.ok()) problems_.push_back(ProblemOf(file_, entry, status));
  }

  // The first field of these entries is their name.
  template <typename Item>
  void CheckEach(google::protobuf::RepeatedPtrField<Item>& entries) {
    const auto* const field = Item::descriptor()->field(0);
    std::set<std::string> names;
    for (Item& entry : entries) {
      Report(entry, Check(entry));
      const std::string name = Item::GetReflection()->GetString(entry, field);
      if (name.empty() || names.insert(name).second) continue;
      problems_.push_back(file_.At(entry, field->name(), format("`{}` is given twice", name)));
    }
  }

  void Check(const config::SecretReference& reference) {
    Expect(!reference.has_file() || !reference.has_env(), reference, "env", "either file or env");
  }

  absl::Status Check(config::SecretEntry& secret) {
    Check(secret.value());
    Text(secret, "expires", "a date such as 2027-11-30",
         [](auto& text) { return ValidIf(text.size() == 10 && EndOfDay(text), text); });
    return node::CheckObjectName("secret", secret.name());
  }

  absl::Status Check(config::UserEntry& user) {
    Check(user.password());
    HOLDFAST_ASSIGN_OR_RETURN(*user.mutable_name(), node::CheckedUserName(user.name()));
    record::User stored;
    HOLDFAST_RETURN_IF_ERROR(node::TakeRights(RightsOf(user), &stored));
    CopyCommonFields(stored, &user);
    const uint32_t limit = stored.recipients_max();
    const absl::Duration period = absl::Microseconds(stored.recipients_per_us());
    user.set_rate_limit(limit == 0 ? "" : node::SendLimitText(limit, period));
    return absl::OkStatus();
  }

  static absl::Status Check(config::DkimEntry& dkim) {
    auto request = RequestFrom<admin::DkimAddRequest>(dkim);
    request.clear_ed25519();  // The other fields describe the RSA key.
    HOLDFAST_ASSIGN_OR_RETURN(request, node::CheckedDkimRequest(request));
    CopyCommonFields(request, &dkim);
    return absl::OkStatus();
  }

  absl::Status Check(config::AcmeEntry& acme) {
    Check(acme.authority());
    admin::AcmeEnableRequest request = EnableRequestOf(acme);
    request.set_accept_terms(true);  // The cluster may have accepted them.
    HOLDFAST_ASSIGN_OR_RETURN(const record::AcmeAccount stored, node::EnabledAccount({}, request));
    acme.set_contact(stored.contact());
    *acme.mutable_shared_names() = stored.shared_names();
    return absl::OkStatus();
  }

  absl::Status Check(config::WebhookEntry& webhook) {
    Check(webhook.secret());
    Check(webhook.basic_auth());
    auto settings = RequestFrom<admin::WebhookSettings>(webhook);
    if (webhook.has_url()) HOLDFAST_RETURN_IF_ERROR(node::CheckWebhookUrl(settings));
    HOLDFAST_ASSIGN_OR_RETURN(settings, node::CheckedWebhook(settings, webhook.has_basic_auth()));
    CopyCommonFields(settings, &webhook);
    return node::CheckObjectName("webhook", webhook.name());
  }

  static absl::Status Check(config::AdministratorEntry& account) {
    HOLDFAST_ASSIGN_OR_RETURN(*account.mutable_name(), node::CheckedAccountName(account.name()));
    absl::AsciiStrToLower(account.mutable_role());
    return node::CheckAccountRole(RoleOf(account));
  }

  const ClusterFile& file_;
  std::vector<node::ConfigProblem> problems_;
};

}  // namespace

std::vector<node::ConfigProblem> CheckEntries(const ClusterFile& file,
                                              config::ClusterFile& content) {
  return EntryChecks(file).CheckAll(content);
}

admin::UserRights RightsOf(const config::UserEntry& user) {
  auto rights = RequestFrom<admin::UserRights>(user);
  rights.set_limit(user.rate_limit().empty() ? "none" : user.rate_limit());
  rights.set_message_bytes_max(user.message_bytes_max());
  rights.set_connections_max(user.connections_max());
  return rights;
}

admin::AcmeEnableRequest EnableRequestOf(const config::AcmeEntry& acme) {
  auto request = RequestFrom<admin::AcmeEnableRequest>(acme);
  request.set_contact(acme.contact());
  request.set_shared_only(acme.shared_only());
  *request.mutable_names() = acme.shared_names();
  return request;
}

admin::AccessRole RoleOf(const config::AdministratorEntry& account) {
  admin::AccessRole role = admin::ACCESS_ROLE_UNSET;
  admin::AccessRole_Parse(absl::AsciiStrToUpper(account.role()), &role);
  return role;
}

node::ConfigProblem ProblemOf(const ClusterFile& file, const Entry& entry,
                              const absl::Status& error) {
  const admin::ErrorDetail detail = node::DetailOf(error);
  std::string field = detail.field();
  if (field == "limit") field = "rate_limit";
  if (field == "names") field = "shared_names";
  // Only a remedy suits a file too; other hints name the options of single commands.
  std::string text = detail.has_remedy() ? std::string(Message(error)) : detail.text();
  if (!detail.override_field().empty()) text += "; see " + detail.override_field();
  return file.At(entry, field, field.empty() ? text : format("{}: {}", field, text),
                 QuotedIndex(entry, field, text));
}

std::optional<absl::Time> EndOfDay(const std::string& day) {
  absl::Time begin;
  if (!absl::ParseTime("%Y-%m-%d", day, &begin, nullptr)) return std::nullopt;
  return begin + absl::Hours(24) - absl::Seconds(1);
}

}  // namespace holdfast::cli
