// ops/cli/postfix/postfix_routes.h
// The fields of one route: the next hop, port, TLS level, SMTP AUTH and EHLO name that Postfix's
// SMTP client uses for a transport and next hop, with the transport's -o options.
// Threads: thread-compatible. Pure. Lifetime: the context outlives it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_logins.h"
#include "ops/cli/postfix/postfix_tls.h"

namespace holdfast::cli {

// The fields of a route that sends nothing. Its host never exists, so mail waits until it expires.
inline constexpr std::string_view kPostfixHeld = "next_hop: \"held.invalid\"";
// Begins the last field of a route that has a fallback.
inline constexpr std::string_view kPostfixFallback = "\n  fallback { ";

class PostfixRoutes {
 public:
  explicit PostfixRoutes(const PostfixContext& context);

  // All but `destination` and `sender`, with lines for a login and a fallback. kPostfixHeld if no
  // route is as strict as Postfix was. Notes every difference; `from` names the next hop.
  std::string Fields(const std::string& pattern, const std::string& sender,
                     const PostfixDelivery& delivery, const PostfixEntry& from, bool is_incoming);
  // The commands that store the client certificates of these routes as secrets.
  std::vector<std::string> CertificateCommands() const;
  // The entries of smtp_tls_policy_maps that can apply to a recipient's domain.
  std::vector<PostfixEntry> TlsDomains() const;
  const PostfixLogins& logins() const { return logins_; }
  // Writes the general TLS level, and notes what no route used. Once, at the end.
  void Finish();

 private:
  std::string LmtpFields(const PostfixSettings& settings, PostfixHop hop,
                         const PostfixEntry& from) const;
  std::string SmtpFields(const PostfixSettings& settings, const std::string& pattern,
                         const std::string& sender, PostfixHop hop, const PostfixEntry& from,
                         bool is_incoming);
  // Empty if the route gets no client certificate. Otherwise `tls` is raised to what that requires.
  std::string CertificateField(const PostfixSettings& settings, const PostfixHop& hop,
                               bool is_incoming, PostfixTls* tls);
  // With the level and its attributes as the value.
  PostfixEntry TlsLevel(const PostfixSettings& settings, const std::string& pattern,
                        const PostfixHop& hop);
  std::string TlsField(const PostfixTls& tls, const PostfixEntry& level) const;
  void TellAuthorities(const PostfixSettings& settings) const;

  const PostfixContext& context_;
  PostfixLogins logins_;
  std::string general_tls_;                          // That of `outbound`.
  std::map<std::string, PostfixLookup> tls_tables_;  // By the value of smtp_tls_policy_maps.
  std::set<const PostfixEntry*> tls_used_;
  std::set<std::string> transports_used_;
  std::map<std::string, std::string> certificates_;  // Names of secrets, by their files.
};

}  // namespace holdfast::cli
