// ops/cli/postfix/postfix_headers.h
// Converts the lines of header_checks that depend only on a field's name to rules. If another line
// of a content check diverted mail, all mail is held, because no route can tell which.
// Threads: pure functions.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_rules.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// `has_incoming`: Postfix accepted mail from untrusted clients, which rules do not cover.
void ConvertPostfixHeaderChecks(const PostfixContext& context,
                                const std::vector<PostfixServer>& servers, bool has_incoming,
                                PostfixMailRules* rules);

}  // namespace holdfast::cli
