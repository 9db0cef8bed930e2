// ops/cli/postfix/postfix_domains.h
// Converts the domains and recipients that Postfix accepts from untrusted clients to relay_domains,
// or to hosted domains if they are too many for a policy.
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_checks.h"
#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_context.h"
#include "ops/cli/postfix/postfix_transports.h"

namespace holdfast::cli {

// The files for `holdfast hosted import` and `holdfast recipients import`. Empty: not needed.
struct PostfixHostedLists {
  std::string domains;
  std::string recipients;
  std::vector<std::string> to_verify;  // Relay domains for `holdfast hosted convert`.
};

struct PostfixDomainOptions {
  // Some server accepts untrusted clients. If none does, no domain is relayed.
  bool accepts_untrusted = false;
  // Makes hosted domains even if the policy could hold them.
  bool prefer_hosted = false;
  PostfixVerification verification;
};

// Domains whose mail is forwarded by SMTP or LMTP become relay domains, whatever their Postfix
// class. The others would need local delivery. Call it before routing->Write().
PostfixHostedLists WritePostfixDomains(const PostfixContext& context, const PostfixClasses& classes,
                                       PostfixRouting* routing,
                                       const PostfixDomainOptions& options);

}  // namespace holdfast::cli
