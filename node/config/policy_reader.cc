// The policy: from its message to PolicySettings, with every semantic check.
#include <google/protobuf/text_format.h>

#include <utility>

#include "base/text.h"
#include "node/config/access_reader.h"
#include "node/config/blocklist_reader.h"
#include "node/config/config_reader.h"
#include "node/config/config_text.h"
#include "node/config/config_values.h"
#include "node/config/directory_reader.h"
#include "node/config/domain_profile_reader.h"
#include "node/config/forwarding_reader.h"
#include "node/config/milter_reader.h"
#include "node/config/network_hint.h"
#include "node/config/pool_reader.h"
#include "node/config/route_reader.h"
#include "node/config/rule_reader.h"
#include "node/config/stream_reader.h"
#include "node/config/trust_reader.h"
#include "proto/config.pb.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/ip_address.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kCountMax = 1000000;
constexpr DurationBounds kWaitBounds = {absl::Milliseconds(1), absl::Hours(24 * 30)};
constexpr DurationBounds kExpiryBounds = {absl::ZeroDuration(), absl::Hours(24 * 365)};

class PolicyReader {
 public:
  PolicyReader(const ConfigScope& root, const PolicyReadOptions& options)
      : root_(root), options_(options) {}

  PolicySettings Read() {
    ReadNames();
    ReadTrustedNetworks();
    ReadRelayDomains();
    ReadLimits();
    ReadRetry(root_.Nested("retry"), &general_.retry);
    ReadOutbound();
    ReadRoutes();
    ReadDestinations();
    ReadInDoubt();
    ReadDeadLetters();
    ReadReplays();
    ReadRebuild();
    ReadSuppressions();
    ReadOwnHosts();
    ReadInbound();
    ReadNextHops();
    ReadNotices();
    root_.Nested("outbound").ReadFlag("pause_when_refused", &settings_.pause_when_refused);
    root_.ReadFlag("keep_subjects", &settings_.keep_subjects);
    ReadOutboundIdentity(root_.Nested("outbound"), &settings_);
    ReadClients(root_, &settings_.clients);
    CheckTrust();
    CheckTrustedProxies();
    ReadReplyRules();
    root_.ReadFlag("root_to_postmaster", &settings_.root_to_postmaster);
    ReadDelimiterField(root_, &settings_.recipient_delimiter);
    ReadPageLogin(root_, options_, &settings_.page_login);
    root_.ReadFlag("console_requires_totp", &settings_.console_requires_totp);
    ReadTlsExceptions(root_, options_, &settings_);
    settings_.milters = ReadMilters(root_);
    settings_.policy_servers = ReadPolicyServers(root_);
    settings_.domain_profiles = ReadDomainProfiles(root_, default_route_.tls);
    settings_.streams = ReadStreams(root_);
    ReadForwarding(root_, options_, &settings_);
    settings_.directories = ReadDirectories(root_, options_);
    settings_.pools = ReadPools(root_);
    settings_.inbound_checks = ReadAccessChecks(root_, AllTrusted());
    settings_.blocklists = ReadBlocklists(root_, options_);
    settings_.rules = ReadMailRules(root_, options_.in_force);
    return std::move(settings_);
  }

 private:
  void ReadNames() {
    if (root_.Has("mail_name")) {
      const std::string text = root_.Text("mail_name");
      const std::optional<std::string> key = smtp::DomainKey(text);
      if (ParseIpAddress(text)) {
        root_.Note(
            ProblemKind::kLateMistake, "mail_name", -1,
            format("`{}` is an IP address; expected a domain, such as \"example.com\"", text));
      }
      if (!key || key->starts_with('[')) {
        root_.Problem("mail_name",
                      format("`{}` is not a valid domain, such as \"example.com\"", text));
      } else {
        settings_.mail_name = *key;
      }
    }
    if (root_.Has("postmaster_address")) {
      const std::string text = root_.Text("postmaster_address");
      const smtp::PathResult parsed = smtp::ParseMailbox(text, smtp::PathRules{});
      if (!parsed.path || parsed.path->domain.empty()) {
        root_.Problem(
            "postmaster_address",
            format("`{}` is not a valid email address, such as \"ops@example.com\"", text));
      } else {
        settings_.postmaster_address = parsed.path->mailbox();
      }
    } else if (options_.beyond_loopback) {
      root_.Problem("postmaster_address",
                    "postmaster_address is required when a listener can be reached from outside: "
                    "it receives mail to postmaster and reports of undeliverable bounces");
    }
  }

  void ReadTrustedNetworks() {
    const int count = root_.CountOf("trusted_networks");
    if (count == 0) {
      settings_.trusted_networks = {*Network::Parse("127.0.0.0/8"), *Network::Parse("::1")};
    }
    for (int i = 0; i < count; ++i) {
      const std::string text = root_.Text("trusted_networks", i);
      const std::optional<Network> network = Network::Parse(text);
      if (!network) {
        root_.ProblemAt("trusted_networks", i,
                        format("`{}` is not a valid network; expected \"192.0.2.0/24\" or "
                               "\"2001:db8::/32\" with all host bits zero, or one address{}",
                               text, NetworkHint(text)));
      } else if (network->CoversAllIpv4() || network->PrefixLength() == 0) {
        root_.ProblemAt("trusted_networks", i,
                        format("`{}` trusts every address, which makes an open relay; list the "
                               "networks of your own clients",
                               text));
      } else {
        settings_.trusted_networks.push_back(*network);
      }
    }
  }

  // A load balancer needs no trust where it names the clients, and elsewhere all of them have it.
  void CheckTrustedProxies() {
    const std::vector<Network> trusted = AllTrusted();
    for (const Network& proxy : options_.proxies_at_open_doors) {
      const auto trusts = [&](const Network& network) {
        return network.Contains(proxy.base) || proxy.Contains(network.base);
      };
      if (std::none_of(trusted.begin(), trusted.end(), trusts)) continue;
      root_.Note(ProblemKind::kWarning, "trusted_networks", 0,
                 format("trusted_networks includes the load balancer {}: its clients may relay to "
                        "any domain on a listener without proxy_from; set proxy_from on each "
                        "listener behind it, or remove it from trusted_networks",
                        proxy.ToString()));
      return;
    }
  }

  // Those of clients with rights of their own, too: they relay to anywhere.
  std::vector<Network> AllTrusted() const {
    std::vector<Network> all = settings_.trusted_networks;
    for (const ClientSettings& client : settings_.clients) {
      all.insert(all.end(), client.networks.begin(), client.networks.end());
    }
    return all;
  }

  // Halves of the Internet make an open relay as the whole does.
  void CheckTrust() {
    const std::vector<Network> trusted = AllTrusted();
    const char* const field =
        root_.CountOf("trusted_networks") > 0 ? "trusted_networks" : "clients";
    const char* const who =
        settings_.clients.empty() ? "trusted_networks" : "trusted_networks and clients";
    constexpr double kShareMax = 0.25;
    for (const auto& [region, name] : {std::pair("0.0.0.0/0", "IPv4 addresses"),
                                       std::pair("2000::/3", "public IPv6 addresses")}) {
      const double share = CoveredShare(trusted, *Network::Parse(region));
      if (share < kShareMax) continue;
      root_.Note(ProblemKind::kLateMistake, field, 0,
                 format("{} cover {:.0f} % of all {}, which makes an open relay; list the networks "
                        "of your own clients",
                        who, 100 * share, name));
      return;
    }
  }

  // "example.com", ".example.com" and, where allowed, "*", as keys. Notes a problem otherwise.
  std::optional<std::string> ReadPattern(const ConfigScope& scope, std::string_view field,
                                         bool star_allowed) {
    const std::string text = scope.RequiredText(field);
    if (text.empty()) return std::nullopt;
    if (text == "*" && star_allowed) return text;
    const bool below = text[0] == '.';
    std::optional<std::string> key = smtp::DomainKey(below ? text.substr(1) : text);
    if (!key || (below && key->starts_with('['))) {
      scope.Problem(field, format("`{}` is not a valid domain; expected \"example.com\"{} "
                                  "\".example.com\" for all its subdomains",
                                  text, star_allowed ? ", \"*\" for all, or" : ", or"));
      return std::nullopt;
    }
    if (ParseIpAddress(text)) {
      scope.Note(ProblemKind::kLateMistake, field, -1,
                 format("`{0}` is an IP address, which is never a recipient domain; for mail to "
                        "user@[{0}] write \"[{0}]\"",
                        text));
    }
    return below ? "." + *key : *key;
  }

  void ReadRelayDomains() {
    for (int i = 0; i < root_.CountOf("relay_domains"); ++i) {
      const ConfigScope scope = root_.Nested("relay_domains", i);
      const std::optional<std::string> domain = ReadPattern(scope, "domain", false);
      if (!domain) continue;
      RelayDomainSettings relay{*domain, std::nullopt};
      scope.ReadFlag("defer_unknown_recipients", &relay.defer_unknown_recipients);
      for (int j = 0; j < scope.CountOf("recipients"); ++j) {
        const std::string text = scope.Text("recipients", j);
        const bool whole = text.find('@') != std::string::npos && text[0] != '"';
        const smtp::PathResult parsed = smtp::ParseMailbox(text + "@x.example", LocalRules());
        if (text.empty() || whole || !parsed.path) {
          scope.ProblemAt(
              "recipients", j,
              format("`{}` is not a valid local part; expected the text before the @", text));
          continue;
        }
        if (!relay.recipients) relay.recipients.emplace();
        relay.recipients->insert(smtp::ToLowerAscii(text));
      }
      if (!settings_.relay_domains.emplace(*domain, std::move(relay)).second) {
        scope.Problem("domain", format("relay domain `{}` is given twice; keep one", *domain));
      }
    }
  }

  static smtp::PathRules LocalRules() {
    smtp::PathRules rules;
    rules.allow_utf8 = true;
    return rules;
  }

  static void ReadRate(const ConfigScope& scope, std::optional<RateLimit>* rate,
                       std::string_view field = "message_rate") {
    if (!scope.Has(field)) return;
    const std::string text = scope.Text(field);
    *rate = ParseRate(text);
    if (!*rate) {
      scope.Problem(
          field,
          format("`{}` is not a valid rate; expected messages per time, such as \"100/1m\"", text));
    }
  }

  static void ReadDestinationLimits(const ConfigScope& scope, std::string_view connections_field,
                                    DestinationSettings* destination) {
    destination->has_connections_max |= scope.Has(connections_field);
    scope.ReadNumber(connections_field, &destination->connections_max, 1, kCountMax);
    scope.ReadNumber("recipients_per_transaction_max", &destination->recipients_per_transaction_max,
                     1, kCountMax);
    scope.ReadNumber("messages_per_connection_max", &destination->messages_per_connection_max, 1,
                     kCountMax);
    ReadRate(scope, &destination->message_rate);
  }

  void ReadLimits() {
    const ConfigScope scope = root_.Nested("limits");
    LimitSettings& limits = settings_.limits;
    scope.ReadNumber("message_bytes_max", &limits.message_bytes_max, 1024, uint64_t{2} << 30);
    scope.ReadNumber("recipients_max", &limits.recipients_max, 1, 10000);
    scope.ReadNumber("notice_content_bytes_max", &limits.notice_content_bytes_max, 0, 1 << 20);
    scope.ReadDuration("future_release_max", &limits.future_release_max,
                       {absl::Seconds(1), absl::Hours(24 * 30)});
    ReadDestinationLimits(scope, "connections_per_destination_max", &general_);
  }

  static void ReadRetry(const ConfigScope& scope, RetrySettings* retry) {
    constexpr int kWaitsMax = 100;
    const int count = scope.CountOf("waits");
    if (count > kWaitsMax) {
      scope.ProblemAt("waits", kWaitsMax, format("at most {} waits", kWaitsMax));
    } else if (count > 0) {
      retry->waits.clear();
      for (int i = 0; i < count; ++i) {
        const auto wait = scope.DurationOf("waits", i, kWaitBounds);
        if (wait) retry->waits.push_back(*wait);
      }
    }
    scope.ReadNumber("jitter_percent", &retry->jitter_percent, 0, 90);
    scope.ReadDuration("expiry", &retry->expiry, kExpiryBounds);
    if (scope.Has("expiry")) retry->null_sender_expiry = retry->expiry;
    scope.ReadDuration("null_sender_expiry", &retry->null_sender_expiry, kExpiryBounds);
    scope.ReadDuration("delay_notice_after", &retry->delay_notice_after, kExpiryBounds);
    scope.ReadFlag("delay_notice_always", &retry->delay_notice_always);
    if (retry->expiry > absl::ZeroDuration() && !retry->waits.empty() &&
        retry->expiry < retry->waits.front() && (scope.Has("expiry") || count > 0)) {
      scope.Note(
          ProblemKind::kWarning, scope.Has("expiry") ? "expiry" : "waits", -1,
          format("mail bounces after one attempt: expiry {} is shorter than the first wait, {}",
                 DurationText(retry->expiry), DurationText(retry->waits.front())));
    }
  }

  void ReadOutbound() {
    const ConfigScope scope = root_.Nested("outbound");
    scope.ReadNumber("port", &default_route_.port, 1, 65535);
    ReadTlsPolicy(scope, &default_route_.tls);
    default_route_.implicit_tls = default_route_.port == kImplicitTlsPort;
    scope.ReadNumber("addresses_per_attempt_max", &settings_.addresses_per_attempt_max, 1, 100);
    default_route_.pattern = "*";
  }

  void ReadRoutes() {
    for (int i = 0; i < root_.CountOf("routes"); ++i) {
      const ConfigScope scope = root_.Nested("routes", i);
      RouteSettings route = default_route_;
      route.line = root_.LineOf("routes", i);
      const bool is_address = scope.Text("destination").find('@') != std::string::npos;
      const std::optional<std::string> pattern =
          is_address ? ReadRoutedAddress(scope) : ReadPattern(scope, "destination", true);
      route.pattern = pattern.value_or("");
      ReadRoute(scope, options_, &route);
      if (!pattern) continue;
      const std::string key = RouteKey(route.pattern, route.sender);
      if (route.fallback) settings_.routes.emplace(key + " fallback", *route.fallback);
      if (!settings_.routes.emplace(key, std::move(route)).second) {
        scope.Problem("destination", format("two routes for `{}`; keep one", key));
      }
    }
    settings_.routes.emplace("*", default_route_);
  }

  void ReadDestinations() {
    for (int i = 0; i < root_.CountOf("destinations"); ++i) {
      const ConfigScope scope = root_.Nested("destinations", i);
      DestinationSettings destination = general_;
      const std::optional<std::string> pattern = ReadPattern(scope, "destination", true);
      ReadDestinationLimits(scope, "connections_max", &destination);
      ReadRetry(scope.Nested("retry"), &destination.retry);
      if (!pattern) continue;
      destination.pattern = *pattern;
      if (!settings_.destinations.emplace(*pattern, std::move(destination)).second) {
        scope.Problem("destination", format("two rules for destination `{}`; keep one", *pattern));
      }
    }
    general_.pattern = "*";
    settings_.destinations.emplace("*", general_);
  }

  void ReadNotices() {
    const ConfigScope scope = root_.Nested("notices");
    scope.ReadFlag("report_lost", &settings_.report_lost_notices);
    if (!scope.Has("report_sender")) return;
    const std::string text = scope.Text("report_sender");
    settings_.report_sender = text == "<>" ? "" : text;
    if (text == "<>" || smtp::ParseMailbox(text, smtp::PathRules{}).path) return;
    scope.Problem(
        "report_sender",
        format("`{}` is not a valid sender; expected \"relay@example.com\" or \"<>\"", text));
  }

  void ReadDeadLetters() {
    const auto scope = root_.Nested("dead_letters");
    DeadLetterSettings& read = settings_.dead_letters;
    const DurationBounds kept{absl::ZeroDuration(), absl::Hours(365 * 24)};
    scope.ReadDuration("keep_failed", &read.keep_failed, kept);
    scope.ReadDuration("keep_removed", &read.keep_removed, kept);
    scope.ReadDuration("quarantine_expiry", &read.quarantine_expiry, kept);
    scope.ReadNumber("spam_bytes_max", &read.spam_bytes_max, 0, INT64_MAX);
    scope.ReadFlag("digest", &read.digest);
    scope.ReadDuration("digest_delay", &read.digest_delay, {absl::Seconds(0), absl::Minutes(45)});
    scope.ReadDuration("digest_interval", &read.digest_interval,
                       {absl::Seconds(1), absl::Hours(24)});
  }

  void ReadInDoubt() {
    const ConfigScope scope = root_.Nested("in_doubt");
    scope.ReadDuration("wait", &settings_.in_doubt_wait, {absl::ZeroDuration(), absl::Hours(24)});
    const std::optional<int> then = scope.Enumerator("then");
    if (then == config::IN_DOUBT_HOLD) settings_.in_doubt_policy = InDoubtPolicy::kHold;
    if (then == config::IN_DOUBT_BOUNCE) settings_.in_doubt_policy = InDoubtPolicy::kBounce;
  }

  void ReadReplays() {
    const ConfigScope scope = root_.Nested("replays");
    scope.ReadDuration("remember_for", &settings_.replays.remember_for,
                       {absl::ZeroDuration(), absl::Hours(24)});
    scope.ReadNumber("messages_max", &settings_.replays.messages_max, 1, kCountMax);
  }

  void ReadRebuild() {
    const ConfigScope scope = root_.Nested("rebuild");
    scope.ReadFlag("automatic", &settings_.rebuilds_automatically);
    scope.ReadDuration("interval_min", &settings_.rebuild_interval_min,
                       {absl::ZeroDuration(), absl::Hours(365 * 24)});
  }

  void ReadSuppressions() {
    for (int i = 0; i < root_.CountOf("suppressions"); ++i) {
      const ConfigScope scope = root_.Nested("suppressions", i);
      const std::string text = scope.RequiredText("address");
      if (text.empty()) continue;
      std::string key;
      if (text[0] == '@') {
        const std::optional<std::string> domain = smtp::DomainKey(text.substr(1));
        if (domain) key = "@" + *domain;
      } else {
        const smtp::PathResult parsed = smtp::ParseMailbox(text, LocalRules());
        if (parsed.path && !parsed.path->domain.empty()) {
          key = format("{}@{}", smtp::ToLowerAscii(smtp::UnquoteLocalPart(parsed.path->local_part)),
                       parsed.path->domain_key);
        }
      }
      if (key.empty()) {
        scope.Problem("address", format("`{}` is not a valid email address; expected "
                                        "\"user@example.com\" or \"@example.com\"",
                                        text));
        continue;
      }
      if (!settings_.suppressions.emplace(key, scope.Text("reason")).second) {
        // Earlier builds took it where one of the two has quotes.
        scope.Note(ProblemKind::kLateMistake, "address", -1,
                   format("`{}` is suppressed twice; keep one", text));
      }
    }
  }

  // A host's name or IP address as a key; in brackets too, as in a route. DNS tools print names
  // with a dot at the end.
  static std::optional<std::string> HostKey(std::string text) {
    if (text.starts_with('[') && text.ends_with(']')) {
      text = text.substr(1, text.size() - 2);
      if (smtp::EqualsIgnoreCase(text.substr(0, 5), "IPv6:")) text = text.substr(5);
    }
    if (const std::optional<std::string> address = AddressKey(text)) return address;
    if (text.size() > 1 && text.ends_with('.')) text.pop_back();
    const std::optional<std::string> key = smtp::DomainKey(text);
    return key && !key->starts_with('[') ? key : std::nullopt;
  }

  void ReadOwnHosts() {
    for (int i = 0; i < root_.CountOf("own_hosts"); ++i) {
      const std::string text = root_.Text("own_hosts", i);
      const std::optional<std::string> key = HostKey(text);
      if (!key) {
        root_.ProblemAt(
            "own_hosts", i,
            format("`{}` is not a valid host; expected \"mx2.example.com\" or \"192.0.2.7\"",
                   text));
      } else if (ParseIpAddress(*key)) {
        settings_.own_addresses.insert(*key);
      } else {
        settings_.own_names.insert(*key);
      }
    }
  }

  void ReadInbound() {
    root_.Nested("inbound").ReadFlag("smtputf8", &settings_.smtputf8);
    root_.Nested("inbound").ReadFlag("defer_unknown_domains", &settings_.defer_unknown_domains);
    const std::optional<int> bare = root_.Nested("inbound").Enumerator("bare_newlines");
    if (bare == config::BARE_NEWLINES_REFUSE) settings_.bare_newlines = BareNewlines::kRefuse;
    root_.Nested("inbound").ReadNumber("unknown_recipients_percent_max",
                                       &settings_.unknown_recipients_percent_max, 0, 99);
  }

  void ReadNextHops() {
    const DestinationSettings& destinations = settings_.destinations.at("*");
    NextHopSettings general{"*", destinations.connections_max,
                            destinations.messages_per_connection_max, std::nullopt, std::nullopt};
    const ConfigScope limits = root_.Nested("limits");
    general.is_given = limits.Has("connections_per_next_hop_max");
    general.has_connections_max = general.is_given || destinations.has_connections_max;
    limits.ReadNumber("connections_per_next_hop_max", &general.connections_max, 1, kCountMax);
    for (int i = 0; i < root_.CountOf("next_hops"); ++i) {
      const ConfigScope scope = root_.Nested("next_hops", i);
      const std::string text = scope.RequiredText("host");
      if (text.empty()) continue;
      const bool below = text[0] == '.';
      const std::optional<std::string> key = HostKey(below ? text.substr(1) : text);
      if (!key || (below && ParseIpAddress(*key))) {
        scope.Problem("host", format("`{}` is not a valid host; expected \"smtp.example.net\", "
                                     "\"192.0.2.1\", or \".example.net\" for every host below it",
                                     text));
        continue;
      }
      NextHopSettings rule = general;
      rule.pattern = below ? "." + *key : *key;
      rule.is_given = true;
      rule.has_connections_max |= scope.Has("connections_max");
      scope.ReadNumber("connections_max", &rule.connections_max, 1, kCountMax);
      scope.ReadNumber("messages_per_connection_max", &rule.messages_per_connection_max, 1,
                       kCountMax);
      ReadRate(scope, &rule.message_rate);
      ReadRate(scope, &rule.address_message_rate, "address_message_rate");
      if (!settings_.next_hops.emplace(rule.pattern, rule).second) {
        scope.Problem("host", format("two rules for next hop `{}`; keep one", rule.pattern));
      }
    }
    settings_.next_hops.emplace("*", general);
  }

  void ReadReplyRules() {
    for (int i = 0; i < root_.CountOf("reply_rules"); ++i) {
      const ConfigScope scope = root_.Nested("reply_rules", i);
      smtp::ReplyRule& rule = settings_.reply_rules.emplace_back();
      if (const std::string text = scope.Text("next_hop"); !text.empty()) {
        const bool below = text[0] == '.';
        const std::optional<std::string> key = HostKey(below ? text.substr(1) : text);
        if (key) {
          rule.next_hop = below ? "." + *key : *key;
        } else {
          scope.Problem("next_hop",
                        format("`{}` is not a valid host; expected \"smtp.example.net\", or "
                               "\".example.net\" for every host below it",
                               text));
        }
      }
      rule.match = smtp::ToLowerAscii(scope.RequiredText("match"));
      if (!rule.match.empty() && rule.match.find_first_not_of("* ") == std::string::npos) {
        scope.Problem("match", "this pattern matches every reply; include some text of the reply");
      }
      if (scope.Has("cause")) {
        rule.cause = smtp::ParseReplyCause(scope.Text("cause"));
        if (!rule.cause) {
          scope.Problem("cause", format("`{}` is not a cause; expected one of: {}",
                                        scope.Text("cause"), smtp::ReplyCauseNames()));
        }
      } else if (!scope.Has("wait")) {
        scope.Problem(
            "wait",
            "wait is required: how long matching mail is deferred, such as \"1h\"; or set a cause");
      }
      scope.ReadDuration("wait", &rule.wait, {absl::ZeroDuration(), absl::Hours(7 * 24)});
    }
  }

  const ConfigScope& root_;
  const PolicyReadOptions& options_;
  PolicySettings settings_;
  DestinationSettings general_;
  RouteSettings default_route_;
};

}  // namespace

ConfigResult<PolicySettings> ReadPolicy(std::string_view text, const PolicyReadOptions& options) {
  ConfigResult<PolicySettings> result;
  config::Policy message;
  ParseInfoTree tree;
  if (ParseConfigText(text, &message, &tree, &result.problems)) {
    const ConfigScope root(message, &tree, &result.problems);
    root.CheckLevels(options.feature_level);
    result.settings = PolicyReader(root, options).Read();
  }
  FinishProblems(text, options.in_force, &result.problems, &result.warnings);
  return result;
}

std::string CanonicalPolicyText(std::string_view text) {
  config::Policy message;
  ParseInfoTree tree;
  std::vector<ConfigProblem> problems;
  const bool parsed = ParseConfigText(text, &message, &tree, &problems);
  if (!parsed || !problems.empty()) return std::string(text);
  std::string canonical;
  google::protobuf::TextFormat::Printer printer;
  printer.SetUseUtf8StringEscaping(true);
  printer.PrintToString(message, &canonical);
  return canonical;
}

}  // namespace holdfast::node
