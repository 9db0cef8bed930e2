// ops/cli/postfix/postfix_tables.h
// Reads lookup tables from their source files: hash:/etc/postfix/transport is read from
// /etc/postfix/transport, not from the .db file. A regular expression is imported if it matches
// exactly an address, a domain or everything. Whatever cannot be read or imported is reported.
// Threads: pure; files come through `ReadPostfixFile`.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/saved_text.h"
#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {

// Nothing: there is no such file, or it can't be read.
using ReadPostfixFile = std::function<std::optional<std::string>(const std::string& path)>;
// The same for a file that is no table, and has its comments in other places.
using ReadOtherFile =
    std::function<std::optional<std::string>(const std::string& path, SavedFormat)>;

struct PostfixTables {
  // In Postfix's lookup order. Names are in lower case: "user@example.com", "@example.com",
  // "example.com", ".example.com", a network, or "*" for all.
  std::vector<PostfixEntry> entries;
  // Why a table could not be read: "mysql:/etc/postfix/users.cf: not a table type ...". The
  // entries are then incomplete.
  std::vector<std::string> problems;
  // Lines that cannot be imported, such as complex regular expressions.
  std::vector<PostfixEntry> lost;
  // Those of `entries` whose expression matches more, for lack of an anchor or of a backslash.
  std::vector<PostfixEntry> narrowed;
};

// The addresses in a map's result, without display names and comments. "@example.com", commands,
// files and a result that cannot be read stay as they are.
std::vector<std::string> ReadPostfixTargets(const std::string& result);

PostfixTables ReadPostfixTables(std::string_view value, const ReadPostfixFile& read);
// The same for a list of patterns that may include tables and files, like mynetworks and
// relay_domains: "a b /etc/postfix/more hash:/etc/postfix/some". `from`: the setting with the list.
PostfixTables ReadPostfixPatterns(std::string_view value, const PostfixEntry& from,
                                  const ReadPostfixFile& read);

// The same for content checks: the names are the regular expressions themselves.
PostfixTables ReadPostfixExpressions(std::string_view value, const ReadPostfixFile& read);
// The domain of all addresses that a lost line can match, or "*".
std::string ScopeOfPostfixLine(const PostfixEntry& line);

// A domain pattern is "example.com", ".example.com" for its subdomains, or "*". This is the next
// wider one: ".example.com" for "mail.example.com", the domain for an address, and "*" in the end.
std::string_view ParentPattern(std::string_view pattern);
// The keys that Postfix looks up for the domains of a pattern, in order. `parents_match`: the table
// is listed in parent_domain_matches_subdomains, so its keys have no leading dot.
std::vector<std::string> PostfixDomainKeys(std::string_view pattern, bool parents_match);

// Searches the tables of one setting as Postfix does. Results live as long as this object.
class PostfixLookup {
 public:
  explicit PostfixLookup(std::vector<PostfixEntry> entries);

  // Every table is asked for the first key, which matches the regular expressions that mean one of
  // `patterns` or "*". Only indexed tables are asked for the other keys. Null: no entry.
  const PostfixEntry* Find(const std::vector<std::string>& keys,
                           const std::vector<std::string>& patterns) const;
  // "user@example.com", "@example.com", "<>", or "" for a sender that no entry names.
  // `delimiters` is the value of recipient_delimiter.
  const PostfixEntry* FindSender(const std::string& sender, std::string_view delimiters) const;
  const std::vector<PostfixEntry>& entries() const { return entries_; }

 private:
  std::vector<PostfixEntry> entries_;
  std::map<std::string, size_t> literals_;  // The first entry with each name.
  std::map<std::string, size_t> patterns_;
};

// "^(.*)@example\.com$" is "@example.com". Empty: it means something else than an address, a domain
// or all of them.
std::string AddressOfPostfixPattern(std::string_view pattern);

}  // namespace holdfast::cli
