// ops/cli/postfix/postfix_access_rules.h
// Converts what access tables do with the mail of trusted and authenticated clients to rules. The
// restrictions are evaluated for each client, sender and recipient that they can tell apart.
// Threads: pure functions.
// Limits:  a million such combinations; beyond that, all mail is held.
#pragma once

#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_restrictions.h"
#include "ops/cli/postfix/postfix_rules.h"

namespace holdfast::cli {

// A trusted network without the narrower ones, or all users.
struct PostfixOwnClients {
  node::Network network;
  bool authenticated = false;
  std::vector<const PostfixRestrictions*> servers;  // Those that relay their mail.
};

void ConvertPostfixAccessRules(const PostfixContext& context, const PostfixClasses& classes,
                               const std::vector<PostfixOwnClients>& clients,
                               PostfixMailRules* rules);

}  // namespace holdfast::cli
