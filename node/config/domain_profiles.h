// node/config/domain_profiles.h
// The policy's `domain_profiles`: settings that many hosted domains share. proto/config.proto
// describes each field. The profiles "default" and "backup" exist unless the policy redefines them.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/config/settings.h"

namespace holdfast::node {

inline constexpr std::string_view kDefaultProfile = "default";
// Like the default, but with RecipientVerification::kAskPrimary.
inline constexpr std::string_view kBackupProfile = "backup";

enum class RecipientVerification {
  kListOnly,
  kAskPrimary,
  kListOrPrimary,  // The former for a domain with a recipient list, the latter for any other.
};

enum class ProfileDsn { kAuthenticated, kAlways };

struct DomainProfile {
  std::string name;
  bool built_in = false;
  RecipientVerification verify = RecipientVerification::kListOrPrimary;
  uint32_t unverified_per_hour_max = 1000;  // For each domain, over all nodes.
  absl::Duration verify_refresh = absl::Hours(7 * 24);
  absl::Duration verify_catch_all_interval = absl::Hours(24);
  std::string verify_sender;  // An address, or "<>"; empty: the postmaster address.
  ProfileDsn dsn = ProfileDsn::kAuthenticated;
  absl::Duration expiry = absl::Hours(30 * 24);
  uint64_t queue_bytes_max = uint64_t{10} << 30;  // For each domain.
  absl::Duration keep_delivered;                  // Zero: no copies are kept.
  TlsPolicy tls = TlsPolicy::kMay;                // For connections to the primary.
  bool tls_given = false;                         // By the profile, not by `outbound`.
  absl::Duration down_after = absl::Minutes(15);
  absl::Duration probe_interval = absl::Minutes(1);
  absl::Duration ramp_interval = absl::Seconds(10);
  absl::Duration return_guard = absl::Hours(1);
  absl::Duration expiry_warning = absl::Hours(48);
  // Absent: as the primary offers.
  std::optional<uint64_t> message_bytes_max;  // 0: no limit.
  std::optional<bool> smtputf8;
  std::string recipient_delimiter;  // The policy's, unless the profile has its own.
  bool verify_any_5xx = false;
  bool include_subdomains = false;
  bool defer_unknown_recipients = false;
  bool own_postmaster = false;
  bool forward = false;
};

struct DomainProfiles {
  std::map<std::string, DomainProfile, std::less<>> by_name;  // Includes the built-in ones.
};

}  // namespace holdfast::node
