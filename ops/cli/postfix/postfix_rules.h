// ops/cli/postfix/postfix_rules.h
// Collects the policy's `rules`, and the recipients whose mail is held because no rule can do what
// Postfix did with it.
//
// A key is written as in a rule: "anna@example.com", "example.com", ".example.com", "anna@", "<>"
// or "*". Within a set of keys it stands for the addresses that no narrower one matches, which
// Postfix treats all alike. So a table is converted by evaluating it once for each key.
// Threads: thread-compatible. Pure. Lifetime: the context outlives it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_context.h"

namespace holdfast::cli {

inline constexpr std::string_view kPostfixOnlyOwnClients =
    "converted for your own clients only: Postfix also applied it to incoming mail from untrusted "
    "clients";

using PostfixKeys = std::map<std::string, bool>;  // False for an exception.

// `key` and the wider ones, in the order of a lookup.
std::vector<std::string> WiderPostfixKeys(const std::string& key, std::string_view delimiters);
// The lines of a rule's list. Empty if it matches everything.
std::string PostfixKeyLines(std::string_view field, const PostfixKeys& keys);
std::string PostfixRuleLine(std::string_view field, std::string_view value);

// "prepend" and "X-A: b" of the action "PREPEND X-A: b" in an access table or a header check.
std::string PostfixActionWord(std::string_view action);
std::string PostfixActionText(std::string_view action);
// The line of a rule for PREPEND, REDIRECT or BCC. Empty for other actions.
std::string PostfixActionLine(std::string_view action);
// Reports the maps that Postfix applied to the address of a REDIRECT or BCC.
void TellUnmappedPostfixAction(const PostfixContext& context, const PostfixEntry& from,
                               std::string_view action);

class PostfixMailRules {
 public:
  struct Held {
    PostfixKeys recipients;  // Each is valid as a route's destination.
    PostfixEntry from;
  };

  explicit PostfixMailRules(const PostfixContext& context) : context_(context) {}

  // Turns a result for each key into disjoint lists, one for each result other than "". Notes keys
  // like "anna@.example.com" that make a difference, because no list can have them.
  std::map<std::string, PostfixKeys> Group(std::map<std::string, std::string> results,
                                           const PostfixEntry& from) const;
  // If the policy cannot have this rule, mail for `guarded` is held.
  void Add(const PostfixEntry& from, const std::string& fields, const PostfixKeys& guarded = {});
  void Hold(const PostfixEntry& from, const PostfixKeys& recipients, std::string_view why);
  // Once, after the last Add().
  void Write();

  const std::vector<Held>& held() const { return held_; }

 private:
  struct Rule {
    std::string text;
    PostfixEntry from;
    PostfixKeys guarded;
  };

  void Drop(const Rule& rule, std::string_view why);

  const PostfixContext& context_;
  std::vector<Rule> rules_;
  std::vector<Held> held_;
  std::set<PostfixKeys> held_lists_;  // Those in held_.
  std::set<std::string> held_keys_;
  std::map<std::string, int> names_;
  size_t bytes_ = 0;
  bool redirects_all_ = false;
};

}  // namespace holdfast::cli
