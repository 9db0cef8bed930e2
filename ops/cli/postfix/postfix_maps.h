// ops/cli/postfix/postfix_maps.h
// Converts canonical, generic, alias and BCC maps and masquerading to rules. Postfix applies them
// one after another, and some recursively, while a rule sees only the original address. So each key
// is followed through all maps, and its rule names the final result.
// Threads: pure functions.
// Limits:  an address that needs over 100 alias lookups is held.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/cli/postfix/postfix_aliases.h"
#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_headers.h"
#include "ops/cli/postfix/postfix_rules.h"

namespace holdfast::cli {

struct PostfixMapInputs {
  const PostfixClasses& classes;
  const std::vector<PostfixServer>& servers;
  std::string postmaster;
  std::optional<PostfixNewFrom> from;
  bool has_incoming;  // Postfix accepted mail from untrusted clients, which rules do not cover.
};

// Returns what the maps do to the recipients of incoming mail.
PostfixAliases ConvertPostfixMaps(const PostfixContext& context, const PostfixMapInputs& inputs,
                                  PostfixMailRules* rules);

}  // namespace holdfast::cli
