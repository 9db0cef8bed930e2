// ops/cli/postfix/postfix_rewrites.h
// Writes the rules that rewrite MAIL FROM and address fields. Postfix applies canonical maps and
// masquerading to the header only for local_header_rewrite_clients, so these "local" clients get
// rules of their own where that makes a difference. Places with equal results share a rule.
// Threads: pure functions.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_rules.h"
#include "ops/cli/postfix/postfix_servers.h"

namespace holdfast::cli {

// What the maps do with each key, as lines of a rule. "" stands for nothing.
struct PostfixResults {
  std::map<std::string, std::string> fields;        // By key.
  std::map<std::string, std::string_view> sources;  // A setting for each of these values.
};

struct PostfixRewrite {
  std::string_view place;  // As in rewrite_in. "From" is replaced as a whole, and must come first.
  PostfixResults local;
  PostfixResults remote;
  // For "From": maps a result to the same with the display name.
  std::map<std::string, std::string> named = {};
};

// The line of a rule that gives an address, or the domain of another key.
std::string PostfixTargetLine(std::string_view field, const std::string& key);

void WritePostfixRewrites(const PostfixContext& context, const std::vector<PostfixServer>& servers,
                          std::vector<PostfixRewrite> rewrites, PostfixMailRules* rules);

}  // namespace holdfast::cli
