#include "ops/cli/postfix/postfix_routes.h"

#include <algorithm>

#include "base/shell_word.h"
#include "base/text.h"
#include "ops/cli/postfix/postfix_names.h"

namespace holdfast::cli {
namespace {

// The -o options of a transport that its routes reflect.
constexpr std::string_view kRouteOptions[] = {"myhostname",
                                              "smtp_enforce_tls",
                                              "smtp_fallback_relay",
                                              "fallback_relay",
                                              "smtp_helo_name",
                                              "smtp_sasl_auth_enable",
                                              "smtp_sasl_password_maps",
                                              "smtp_sender_dependent_authentication",
                                              "smtp_tcp_port",
                                              "smtp_tls_policy_maps",
                                              "smtp_tls_secure_cert_match",
                                              "smtp_tls_security_level",
                                              "smtp_tls_verify_cert_match",
                                              "smtp_tls_wrappermode",
                                              "smtp_use_tls"};

// main.cf, and the view of each SMTP client of master.cf.
std::vector<PostfixSettings> SettingsOfClients(const PostfixContext& context) {
  std::vector<PostfixSettings> all = {context.settings};
  for (const PostfixService& service : context.services) {
    if (service.command == "smtp") all.push_back(context.settings.With(service.overrides));
  }
  return all;
}

bool IsSystemTrustStore(std::string_view path) {
  return path.empty() || path == "/etc/ssl/certs" || path == "/etc/ssl/certs/" ||
         path == "/etc/pki/tls/certs" || path == "/etc/ssl/cert.pem" ||
         path.ends_with("/ca-certificates.crt") || path.ends_with("/ca-bundle.crt");
}

}  // namespace

PostfixRoutes::PostfixRoutes(const PostfixContext& context)
    : context_(context), logins_(context, SettingsOfClients(context)) {
  const PostfixEntry level = GeneralPostfixTls(context.settings);
  context.Take(level.name);
  general_tls_ = ReadPostfixTls(level.value, {}, context.settings).policy;
  // TLS_NONE goes into the routes, so that a route without `tls` can use DANE.
  if (general_tls_ == "TLS_NONE") general_tls_ = "TLS_MAY";
  for (const PostfixSettings& settings : SettingsOfClients(context)) {
    const std::string tables = settings.Value("smtp_tls_policy_maps");
    if (tls_tables_.contains(tables)) continue;
    tls_tables_.emplace(tables, context.With(settings).Tables("smtp_tls_policy_maps").entries);
  }
}

std::vector<PostfixEntry> PostfixRoutes::TlsDomains() const {
  std::vector<PostfixEntry> domains;
  for (const auto& [value, table] : tls_tables_) {
    for (const PostfixEntry& entry : table.entries()) {
      if (entry.name.find_first_of("[]:@*") == std::string::npos) domains.push_back(entry);
    }
  }
  return domains;
}

PostfixEntry PostfixRoutes::TlsLevel(const PostfixSettings& settings, const std::string& pattern,
                                     const PostfixHop& hop) {
  const std::string next_hop = hop.text.empty() ? pattern : LowerAscii(hop.text);
  const bool is_domain = !hop.is_host && hop.port.empty();
  std::vector<std::string> keys =
      is_domain ? PostfixDomainKeys(next_hop, false) : std::vector<std::string>{next_hop};
  const PostfixEntry* const entry =
      tls_tables_.at(settings.Value("smtp_tls_policy_maps")).Find(keys, keys);
  if (entry == nullptr) return GeneralPostfixTls(settings);
  tls_used_.insert(entry);
  return *entry;
}

std::string PostfixRoutes::TlsField(const PostfixTls& tls, const PostfixEntry& level) const {
  if (tls.policy == general_tls_) return "";
  if (!tls.needs_dane) return format(" tls: {}", tls.policy);
  context_.notes.NotPossible(level, format("a route that uses DANE has the general level, {}: "
                                           "mail waits if its server does not meet that",
                                           general_tls_));
  return "";
}

void PostfixRoutes::TellAuthorities(const PostfixSettings& settings) const {
  for (const std::string_view name : {"smtp_tls_CAfile", "smtp_tls_CApath"}) {
    if (IsSystemTrustStore(settings.Value(name))) continue;
    context_.notes.NotPossible(settings.At(name),
                               "certificates are verified against the system's certificate "
                               "authorities only: add these to the system's trust store");
  }
}

std::string PostfixRoutes::CertificateField(const PostfixSettings& settings, const PostfixHop& hop,
                                            bool is_incoming, PostfixTls* tls) {
  for (const auto& [first, second] : {std::pair("smtp_tls_chain_files", "smtp_tls_chain_files"),
                                      {"smtp_tls_cert_file", "smtp_tls_key_file"},
                                      {"smtp_tls_eccert_file", "smtp_tls_eckey_file"}}) {
    std::vector<std::string> files = SplitPostfixList(settings.Value(first));
    if (files.empty() || files.front() == "none") continue;
    if (tls->policy == "TLS_NONE") return "";
    const bool is_relayhost =
        !hop.host.empty() && hop.text == ReadPostfixHop(settings.Value("relayhost")).text;
    const bool is_optional = tls->policy == "TLS_MAY";
    // With a certificate, a relay domain could not be hosted.
    if (tls->needs_dane || (!is_relayhost && (is_optional || is_incoming))) {
      context_.notes.NotPossible(settings.At(first),
                                 "some routes present no certificate: if their servers demand one, "
                                 "add `tls` and `client_certificate` to them");
      return "";
    }
    context_.With(settings).Take(first);
    context_.With(settings).Take(second);
    if (is_optional) {
      tls->policy = "TLS_ENCRYPT";
      context_.notes.NotPossible(settings.At(first),
                                 format("a client certificate requires TLS: {} must now offer it, "
                                        "or mail waits",
                                        hop.host));
    }
    for (const std::string& key : SplitPostfixList(settings.Value(second))) {
      if (!std::ranges::contains(files, key)) files.push_back(key);
    }
    std::string words;
    for (const std::string& file : files) words += " " + ShellWord(file);
    const size_t known = certificates_.size();
    const std::string name =
        known == 0 ? "client-certificate" : format("client-certificate-{}", known + 1);
    return format(" client_certificate: {}",
                  PostfixQuoted(certificates_.try_emplace(words, name).first->second));
  }
  return "";
}

std::vector<std::string> PostfixRoutes::CertificateCommands() const {
  std::vector<std::string> commands;
  commands.reserve(certificates_.size());
  for (const auto& [files, name] : certificates_) {
    commands.push_back(format("cat{} | holdfast secret set {}", files, name));
  }
  return commands;
}

std::string PostfixRoutes::Fields(const std::string& pattern, const std::string& sender,
                                  const PostfixDelivery& delivery, const PostfixEntry& from,
                                  bool is_incoming) {
  const PostfixService* const service = context_.transports.Find(delivery.transport);
  const PostfixSettings settings =
      service == nullptr ? context_.settings : context_.settings.With(service->overrides);
  transports_used_.insert(delivery.transport);
  if (settings.Lists("defer_transports", LowerAscii(delivery.transport))) {
    context_.notes.NotPossible(
        settings.At("defer_transports"),
        "this mail is held: import without the setting, and use `holdfast destination pause`");
    return std::string(kPostfixHeld);
  }
  const bool is_lmtp = context_.transports.CommandOf(delivery.transport) == "lmtp";
  const auto fields_of = [&](const PostfixHop& hop, const PostfixEntry& at) {
    return is_lmtp ? LmtpFields(settings, hop, at)
                   : SmtpFields(settings, pattern, sender, hop, at, is_incoming);
  };
  std::string fields = fields_of(delivery.hop, from);
  std::vector<std::string> others = delivery.hop.others;
  const PostfixEntry at = others.empty() ? settings.At("smtp_fallback_relay") : from;
  for (const std::string& hop : SplitPostfixList(settings.Value("smtp_fallback_relay"))) {
    if (!is_lmtp && hop != delivery.hop.text) others.push_back(hop);
  }
  if (others.empty() || fields == kPostfixHeld) return fields;
  if (others.size() > 1)
    context_.notes.NotPossible(at, "a route has one fallback: further hosts are not tried");
  const std::string second = fields_of(ReadPostfixHop(others.front()), at);
  if (second == kPostfixHeld) return fields;
  std::string both = format("{}{}{} }}", fields, kPostfixFallback, second);
  // An invalid fallback must not take its route with it.
  const auto policy = node::ReadPolicy(format("routes {{ destination: \"*\" {} }}", both));
  if (policy.ok()) return both;
  context_.notes.NotPossible(at, policy.problems.front().text);
  return fields;
}

std::string PostfixRoutes::LmtpFields(const PostfixSettings& settings, PostfixHop hop,
                                      const PostfixEntry& from) const {
  constexpr std::string_view kLevel = "lmtp_tls_security_level";
  context_.With(settings).Take(kLevel);
  context_.With(settings).Take("lmtp_tcp_port");
  hop.is_host = true;
  if (hop.port.empty()) hop.port = PostfixPort(settings.Value("lmtp_tcp_port"));
  const std::string level = LowerAscii(settings.Value(kLevel));
  const PostfixTls tls = ReadPostfixTls(IsPostfixOff(level) ? "may" : level, hop, settings);
  std::string unmet = PostfixNumber(hop.port) ? "" : format("the port `{}`", hop.port);
  if (!tls.unmet.empty()) unmet = kLevel;
  for (const char* const name : {"lmtp_sasl_auth_enable", "lmtp_tls_wrappermode",
                                 "lmtp_tls_policy_maps", "lmtp_enforce_tls"}) {
    if (!IsPostfixOff(LowerAscii(settings.Value(name)))) unmet = name;
  }
  if (!unmet.empty()) {
    context_.notes.NotPossible(
        from, format("{} is not imported, so this mail is held: replace held.invalid with "
                     "lmtp:[{}], and add `port`, `tls` or `login`",
                     unmet, hop.host));
    return std::string(kPostfixHeld);
  }
  return format("next_hop: {}{}", PostfixQuoted(format("lmtp:[{}]:{}", hop.host, hop.port)),
                TlsField(tls, settings.At(kLevel)));
}

std::string PostfixRoutes::SmtpFields(const PostfixSettings& settings, const std::string& pattern,
                                      const std::string& sender, PostfixHop hop,
                                      const PostfixEntry& from, bool is_incoming) {
  PostfixNotes& notes = context_.notes;
  const std::string port =
      hop.port.empty() ? PostfixPort(settings.Value("smtp_tcp_port")) : hop.port;
  if (!PostfixNumber(port)) {
    notes.NotPossible(from, format("port `{}` is not a number, so this mail is held", port));
    return std::string(kPostfixHeld);
  }
  const PostfixEntry level = TlsLevel(settings, pattern, hop);
  const PostfixSecret* const login = logins_.Find(settings, hop, sender);
  if (login != nullptr && login->from.name == "*" && from.name != "relayhost") {
    notes.NotPossible(
        from,
        format("smtp_sasl_password_maps gives every host a login, which Postfix skipped without an "
               "offer of AUTH: if {} offers none, remove `login` from its route, or mail waits",
               hop.host));
  }
  if (login != nullptr && !hop.is_host) {
    // An attacker who forges MX records must not get the password.
    hop.is_host = true;
    notes.NotPossible(from, format("a login is for one host, so the MX records of {0} are not "
                                   "looked up: if it has any, replace [{0}] with its mail server",
                                   hop.host));
  }
  PostfixTls tls = ReadPostfixTls(level.value, hop, settings);
  if (!tls.unmet.empty()) {
    notes.NotPossible(level, format("a route cannot {}, so this mail is held: replace held.invalid "
                                    "with the mail server's [name], and add tls: TLS_VERIFY",
                                    tls.unmet));
    return std::string(kPostfixHeld);
  }
  for (const std::string& change : tls.changes) notes.NotPossible(level, change);
  if (login != nullptr && tls.policy != "TLS_VERIFY") {
    notes.NotPossible(level, format("a password is sent only after a certificate check: {} now "
                                    "needs TLS with a trusted certificate, or mail waits",
                                    hop.host));
  }
  if (login != nullptr || tls.policy == "TLS_VERIFY") TellAuthorities(settings);

  const std::string next_hop = hop.is_host ? format("[{}]", hop.host) : hop.host;
  std::string fields = format("next_hop: {}", PostfixQuoted(hop.host.empty() ? "mx" : next_hop));
  if (port != PostfixPort(context_.settings.Value("smtp_tcp_port"))) fields += " port: " + port;
  if (login != nullptr) tls.policy = "TLS_VERIFY";
  const std::string certificate = CertificateField(settings, hop, is_incoming, &tls);
  if (login == nullptr)
    fields += certificate.empty() ? TlsField(tls, level) : " tls: " + tls.policy;
  fields += certificate;
  if (settings.IsOn("smtp_tls_wrappermode") && port != "465") fields += " implicit_tls: true";
  const std::string ehlo = settings.Value("smtp_helo_name");
  if (!ehlo.empty() && ehlo != context_.settings.Value("myhostname")) {
    fields += format(" ehlo_name: {}", PostfixQuoted(ehlo));
  }
  if (login == nullptr) return fields;
  const std::string secret = PostfixQuoted(login->name);
  return format(
      "{}\n  login {{ {} password_secret: {} }}", fields,
      login->has_secret_user() ? "user_secret: " + secret : "user: " + PostfixQuoted(login->user),
      secret);
}

void PostfixRoutes::Finish() {
  for (const auto& [value, table] : tls_tables_) {
    for (const PostfixEntry& entry : table.entries()) {
      if (!tls_used_.contains(&entry)) {
        context_.notes.NoMeaning(entry, "no route or domain matches this entry");
      }
    }
  }
  logins_.TellUnused();
  for (const PostfixService& service : context_.services) {
    if (service.command != "smtp") continue;
    for (const PostfixEntry& own : service.overrides) {
      if (!transports_used_.contains(service.name)) {
        if (!context_.notes.Has(own)) context_.notes.NoMeaning(own, "no route uses it");
      } else if (std::count(std::begin(kRouteOptions), std::end(kRouteOptions), own.name) > 0) {
        context_.notes.Taken(own);
      }
    }
  }
  if (general_tls_ == "TLS_MAY") return;
  context_.policy.AddField("Outbound delivery.", "outbound", format("tls: {}", general_tls_),
                           GeneralPostfixTls(context_.settings));
}

}  // namespace holdfast::cli
