#include "node/config/domain_profile_reader.h"

#include <limits>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/domain_profiles.h"
#include "proto/config.pb.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr DurationBounds kProfileIntervalBounds = {absl::Seconds(1), absl::Hours(24 * 365)};

void ReadProfileVerification(const ConfigScope& scope, DomainProfile* profile) {
  const std::optional<int> verify = scope.Enumerator("verify");
  if (verify == config::LIST_ONLY) profile->verify = RecipientVerification::kListOnly;
  if (verify == config::ASK_PRIMARY) profile->verify = RecipientVerification::kAskPrimary;
  scope.ReadNumber("unverified_per_hour_max", &profile->unverified_per_hour_max, 0, 1'000'000);
  scope.ReadDuration("verify_refresh", &profile->verify_refresh, kProfileIntervalBounds);
  scope.ReadDuration("verify_catch_all_interval", &profile->verify_catch_all_interval,
                     kProfileIntervalBounds);
  scope.ReadFlag("verify_any_5xx", &profile->verify_any_5xx);
  scope.ReadText("verify_sender", &profile->verify_sender);
  const std::string& sender = profile->verify_sender;
  if (!sender.empty() && sender != "<>" && !smtp::ParseMailbox(sender, smtp::PathRules{}).path) {
    scope.Problem("verify_sender",
                  format("`{}` is not a valid sender; expected an address, such as "
                         "\"postmaster@example.com\", or \"<>\"",
                         sender));
  }
}

DomainProfile ReadProfile(const ConfigScope& scope, const DomainProfile& defaults) {
  DomainProfile profile = defaults;
  profile.name = scope.RequiredText("name");
  if (!profile.name.empty() && !IsPlainName(profile.name)) {
    scope.Problem("name", format("`{}` is not a valid profile name; expected 1 to 64 characters "
                                 "of a-z A-Z 0-9 - _ .",
                                 profile.name));
  }
  ReadProfileVerification(scope, &profile);
  scope.ReadFlag("include_subdomains", &profile.include_subdomains);
  scope.ReadFlag("own_postmaster", &profile.own_postmaster);
  scope.ReadFlag("forward", &profile.forward);
  scope.ReadFlag("defer_unknown_recipients", &profile.defer_unknown_recipients);
  if (scope.Enumerator("dsn") == config::ALWAYS) profile.dsn = ProfileDsn::kAlways;
  scope.ReadDuration("expiry", &profile.expiry, kProfileIntervalBounds);
  scope.ReadNumber("queue_bytes_max", &profile.queue_bytes_max, 1024,
                   std::numeric_limits<int64_t>::max());
  scope.ReadDuration("keep_delivered", &profile.keep_delivered,
                     {absl::ZeroDuration(), absl::Hours(24 * 365)});
  if (scope.Has("message_bytes_max")) {
    scope.ReadNumber("message_bytes_max", &profile.message_bytes_max.emplace(), 0,
                     std::numeric_limits<int64_t>::max());
  }
  if (scope.Has("smtputf8")) scope.ReadFlag("smtputf8", &profile.smtputf8.emplace());
  ReadDelimiterField(scope, &profile.recipient_delimiter);
  scope.ReadDuration("down_after", &profile.down_after, kProfileIntervalBounds);
  scope.ReadDuration("probe_interval", &profile.probe_interval, kProfileIntervalBounds);
  scope.ReadDuration("ramp_interval", &profile.ramp_interval, kProfileIntervalBounds);
  scope.ReadDuration("return_guard", &profile.return_guard, kProfileIntervalBounds);
  scope.ReadDuration("expiry_warning", &profile.expiry_warning, kProfileIntervalBounds);
  profile.tls_given = scope.Has("tls");
  ReadTlsPolicy(scope, &profile.tls);
  return profile;
}

}  // namespace

void ReadDelimiterField(const ConfigScope& scope, std::string* delimiter) {
  // The punctuation of an unquoted local part (RFC 5322 3.2.3).
  constexpr std::string_view kAllowed = "+-=_.!#$%&'*/?^`{|}~";
  if (!scope.Has("recipient_delimiter")) return;
  scope.ReadText("recipient_delimiter", delimiter);
  if (delimiter->find_first_not_of(kAllowed) == std::string::npos) return;
  scope.Problem(
      "recipient_delimiter",
      format("`{}` is not a valid recipient delimiter; expected one or more of {}, such as \"+\"",
             *delimiter, kAllowed));
}

void ReadTlsPolicy(const ConfigScope& scope, TlsPolicy* tls) {
  const std::optional<int> given = scope.Enumerator("tls");
  if (!given) return;
  *tls = *given == config::TLS_NONE      ? TlsPolicy::kNone
         : *given == config::TLS_ENCRYPT ? TlsPolicy::kEncrypt
         : *given == config::TLS_VERIFY  ? TlsPolicy::kVerify
                                         : TlsPolicy::kMay;
}

std::shared_ptr<const DomainProfiles> ReadDomainProfiles(const ConfigScope& root,
                                                         TlsPolicy outbound_tls) {
  DomainProfile defaults;
  defaults.tls = outbound_tls;
  root.ReadText("recipient_delimiter", &defaults.recipient_delimiter);
  auto profiles = std::make_shared<DomainProfiles>();
  for (int i = 0; i < root.CountOf("domain_profiles"); ++i) {
    const ConfigScope scope = root.Nested("domain_profiles", i);
    const DomainProfile profile = ReadProfile(scope, defaults);
    if (!profile.name.empty() && !profiles->by_name.emplace(profile.name, profile).second) {
      scope.Problem("name", format("two profiles are named `{}`; keep one", profile.name));
    }
  }
  for (const std::string_view name : {kDefaultProfile, kBackupProfile}) {
    DomainProfile profile = defaults;
    profile.name = name;
    profile.built_in = true;
    if (name == kBackupProfile) profile.verify = RecipientVerification::kAskPrimary;
    profiles->by_name.emplace(name, std::move(profile));
  }
  return profiles;
}

}  // namespace holdfast::node
