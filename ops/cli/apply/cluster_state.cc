#include "ops/cli/apply/cluster_state.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <google/protobuf/text_format.h>

#include <algorithm>

#include "base/check.h"
#include "node/common/member_settings.h"
#include "node/config/written_names.h"
#include "ops/cli/apply/member_plan.h"

namespace holdfast::cli {
namespace {

config::AcmeEntry AcmeEntryOf(const ClusterState& state) {
  const admin::AcmeStatusResponse& status = state.acme;
  config::AcmeEntry acme;
  acme.set_accept_terms(true);
  CopyCommonFields(status, &acme);
  for (const admin::AcmeName& name : status.names()) {
    if (name.node_id() == 0) acme.add_shared_names(name.name());
  }
  // The API shows this setting only by its effect.
  if (status.names_size() > 0 && acme.shared_names_size() == status.names_size() &&
      !SharesAllHostnames(acme, state)) {
    acme.set_shared_only(true);
  }
  return acme;
}

}  // namespace

void CopyCommonFields(const google::protobuf::Message& from, google::protobuf::Message* to) {
  using google::protobuf::TextFormat;
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  from.GetReflection()->ListFields(from, &fields);
  for (const auto* const field : fields) {
    const auto* const target = to->GetDescriptor()->FindFieldByName(field->name());
    if (target == nullptr || target->type() != field->type() || field->message_type()) continue;
    to->GetReflection()->ClearField(to, target);
    const bool is_list = field->is_repeated();
    for (int i = 0; i < (is_list ? from.GetReflection()->FieldSize(from, field) : 1); ++i) {
      std::string text;
      TextFormat::PrintFieldValueToString(from, field, is_list ? i : -1, &text);
      HOLDFAST_CHECK(TextFormat::ParseFieldValueFromString(text, target, to)) << field->name();
    }
  }
}

std::string MemberHostname(const admin::ClusterNode& member) {
  const std::string name = member.hostname().empty()
                               ? member.address().substr(0, member.address().rfind(':'))
                               : member.hostname();
  return node::WrittenDomain(name).value_or(name);
}

std::string PeerAddressOf(const admin::ClusterNode& member,
                          const admin::ClusterStatusResponse& cluster,
                          const admin::MemberListResponse& members) {
  const std::string& assigned = node::SettingsOfMember(members, member.node_id()).peer_address();
  if (!assigned.empty()) return assigned;
  if (member.node_id() != cluster.node_id() || member.address().empty()) return member.address();
  return member.hostname() + member.address().substr(member.address().rfind(':'));
}

bool SharesAllHostnames(const config::AcmeEntry& acme, const ClusterState& state) {
  return std::ranges::all_of(state.cluster.nodes(), [&acme](const admin::ClusterNode& member) {
    return member.store_only() ||
           std::ranges::contains(acme.shared_names(), MemberHostname(member));
  });
}

config::ClusterFile EntriesOf(const ClusterState& state) {
  config::ClusterFile file;
  for (const admin::Secret& secret : state.secrets.secrets()) {
    config::SecretEntry& entry = *file.add_secrets();
    entry.set_name(secret.name());
    if (!secret.has_expires()) continue;
    entry.set_expires(absl::FormatTime(
        "%Y-%m-%d", absl::FromUnixSeconds(secret.expires().seconds()), absl::UTCTimeZone()));
  }
  for (const admin::User& user : state.users.users()) {
    if (!user.directory().empty()) continue;  // The policy's directory stands for it.
    config::UserEntry& entry = *file.add_users();
    entry.set_name(user.name());
    CopyCommonFields(user.rights(), &entry);
    if (!user.rights().limit().empty()) entry.set_rate_limit(user.rights().limit());
  }
  config::DkimEntry* domain = nullptr;
  for (const admin::DkimKey& key : state.dkim.keys()) {
    if (domain == nullptr || domain->domain() != key.domain()) domain = file.add_dkim();
    domain->set_domain(key.domain());
    if (key.algorithm() == "ed25519") domain->set_ed25519(true);
  }
  if (state.acme.enabled()) *file.mutable_acme() = AcmeEntryOf(state);
  for (const admin::Webhook& webhook : state.webhooks.webhooks()) {
    config::WebhookEntry& entry = *file.add_webhooks();
    entry.set_name(webhook.name());
    CopyCommonFields(webhook.settings(), &entry);
    if (webhook.basic_auth()) entry.mutable_basic_auth();
  }
  for (const admin::Account& account : state.accounts.accounts()) {
    config::AdministratorEntry& entry = *file.add_administrators();
    entry.set_name(account.name());
    entry.set_role(absl::AsciiStrToLower(admin::AccessRole_Name(account.role())));
  }
  for (const admin::ClusterNode& member : state.cluster.nodes()) {
    config::MemberEntry& entry = *file.add_members();
    entry.set_hostname(MemberHostname(member));
    if (member.store_only()) entry.set_store_only(true);
  }
  ExportMemberSettings(state, &file);
  return file;
}

}  // namespace holdfast::cli
