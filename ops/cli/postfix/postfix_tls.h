// ops/cli/postfix/postfix_tls.h
// Converts Postfix's outbound TLS security levels. A level is never replaced by a weaker one: if a
// route cannot make Postfix's check, the mail is held.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_hop.h"
#include "ops/cli/postfix/postfix_settings.h"

namespace holdfast::cli {

struct PostfixTls {
  std::string policy = "TLS_MAY";
  // The route must have no `tls` of its own, which would turn DANE off.
  bool needs_dane = false;
  std::string unmet;                 // Postfix's check, if no route can make it.
  std::vector<std::string> changes;  // Other differences, as messages.
};

// `text`: a level with its attributes, "secure match=example.com"; empty: none is set. `settings`
// are those of the transport.
PostfixTls ReadPostfixTls(std::string_view text, const PostfixHop& hop,
                          const PostfixSettings& settings);

// The general level as its `value`, by smtp_tls_security_level or the settings that preceded it.
PostfixEntry GeneralPostfixTls(const PostfixSettings& settings);

// The value of a setting such as smtp_tls_mandatory_protocols allows TLS 1.`minor`.
bool AllowsTls1(std::string_view protocols, int minor);
// It excludes TLS 1.2.
bool RequiresTls13(std::string_view protocols);

}  // namespace holdfast::cli
