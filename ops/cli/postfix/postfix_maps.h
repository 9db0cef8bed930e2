// ops/cli/postfix/postfix_maps.h
// Converts canonical, generic, alias and BCC maps and masquerading to rules. Postfix applies them
// one after another, and some recursively, while a rule sees only the original address. So each key
// is followed through all maps, and its rule names the final result.
// Threads: pure functions.
// Limits:  an address that needs over 100 alias lookups is held.
#pragma once

#include <string>

#include "ops/cli/postfix/postfix_classes.h"
#include "ops/cli/postfix/postfix_rules.h"

namespace holdfast::cli {

// `has_incoming`: Postfix accepted mail from untrusted clients, which rules do not cover.
void ConvertPostfixMaps(const PostfixContext& context, const PostfixClasses& classes,
                        const std::string& postmaster, bool has_incoming, PostfixMailRules* rules);

}  // namespace holdfast::cli
