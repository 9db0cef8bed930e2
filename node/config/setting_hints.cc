#include "node/config/setting_hints.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/ranges.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "node/config/config_values.h"
#include "proto/config.pb.h"

namespace holdfast::node {
namespace {

// A longer list is no help.
constexpr size_t kListedFieldsMax = 8;

constexpr GuessedSetting kGuessedSettings[] = {
    {"relayhost relay_host smarthost smart_host relay relay_transport default_transport transport "
     "transports transport_maps nexthop upstream provider",
     "routes.next_hop"},
    {"sender_dependent_relayhost_maps sender_dependent_default_transport_maps", "routes.sender"},
    {"smtp_fallback_relay fallback_relay", "routes.fallback"},
    {"smtp_sasl_password_maps smtp_sasl_auth_enable credentials", "routes.login"},
    {"smtp_tls_policy_maps", "routes.tls"},
    {"smtp_tls_wrappermode", "routes.implicit_tls"},
    {"smtp_helo_name", "routes.ehlo_name"},
    {"smtp_tls_security_level smtp_use_tls", "outbound.tls"},
    {"mynetworks my_networks mynetworks_style trust trusted network networks relay_networks "
     "smtpd_relay_restrictions",
     "trusted_networks"},
    {"mydestination domains virtual_mailbox_domains", "relay_domains"},
    {"relay_recipient_maps local_recipient_maps", "relay_domains.recipients"},
    {"myorigin mydomain mailname", "mail_name"},
    {"postmaster 2bounce_notice_recipient", "postmaster_address"},
    {"message_size_limit max_message_size size_limit size", "limits.message_bytes_max"},
    {"smtpd_recipient_limit", "limits.recipients_max"},
    {"default_destination_concurrency_limit smtp_destination_concurrency_limit concurrency",
     "limits.connections_per_destination_max"},
    {"default_destination_recipient_limit smtp_destination_recipient_limit",
     "limits.recipients_per_transaction_max"},
    {"default_destination_rate_delay smtp_destination_rate_delay rate rate_limit ratelimit "
     "throttle",
     "destinations.message_rate"},
    {"maximal_queue_lifetime queue_lifetime lifetime expiry", "retry.expiry"},
    {"bounce_queue_lifetime", "retry.null_sender_expiry"},
    {"minimal_backoff_time maximal_backoff_time queue_run_delay backoff", "retry.waits"},
    {"delay_warning_time", "retry.delay_notice_after"},
    {"block allow deny reject ban access whitelist blacklist allowlist denylist "
     "smtpd_client_restrictions smtpd_helo_restrictions smtpd_sender_restrictions "
     "smtpd_recipient_restrictions",
     "inbound_checks"},
    {"rbl dnsbl reject_rbl_client postscreen_dnsbl_sites", "blocklists"},
    {"smtpd_milters non_smtpd_milters content_filter filter filters spam rspamd spamassassin "
     "antivirus",
     "milters"},
    {"check_policy_service policy_service policy_services greylisting postgrey postfwd",
     "policy_servers"},
    {"rewrite masquerade masquerade_domains canonical_maps sender_canonical_maps smtp_generic_maps",
     "rules.rewrite_sender"},
    {"redirect recipient_canonical_maps", "rules.redirect_to"},
    {"always_bcc sender_bcc_maps recipient_bcc_maps bcc archive", "rules.copy_to"},
    {"header_checks smtp_header_checks headers", "rules.remove_headers"},
    {"reject_unverified_recipient address_verify_map verification", "domain_profiles.verify"},
    {"srs postsrsd", "forwarding"},
    {"ldap ldaps active_directory ad", "directories"},
    {"smtputf8_enable", "inbound.smtputf8"},
    {"myhostname host_name", "hostname"},
    {"inet_interfaces listen ports bind", "listeners.address"},
    {"inet_protocols ipv6", "attempts.ip_families"},
    {"smtp_bind_address smtp_bind_address6", "attempts.source_addresses"},
    {"smtpd_tls_cert_file", "tls.certificate_file"},
    {"smtpd_tls_key_file", "tls.key_file"},
    {"smtpd_client_connection_count_limit", "sessions.sessions_per_client_max"},
    {"smtpd_timeout", "sessions.command_timeout"},
    {"queue_directory data_directory", "data_dir"},
};

std::vector<const google::protobuf::Descriptor*> SettingFiles() {
  return {config::Policy::descriptor(), config::NodeConfig::descriptor()};
}

SettingPlace PlaceIn(const google::protobuf::Descriptor* file,
                     const std::vector<std::string>& path) {
  std::string closing;
  for (size_t i = 1; i < path.size(); ++i) closing += " }";
  return {format("`{}{}`", fmt::join(path, " { "), closing), file == config::Policy::descriptor()};
}

std::string PlainSettingName(std::string_view word) {
  std::string name = absl::AsciiStrToLower(ToAbsl(word));
  std::ranges::replace(name, '-', '_');
  return name;
}

// The field in a top-level block. One that occurs once has the general value, so it comes first.
std::optional<SettingPlace> FindNestedSetting(const std::string& name) {
  for (const bool is_repeated : {false, true}) {
    for (const google::protobuf::Descriptor* const file : SettingFiles()) {
      for (int i = 0; i < file->field_count(); ++i) {
        const google::protobuf::FieldDescriptor& block = *file->field(i);
        if (block.message_type() != nullptr && block.is_repeated() == is_repeated &&
            block.message_type()->FindFieldByName(name) != nullptr)
          return PlaceIn(file, {block.name(), name});
      }
    }
  }
  return std::nullopt;
}

bool IsPostfixSetting(std::string_view name) {
  return name.starts_with("smtp_") || name.starts_with("smtpd_") || name.starts_with("lmtp_") ||
         name.starts_with("postscreen_") || name.ends_with("_maps") ||
         name.ends_with("_restrictions") || name.ends_with("_transport");
}

}  // namespace

std::span<const GuessedSetting> GuessedSettings() { return kGuessedSettings; }

std::string SettingPlace::Text() const {
  return format("{} in the {}", field, in_policy ? "policy" : "node file");
}

std::optional<SettingPlace> SettingAt(std::string_view path) {
  const std::vector<std::string> names = absl::StrSplit(ToAbsl(path), '.');
  for (const google::protobuf::Descriptor* const file : SettingFiles()) {
    const google::protobuf::Descriptor* block = file;
    const auto enters = [&block](const std::string& name) {
      const auto* const field = block == nullptr ? nullptr : block->FindFieldByName(name);
      if (field != nullptr) block = field->message_type();
      return field != nullptr;
    };
    if (std::ranges::all_of(names, enters)) return PlaceIn(file, names);
  }
  return std::nullopt;
}

std::optional<SettingPlace> FindSetting(std::string_view word) {
  const std::string name = PlainSettingName(word);
  for (const GuessedSetting& one : kGuessedSettings) {
    if (format(" {} ", one.guesses).contains(format(" {} ", name))) return SettingAt(one.path);
  }
  for (const std::string& path : {name, name + "s"}) {
    if (std::optional<SettingPlace> top = SettingAt(path)) return top;
  }
  return FindNestedSetting(name);
}

std::string UnknownFieldHint(const google::protobuf::Descriptor& type, std::string_view name) {
  std::vector<std::string> names;
  names.reserve(static_cast<size_t>(type.field_count()));
  for (int i = 0; i < type.field_count(); ++i) names.emplace_back(type.field(i)->name());
  const std::string plain = PlainSettingName(name);
  if (plain.contains("alias")) {
    return "use `holdfast recipients import --aliases` for a hosted domain, or `rules { "
           "redirect_to }` for the mail of your own clients";
  }
  const std::optional<std::string> nearest = NearestName(plain, names);
  const std::optional<SettingPlace> setting = FindSetting(name);
  // A name that exists elsewhere is no misspelling, unless only a letter or so is off.
  const bool is_close = nearest && std::max(nearest->size(), plain.size()) <=
                                       std::min(nearest->size(), plain.size()) + 1;
  const bool is_file = std::ranges::contains(SettingFiles(), &type);
  // The manual pages have only the policy and the node file.
  const bool is_listed =
      names.size() <= kListedFieldsMax || type.file() != SettingFiles()[0]->file();
  if (nearest && (!setting || ((is_close || !is_file) && nearest->front() == plain.front())))
    return format("did you mean `{}`?", *nearest);
  if (setting && (is_file || names.size() > kListedFieldsMax)) return "use " + setting->Text();
  if (is_listed) return format("its fields are {}", fmt::join(names, ", "));
  if (IsPostfixSetting(plain))
    return "for Postfix's settings, `holdfast import postfix` converts a main.cf";
  const bool is_of_node =
      &type == config::NodeConfig::descriptor() || (!is_file && type.name().ends_with("Config"));
  return format("`man holdfast-{}` describes the fields", is_of_node ? "node" : "policy");
}

std::optional<std::string> SyntaxHint(std::string_view message) {
  for (const std::string_view start : {"Already saw decimal point", "Numbers starting with leading",
                                       "Hex and octal numbers", "\"e\" must be followed"}) {
    if (message.starts_with(start))
      return R"(an address or a network must be quoted, as in "192.0.2.0/24")";
  }
  if (message.ends_with("found \"=\".") || message.ends_with("got: ="))
    return R"(a field has a colon instead of `=`, as in mail_name: "example.com")";
  if (message.starts_with(R"(Expected "{", found "")"))
    return R"(this field is a block with fields of its own, as in relay_domains { domain: "example.com" })";
  return std::nullopt;
}

}  // namespace holdfast::node
