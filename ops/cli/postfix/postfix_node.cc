#include "ops/cli/postfix/postfix_node.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/text.h"
#include "ops/cli/postfix/postfix_limits.h"
#include "ops/cli/postfix/postfix_tls.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kNode = "This machine.";
constexpr std::string_view kListeners = "SMTP listeners.";
constexpr std::string_view kOut = "Outbound connections.";
constexpr std::string_view kOneCertificate =
    "a node has one key and one certificate file, so only the first of each is used";

// A setting, and the message and field of the node file that take its value.
constexpr std::array<std::string_view, 3> kNodeFields[] = {
    {"smtpd_timeout", "sessions", "command_timeout"},
    {"smtpd_timeout", "sessions", "data_timeout"},
    {"smtpd_starttls_timeout", "sessions", "tls_handshake_timeout"},
    {"smtpd_hard_error_limit", "sessions", "errors_max"},
    {"hopcount_limit", "sessions", "hops_max"},
    {"smtp_connect_timeout", "attempts", "connect_timeout"},
    {"smtp_helo_timeout", "attempts", "greeting_timeout"},
    {"smtp_rcpt_timeout", "attempts", "command_timeout"},
    {"smtp_data_init_timeout", "attempts", "data_timeout"},
    {"smtp_data_xfer_timeout", "attempts", "block_timeout"},
    {"smtp_data_done_timeout", "attempts", "final_dot_timeout"},
    {"smtp_starttls_timeout", "attempts", "tls_handshake_timeout"},
    {"smtp_connection_cache_time_limit", "attempts", "idle_connection_timeout"}};

std::string ListenAddressText(const std::string& ip, const std::string& port) {
  return !ip.contains(':') ? format("{}:{}", ip, port) : format("[{}]:{}", ip, port);
}

class NodeWriter {
 public:
  NodeWriter(const PostfixContext& context, PostfixOutput* node)
      : context_(context), settings_(context.settings), node_(*node) {}

  void Write(const std::vector<PostfixServer>& servers) {
    const std::string hostname = settings_.Value("myhostname");
    node_.Add(kNode, format("hostname: {}", PostfixQuoted(hostname)), settings_.At("myhostname"));
    context_.Take("myhostname");
    if (!settings_.IsGiven("myhostname") && hostname.ends_with(".localdomain")) {
      context_.notes.NotPossible(settings_.At("myhostname"),
                                 format("many receivers refuse the name {}: set `hostname` to the "
                                        "machine's name in DNS",
                                        hostname));
    }
    WriteCertificate();
    for (const PostfixServer& server : servers) WriteListeners(server);
    WriteSources();
    WriteSessions();
    WriteTimeoutsAndCounts();
  }

 private:
  void WriteCertificate() {
    std::string certificate;
    std::string key;
    PostfixEntry from;
    for (const auto& [first, second] : {std::pair("smtpd_tls_chain_files", "smtpd_tls_chain_files"),
                                        {"smtpd_tls_cert_file", "smtpd_tls_key_file"},
                                        {"smtpd_tls_eccert_file", "smtpd_tls_eckey_file"}}) {
      const std::vector<std::string> files = SplitPostfixList(settings_.Value(first));
      if (files.empty() || files.front() == "none") continue;
      if (!certificate.empty()) {
        context_.notes.NotPossible(settings_.At(first), kOneCertificate);
        if (settings_.IsGiven(second)) {
          context_.notes.NoMeaning(settings_.At(second), "a node has only one certificate");
        }
        continue;
      }
      context_.Take(first);
      context_.Take(second);
      from = settings_.At(first);
      const std::vector<std::string> keys = SplitPostfixList(settings_.Value(second));
      const size_t place = files.size() > 1 && HoldsKeyOnly(files.front(), from) ? 1 : 0;
      certificate = files[place];
      key = keys.empty() ? certificate : keys.front();
      if (files.size() > place + 1) context_.notes.NotPossible(from, kOneCertificate);
    }
    has_tls_ = !certificate.empty();
    if (!has_tls_) return;
    node_.Add(kNode,
              format("tls {{\n  certificate_file: {}\n  key_file: {}\n}}",
                     PostfixQuoted(certificate), PostfixQuoted(key)),
              from);
  }

  // In smtpd_tls_chain_files a key is followed by its chain, in the same file or in the next.
  bool HoldsKeyOnly(const std::string& path, const PostfixEntry& at) const {
    if (const std::optional<std::string> text = context_.read_other(path, SavedFormat::kPem)) {
      return !text->contains("CERTIFICATE-----");
    }
    const bool is_key =
        LowerAscii(path.substr(path.rfind('/') + 1)).find("key") != std::string::npos;
    context_.notes.NotPossible(
        at,
        format("{} can't be read, and is assumed to contain a key {} its certificate: check `tls`",
               path, is_key ? "without" : "with"));
    return is_key;
  }

  static bool RequiresTls(const PostfixServer& server) {
    const PostfixSettings& own = server.settings;
    return server.implicit_tls || own.Lists("smtpd_tls_security_level", "encrypt") ||
           (own.Value("smtpd_tls_security_level").empty() && own.IsOn("smtpd_enforce_tls"));
  }

  // Postfix allows this and TLS 1.0 by default, but only an explicit setting is converted.
  std::string PlaintextAuth(const PostfixServer& server) const {
    const PostfixEntry at = server.settings.At("smtpd_tls_auth_only");
    if (!server.settings.IsOn("smtpd_sasl_auth_enable") || server.settings.IsOn(at.name) ||
        RequiresTls(server))
      return "";
    std::string fields;
    for (const std::string& network : server.mynetworks) {
      if (at.line > 0 && server.accepts_users)
        fields += format(" plaintext_auth_from: {}", PostfixQuoted(network));
    }
    context_.notes.NotPossible(at, format("SMTP AUTH now requires TLS{}: add the networks of "
                                          "devices without TLS to plaintext_auth_from",
                                          fields.empty() ? "" : " outside mynetworks"));
    return fields;
  }

  std::string LegacyTls(const PostfixServer& server) const {
    const PostfixEntry at = server.settings.At(RequiresTls(server) ? "smtpd_tls_mandatory_protocols"
                                                                   : "smtpd_tls_protocols");
    if (at.line == 0) return "";
    context_.notes.Taken(at);
    const std::string protocols = server.settings.Value(at.name);
    if (AllowsTls1(protocols, 0)) return " allow_legacy_tls: true";
    if (AllowsTls1(protocols, 1)) {
      context_.notes.NotPossible(
          at, "TLS 1.1 is now refused: allow_legacy_tls allows it, together with TLS 1.0");
    }
    return "";
  }

  void WriteListeners(const PostfixServer& server) {
    const PostfixSettings& own = server.settings;
    for (const std::string_view name :
         {"smtpd_tls_security_level", "smtpd_use_tls", "smtpd_enforce_tls", "smtpd_tls_wrappermode",
          "smtpd_sasl_auth_enable"}) {
      context_.Take(name);
      context_.With(own).Take(name);
    }
    const std::string plaintext_auth = PlaintextAuth(server);
    std::string fields = server.accepts_untrusted ? " roles: MX" : "";
    if (!server.accepts_untrusted || (server.accepts_users && has_tls_) ||
        !plaintext_auth.empty()) {
      fields += " roles: SUBMISSION";
    }
    if (server.requires_auth) fields += " ignore_trusted_networks: true";
    if (server.implicit_tls) {
      fields += " tls: IMPLICIT";
    } else if (has_tls_ && own.Lists("smtpd_tls_security_level", "none")) {
      fields += " tls: NONE";
    }
    if (has_tls_ && !fields.ends_with("NONE")) fields += LegacyTls(server);
    fields += plaintext_auth;
    for (const std::string_view name : {"smtpd_tls_mandatory_protocols", "smtpd_tls_protocols"}) {
      if (!RequiresTls13(own.Value(name))) continue;
      context_.notes.NotPossible(own.At(name), "a listener also accepts TLS 1.2");
    }
    for (const std::string_view name :
         {"smtpd_upstream_proxy_protocol", "postscreen_upstream_proxy_protocol"}) {
      if (own.Value(name).empty()) continue;
      // Without proxy_from, every client would have the rights of the load balancer's address.
      fields += " proxy_from: \"0.0.0.0/32\"";
      context_.notes.NotPossible(own.At(name),
                                 "the load balancer's address is not known, so the listener "
                                 "refuses all connections: set proxy_from to that address");
    }
    for (const std::string& ip : server.addresses) {
      const std::string place = ListenAddressText(ip, server.port);
      if (!written_.insert(place).second) continue;
      node_.Add(kListeners, format("listeners {{ address: {}{} }}", PostfixQuoted(place), fields),
                server.at);
    }
  }

  void WriteSources() {
    const std::vector<std::string> interfaces = PostfixInterfaces(context_);
    int sources = 0;
    for (const bool ipv4 : {true, false}) {
      std::string_view name = ipv4 ? "smtp_bind_address" : "smtp_bind_address6";
      context_.Take(name);
      std::string ip = settings_.Value(name);
      std::erase_if(ip, [](char c) { return c == '[' || c == ']'; });
      // Postfix sends from the address that it listens on, if that is the only one of its family.
      const auto in_family = [ipv4](const std::string& one) { return IsIpv4Text(one) == ipv4; };
      if (ip.empty() && std::count_if(interfaces.begin(), interfaces.end(), in_family) == 1) {
        ip = *std::find_if(interfaces.begin(), interfaces.end(), in_family);
        name = "inet_interfaces";
        if (IsLoopbackText(ip)) continue;
      }
      if (ip.empty() || IsWildcardText(ip) || !PostfixUsesFamily(settings_, ipv4)) continue;
      node_.AddField(kOut, "attempts", format("source_addresses: {}", PostfixQuoted(ip)),
                     settings_.At(name));
      ++sources;
    }
    const bool ipv4 = PostfixUsesFamily(settings_, true);
    const bool both = ipv4 == PostfixUsesFamily(settings_, false);
    // A single source address limits the node to its family, unless ip_families says otherwise.
    if (both == (sources == 1)) {
      node_.AddField(kOut, "attempts",
                     format("ip_families: {}", both   ? "IP_BOTH"
                                               : ipv4 ? "IPV4_ONLY"
                                                      : "IPV6_ONLY"),
                     settings_.At("inet_protocols"));
    }
  }

  void WriteTimeoutsAndCounts() {
    for (const auto& [name, message, field] : kNodeFields) {
      if (!settings_.IsGiven(name)) continue;
      const bool is_time = field.ends_with("timeout");
      const std::string text = settings_.Value(name);
      const std::optional<int64_t> value =
          is_time ? PostfixSeconds(text, 's') : PostfixNumber(text);
      if (!value) {
        context_.notes.NotPossible(
            settings_.At(name),
            format("not valid: set `{}` in `{}` of the node file", field, message));
        continue;
      }
      context_.Take(name);
      node_.AddField(
          message == "sessions" ? kListeners : kOut, message,
          format("{}: {}", field,
                 is_time ? PostfixQuoted(PostfixTimeText(*value)) : std::to_string(*value)),
          settings_.At(name));
    }
  }

  void WriteSessions() {
    const PostfixEntry at = settings_.At("smtpd_client_connection_count_limit");
    if (at.line == 0) return;
    const std::optional<int64_t> count = PostfixNumber(settings_.Value(at.name));
    if (!count) return context_.notes.NotPossible(at, "not a valid number");
    context_.notes.Taken(at);
    constexpr int64_t kUnlimited = 1000;  // As many as there are sessions.
    node_.AddField(kListeners, "sessions",
                   format("sessions_per_client_max: {}", *count == 0 ? kUnlimited : *count), at);
    constexpr std::string_view kExceptions = "smtpd_client_event_limit_exceptions";
    if (*count > 0 && (!settings_.IsGiven(kExceptions) || !settings_.Value(kExceptions).empty())) {
      context_.notes.NotPossible(at,
                                 "the limit now also applies to trusted clients, which Postfix "
                                 "exempted: raise sessions_per_client_max if they need more");
    }
  }

  const PostfixContext& context_;
  const PostfixSettings& settings_;
  PostfixOutput& node_;
  std::set<std::string> written_;
  bool has_tls_ = false;
};

}  // namespace

void WritePostfixNode(const PostfixContext& context, const std::vector<PostfixServer>& servers,
                      PostfixOutput* node) {
  NodeWriter(context, node).Write(servers);
  const PostfixTables outside = context.Patterns("proxy_interfaces");
  for (const PostfixEntry& one : outside.entries) {
    context.policy.Add("Public addresses of this relay that are on none of its interfaces.",
                       format("own_hosts: {}", PostfixQuoted(one.name)),
                       context.settings.At("proxy_interfaces"));
  }
}

}  // namespace holdfast::cli
