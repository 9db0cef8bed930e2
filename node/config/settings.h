// node/config/settings.h
// What the two configuration files mean, once they are checked: plain values with every default
// filled in. NodeSettings (node_settings.h) comes from the node file, PolicySettings from the
// replicated policy. proto/config.proto says what each field is for; here only what differs.
// config_reader.h makes them; whoever holds one need not check anything again.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/config/dead_letter_settings.h"
#include "node/config/directory_settings.h"
#include "node/config/network_address.h"
#include "node/config/node_settings.h"
#include "node/config/trust_settings.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

enum class TlsPolicy { kNone, kMay, kEncrypt, kVerify };

enum class NextHopKind {
  kMx,    // MX hosts of the destination itself.
  kMxOf,  // MX hosts of `host`.
  kHost,  // `host` itself, no MX lookup: a name or an IP address without brackets.
};

struct RouteSettings {
  std::string pattern;  // "example.com", ".example.com", "*" or an address; lower case A-labels.
  std::string sender;   // "user@example.com", "@example.com" or "<>", lower case; empty: everybody.
  NextHopKind kind = NextHopKind::kMx;
  std::string host;
  uint16_t port = 25;
  TlsPolicy tls = TlsPolicy::kMay;
  bool tls_given = false;  // By the route itself, not by `outbound`.
  bool implicit_tls = false;
  bool lmtp = false;                   // The next hop speaks LMTP (RFC 2033). Only with kHost.
  std::optional<LoginSettings> login;  // Only with kVerify.
  std::string ehlo_name;               // Empty: the node's own.
  std::string client_certificate;      // The name of its secret; empty: none. With TLS only.
  bool keep_provider_fields = false;
  std::optional<uint32_t> dkim_signatures_max;
  std::shared_ptr<const RouteSettings> fallback;  // May be null. Never of kind kMx.
  bool is_fallback = false;
  int line = 0;  // Of the policy's text; 0: it is the default.
};

// A destination is a domain, or an address that has a route of its own.
inline std::string_view DomainOfDestination(std::string_view destination) {
  return destination.substr(destination.rfind('@') + 1);
}

struct RelayDomainSettings {
  std::string domain;  // Lower case A-labels; a leading dot means every domain below.
  // Local parts as written. Compared without regard to case. Absent: every recipient exists.
  std::optional<std::set<std::string>> recipients;
  bool defer_unknown_recipients = false;
};

struct RetrySettings {
  std::vector<absl::Duration> waits = {absl::Minutes(5), absl::Minutes(10), absl::Minutes(20),
                                       absl::Minutes(40), absl::Hours(1)};
  uint32_t jitter_percent = 20;
  absl::Duration expiry = absl::Hours(5 * 24);
  absl::Duration null_sender_expiry = absl::Hours(5 * 24);
  absl::Duration delay_notice_after = absl::Hours(4);
  bool delay_notice_always = false;
};

// What holds for one destination: a rule's values, the general ones where it has none.
struct DestinationSettings {
  std::string pattern;
  uint32_t connections_max = 20;
  uint32_t recipients_per_transaction_max = 50;
  uint32_t messages_per_connection_max = 100;
  std::optional<RateLimit> message_rate;
  RetrySettings retry;
  bool has_connections_max = false;  // It is written, here or in `limits`.
};

struct LimitSettings {
  uint64_t message_bytes_max = 50 << 20;
  uint32_t recipients_max = 1000;
  uint64_t notice_content_bytes_max = 64 << 10;
  absl::Duration future_release_max;  // Zero: FUTURERELEASE is not offered.
};

// What holds for one next hop, over the whole cluster.
struct NextHopSettings {
  std::string pattern;  // "smtp.example", ".example", an IP address, or "*".
  uint32_t connections_max = 20;
  uint32_t messages_per_connection_max = 100;
  std::optional<RateLimit> message_rate;
  std::optional<RateLimit> address_message_rate;
  // Somebody set a limit. Else a destination's own rule may go beyond it.
  bool is_given = false;
  bool has_connections_max = false;  // It is written, here or in `limits`.
};

enum class BareNewlines { kNormalize, kRefuse };

enum class InDoubtPolicy { kRetry, kHold, kBounce };

struct ReplaySettings {
  absl::Duration remember_for = absl::Minutes(15);
  uint32_t messages_max = 100'000;  // In each queue group.
};

struct ForwardingSettings {
  std::string domain;  // Lower case A-labels.
  std::string secret;  // This and the next are names of secrets.
  std::vector<std::string> imported_secrets;
  std::set<std::string> own_domains;  // "example.com", or ".example.com" for its subdomains.

  // Stands for any forwarded mail where only the sender's domain matters.
  std::string postmaster() const { return "postmaster@" + domain; }
};

// Each has its own header, so that a change there does not recompile every user of this one.
struct AccessSettings;
struct BlocklistSettings;
struct DomainProfiles;
struct MailRules;
struct MilterSettings;
struct PolicyServerSettings;
struct Streams;
struct PoolSettings;

struct PolicySettings {
  std::string mail_name;           // Empty: the accepting node's hostname.
  std::string postmaster_address;  // Empty only while every node listens on loopback alone.
  std::vector<Network> trusted_networks;
  std::map<std::string, RelayDomainSettings> relay_domains;  // By domain.
  // By pattern; "*" is always there. A sender's own stand behind it: "* @example.com".
  // So do copies of the fallbacks: "* fallback".
  std::map<std::string, RouteSettings> routes;
  std::map<std::string, DestinationSettings> destinations;  // By pattern; "*" is always there.
  LimitSettings limits;
  uint32_t addresses_per_attempt_max = 5;
  absl::Duration in_doubt_wait = absl::Seconds(30);
  InDoubtPolicy in_doubt_policy = InDoubtPolicy::kRetry;
  ReplaySettings replays;
  // Address, in lower case and without quotes, or "@domain" -> reason.
  std::map<std::string, std::string> suppressions;
  std::set<std::string> own_names;      // Lower case A-labels.
  std::set<std::string> own_addresses;  // IP addresses.
  BareNewlines bare_newlines = BareNewlines::kNormalize;
  uint32_t unknown_recipients_percent_max = 0;       // 0: nobody is stopped for it.
  std::map<std::string, NextHopSettings> next_hops;  // By pattern; "*" is always there.
  bool report_lost_notices = false;
  std::optional<std::string> report_sender;  // Empty: the null sender.
  DeadLetterSettings dead_letters;
  bool rebuilds_automatically = true;
  absl::Duration rebuild_interval_min = absl::Hours(24);
  bool pause_when_refused = true;
  std::vector<std::string> public_addresses;  // IP addresses.
  std::string also_sign_as;                   // A domain; empty: none.
  std::vector<ClientSettings> clients;
  std::vector<smtp::ReplyRule> reply_rules;  // The first that fits counts.
  bool keep_subjects = false;
  bool root_to_postmaster = false;
  std::shared_ptr<const BlocklistSettings> blocklists;   // Null: there are none.
  std::shared_ptr<const AccessSettings> inbound_checks;  // Null: there are none.
  bool smtputf8 = true;
  bool defer_unknown_domains = false;
  std::string recipient_delimiter;  // A set of characters; empty: addresses have no extensions.
  std::shared_ptr<const DomainProfiles> domain_profiles;  // ReadPolicy() never leaves it null.
  std::shared_ptr<const PoolSettings> pools;              // ReadPolicy() never leaves it null.
  std::shared_ptr<const Streams> streams;                 // ReadPolicy() never leaves it null.
  std::optional<PageLoginSettings> page_login;
  std::optional<ForwardingSettings> forwarding;
  std::vector<DirectorySettings> directories;
  bool console_requires_totp = false;
  // By destination: until then what it demands of a connection is not obeyed.
  std::map<std::string, absl::Time> tls_exceptions;
  std::shared_ptr<const MilterSettings> milters;               // Null: there is none.
  std::shared_ptr<const PolicyServerSettings> policy_servers;  // Null: there is none.
  std::shared_ptr<const MailRules> rules;                      // Null: there is none.
};

}  // namespace holdfast::node
