// ops/cli/postfix/postfix_access.h
// Converts Postfix's relay access control to trusted_networks and listener roles.
//
// The policy has one list of trusted networks, so a network is trusted only if every server that it
// can reach lets it send to any domain. A server that requires SMTP AUTH from every client, like
// the usual submission port, does not count: its listeners get ignore_trusted_networks. Each
// difference is noted as not possible. A part of mynetworks that an access table limits to some
// recipients is trusted too, and rules refuse the others.
// Threads: pure functions.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_rules.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// Also sets the fields of each server that tell whom it accepts.
void WritePostfixAccess(const PostfixContext& context, const PostfixClasses& classes,
                        std::vector<PostfixServer>* servers, PostfixMailRules* rules);

}  // namespace holdfast::cli
