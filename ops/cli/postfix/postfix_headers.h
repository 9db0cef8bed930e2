// ops/cli/postfix/postfix_headers.h
// Converts the lines of header_checks that depend only on a field's name to rules. If another line
// of a content check diverted mail, all mail is held, because no route can tell which.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_rules.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// The result of a REPLACE for every From field. Address maps may still change it.
struct PostfixNewFrom {
  std::string_view setting;
  std::string name;  // As in a field; may be empty.
  std::string address;
};

// `has_incoming`: Postfix accepted mail from untrusted clients, which rules do not cover.
std::optional<PostfixNewFrom> ConvertPostfixHeaderChecks(const PostfixContext& context,
                                                         const std::vector<PostfixServer>& servers,
                                                         bool has_incoming,
                                                         PostfixMailRules* rules);
// Converts message_drop_headers. Bcc and Resent-Bcc need no rule.
void ConvertPostfixDroppedHeaders(const PostfixContext& context, bool has_incoming,
                                  PostfixMailRules* rules);

}  // namespace holdfast::cli
