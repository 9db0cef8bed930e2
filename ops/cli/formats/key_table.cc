#include "ops/cli/formats/key_table.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr size_t kPathBytesMax = 300;

struct TableLine {
  int number = 0;
  std::string key;    // In lower case.
  std::string value;  // May be empty.
};

std::vector<TableLine> ReadTableLines(std::string_view text) {
  const std::string plain = absl::StrReplaceAll(ToAbsl(text), {{"\r\n", "\n"}, {"\r", "\n"}});
  std::vector<TableLine> lines;
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(plain, '\n')) {
    ++number;
    const std::vector<std::string> words =
        absl::StrSplit(line.substr(0, line.find('#')), absl::ByAnyChar(" \t"), absl::SkipEmpty());
    if (words.empty()) continue;
    lines.push_back({number, absl::AsciiStrToLower(words[0]), words.size() > 1 ? words[1] : ""});
  }
  return lines;
}

absl::Status LineError(int line, std::string_view why) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "line {}: {}", line, why);
}

// An RSA key is longer than any path. An Ed25519 key is short: it has Base64 padding, or begins
// with its PKCS#8 header.
bool IsInlineKey(std::string_view text) {
  return text.size() > kPathBytesMax || text.ends_with('=') || text.starts_with("MC4CAQAw");
}

// The domain of "*@a.example", "*@*.a.example", "user@a.example" or ".a.example". Empty: any.
std::string_view SenderDomain(std::string_view pattern) {
  pattern.remove_prefix(pattern.rfind('@') + 1);
  pattern.remove_prefix(std::min(pattern.find_first_not_of("*."), pattern.size()));
  return pattern;
}

bool HasKeyOrParentKey(std::string_view domain, const std::set<std::string_view>& signers) {
  while (!signers.contains(domain)) {
    const size_t dot = domain.find('.');
    if (dot == std::string_view::npos) return false;
    domain.remove_prefix(dot + 1);
  }
  return true;
}

// One line of the SigningTable, with its key.
struct SigningRule {
  bool IsForOneUser() const { return senders.contains('@') && senders[0] != '*'; }

  std::string senders;
  const KeyTableEntry* key = nullptr;
};

absl::StatusOr<std::vector<SigningRule>> ReadSigningRules(std::string_view text,
                                                          const std::vector<KeyTableEntry>& keys) {
  std::map<std::string, const KeyTableEntry*> by_name;
  for (const KeyTableEntry& key : keys) by_name.emplace(key.name, &key);
  std::vector<SigningRule> rules;
  for (const TableLine& line : ReadTableLines(text)) {
    // What follows a colon is the identity for i=, which our signatures do not have.
    const std::string name = absl::AsciiStrToLower(line.value.substr(0, line.value.find(':')));
    if (name.empty()) return LineError(line.number, "expected senders, and then the name of a key");
    if (name == "%") {  // The key that is named like the sender's domain.
      const std::string_view domain = SenderDomain(line.key);
      for (const auto& [key_name, key] : by_name) {
        const bool fits = domain.empty() || HasKeyOrParentKey(key_name, {domain});
        if (fits) rules.push_back({"*@" + key_name, key});
      }
      continue;
    }
    const auto key = by_name.find(name);
    if (key == by_name.end()) {
      return LineError(line.number, format("the KeyTable has no key `{}`", name));
    }
    rules.push_back({line.key, key->second});
  }
  if (rules.empty()) return absl::InvalidArgumentError("it uses none of the keys");
  return rules;
}

std::string UnsignedMailNote(const SigningRule& rule) {
  const std::string_view domain = SenderDomain(rule.senders);
  const bool is_one_domain = !domain.empty() && !domain.contains('*');
  return format(
      "opendkim signs mail from {0} with a key of {1}. Holdfast uses the key of the From domain, "
      "so mail of {2} is sent unsigned. Run `holdfast dkim add {3}`, or sign all mail as {1} with "
      "`outbound {{ also_sign_as: \"{1}\" }}` in the policy",
      rule.senders, rule.key->domain, is_one_domain ? domain : "domains without a key",
      is_one_domain ? domain : "DOMAIN");
}

}  // namespace

absl::StatusOr<std::vector<KeyTableEntry>> ReadKeyTable(std::string_view text) {
  std::vector<KeyTableEntry> entries;
  for (const TableLine& line : ReadTableLines(text)) {
    const std::vector<std::string> fields = absl::StrSplit(line.value, absl::MaxSplits(':', 3));
    if (fields.size() < 3 || fields[2].empty()) {
      return LineError(line.number, "expected a name, and then DOMAIN:SELECTOR:FILE");
    }
    if (fields[0] == "%") {
      return LineError(line.number,
                       "`%` stands for any domain: write a line for each domain that you sign for");
    }
    // The key itself decides the algorithm, and the hash is always SHA-256 (RFC 8301 3.1).
    const std::string algorithm = fields.size() > 3 ? absl::AsciiStrToLower(fields[3]) : "";
    if (!algorithm.empty() && algorithm != "rsa-sha256" && algorithm != "rsa-sha1" &&
        algorithm != "ed25519-sha256") {
      return LineError(line.number, "the fourth field must be rsa-sha256 or ed25519-sha256");
    }
    entries.push_back({line.number, line.key, absl::AsciiStrToLower(fields[0]), fields[1],
                       fields[2], !IsInlineKey(fields[2])});
  }
  return entries;
}

absl::StatusOr<SigningPlan> ApplySigningTable(std::string_view text,
                                              const std::vector<KeyTableEntry>& keys) {
  HOLDFAST_ASSIGN_OR_RETURN(std::vector<SigningRule> rules, ReadSigningRules(text, keys));
  // opendkim takes the first line that matches. Holdfast has one key for a whole domain, so lines
  // for single users count last.
  std::stable_partition(rules.begin(), rules.end(),
                        [](const SigningRule& rule) { return !rule.IsForOneUser(); });
  SigningPlan plan;
  std::set<std::pair<std::string_view, std::string_view>> used;  // Domain and selector.
  std::set<std::string_view> signers;
  for (const SigningRule& rule : rules) {
    if (used.emplace(rule.key->domain, rule.key->selector).second) plan.keys.push_back(*rule.key);
    signers.insert(rule.key->domain);
  }
  std::reverse(plan.keys.begin(), plan.keys.end());
  for (const SigningRule& rule : rules) {
    if (!HasKeyOrParentKey(SenderDomain(rule.senders), signers)) {
      plan.notes.push_back(UnsignedMailNote(rule));
    }
  }
  for (const KeyTableEntry& key : keys) {
    if (used.contains({key.domain, key.selector})) continue;
    plan.notes.push_back(format("key {} of {} is not imported: the SigningTable does not use it",
                                key.selector, key.domain));
  }
  return plan;
}

}  // namespace holdfast::cli
