#include "node/config/rule_reader.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "base/ascii.h"
#include "base/text.h"
#include "node/config/access_reader.h"
#include "node/config/config_values.h"
#include "node/config/mail_rules.h"

namespace holdfast::node {
namespace {

constexpr int kMailRulesMax = 1000;
constexpr int kRuleValuesMax = 20;
constexpr int kRemovedFieldsMax = 200;
constexpr size_t kAddedFieldBytesMax = 998;
constexpr size_t kDisplayNameBytesMax = 200;

// Duplicate detection, DKIM and the decoding of the body depend on these.
constexpr std::string_view kRequiredFields[] = {
    "Date", "From", "Message-ID", "MIME-Version", "Content-Type", "Content-Transfer-Encoding"};
// Holdfast writes or reads these, or a message may have only one.
constexpr std::string_view kReservedFields[] = {"Received", "Return-Path", "DKIM-Signature",
                                                "Sender",   "To",          "Cc",
                                                "Bcc",      "Subject",     "X-Holdfast-*"};

RuleList ReadRuleList(const ConfigScope& scope, std::string_view field) {
  RuleList list{ReadAccessList(scope, field, /*allows_others=*/true)};
  const auto is_entry = [](const auto& one) { return one.second; };
  const bool has_star = list.names.erase("*") > 0;
  list.matches_others = has_star || (std::ranges::none_of(list.names, is_entry) &&
                                     std::ranges::none_of(list.networks, is_entry));
  if (has_star && field == "users") list.names.emplace("", false);
  return list;
}

int CountAtMost(const ConfigScope& scope, std::string_view field, int max) {
  if (scope.CountOf(field) > max)
    scope.ProblemAt(field, max, format("at most {} {} are allowed", max, field));
  return std::min(scope.CountOf(field), max);
}

std::optional<smtp::Path> ReadRuleAddress(const ConfigScope& scope, std::string_view field,
                                          int index, const std::string& text) {
  const bool is_domain = text.starts_with('@') && field != "copy_to";
  smtp::Path path = MailboxPath(is_domain ? "any" + text : text);
  if (path.domain.empty() || !smtp::IsAscii(path.local_part)) {
    scope.ProblemAt(field, index,
                    format("`{}` is not a valid address; expected one such as \"ops@example.com\", "
                           "without a name, and in ASCII before the @",
                           text));
    return std::nullopt;
  }
  path.domain = path.domain_key;
  if (is_domain) path.local_part.clear();
  return path;
}

std::vector<smtp::Path> ReadRuleAddresses(const ConfigScope& scope, std::string_view field) {
  std::vector<smtp::Path> paths;
  for (int i = 0, count = CountAtMost(scope, field, kRuleValuesMax); i < count; ++i) {
    if (auto path = ReadRuleAddress(scope, field, i, std::string(Trimmed(scope.Text(field, i)))))
      paths.push_back(*std::move(path));
  }
  return paths;
}

bool IsHeaderFieldName(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  });
}

void ReadRemovedFields(const ConfigScope& scope, smtp::HeaderEdits* edits) {
  constexpr std::string_view kField = "remove_headers";
  for (int i = 0, count = CountAtMost(scope, kField, kRemovedFieldsMax); i < count; ++i) {
    std::string name(Trimmed(scope.Text(kField, i)));
    if (name.ends_with(':')) name.pop_back();
    const auto* const required = std::ranges::find_if(
        kRequiredFields, [&name](auto one) { return smtp::MatchesFieldName(name, one); });
    if (required != std::end(kRequiredFields)) {
      scope.ProblemAt(kField, i, format("{} cannot be removed: delivery depends on it", *required));
    } else if (smtp::MatchesFieldName("x-holdfast-*", name)) {
      scope.ProblemAt(kField, i,
                      format("{} cannot be removed: Holdfast reads and removes it", name));
    } else if (!IsHeaderFieldName(name.substr(0, name.size() - name.ends_with('*')))) {
      scope.ProblemAt(kField, i,
                      format("`{}` is not the name of a header field; expected \"X-Mailer\", or "
                             "\"X-Internal-*\" for a prefix",
                             name));
    }
    edits->removed.push_back(smtp::ToLowerAscii(name));
  }
}

void ReadAddedFields(const ConfigScope& scope, smtp::HeaderEdits* edits) {
  constexpr std::string_view kField = "add_headers";
  for (int i = 0, count = CountAtMost(scope, kField, kRuleValuesMax); i < count; ++i) {
    const std::string field(Trimmed(scope.Text(kField, i)));
    const std::string name = field.substr(0, field.find(':'));
    const auto is_this = [&name](auto one) { return smtp::MatchesFieldName(one, name); };
    if (name == field || !IsHeaderFieldName(name) || !smtp::IsAscii(field) ||
        field.size() > kAddedFieldBytesMax) {
      scope.ProblemAt(kField, i,
                      format("expected one header field on one line, such as \"X-Environment: "
                             "staging\", with at most {} ASCII characters",
                             kAddedFieldBytesMax));
    } else if (std::ranges::any_of(kRequiredFields, is_this) ||
               std::ranges::any_of(kReservedFields, is_this)) {
      scope.ProblemAt(kField, i,
                      format("{} cannot be added: Holdfast or the client sets this field", name));
    }
    if (is_this("Reply-To")) edits->removed.emplace_back("reply-to");
    edits->added.push_back(field);
  }
}

uint32_t ReadRewritePlaces(const ConfigScope& scope) {
  uint32_t all = 0;
  for (int i = 0, count = CountAtMost(scope, "rewrite_in", kRuleValuesMax); i < count; ++i) {
    const std::string name(Trimmed(scope.Text("rewrite_in", i)));
    uint32_t places = smtp::EqualsIgnoreCase(name, "envelope_sender") ? kEnvelopeSenderBit : 0;
    for (const smtp::AddressField& field : smtp::kAddressFields) {
      const bool is_sender = field.role == smtp::AddressRole::kSender;
      if (smtp::EqualsIgnoreCase(name, field.name) ||
          smtp::EqualsIgnoreCase(name, is_sender ? "header_sender" : "header_recipient"))
        places |= smtp::FieldBit(field);
    }
    if (places == 0) {
      scope.ProblemAt("rewrite_in", i,
                      format("`{}` cannot be rewritten; expected envelope_sender, header_sender, "
                             "header_recipient, or an address field such as From. For envelope "
                             "recipients, use redirect_to",
                             name));
    }
    all |= places;
  }
  return all;
}

// Reduces "NAME <ADDRESS>" to the address, and returns the name in ASCII.
std::optional<std::string> TakeDisplayName(const ConfigScope& scope, std::string* text) {
  const smtp::AddressList list = smtp::ReadAddressList(*text, smtp::AddressRole::kSender);
  if (!text->ends_with('>') || list.addresses.size() != 1 || !list.odd.empty()) return std::nullopt;
  const smtp::ListedAddress& mailbox = list.addresses.front();
  if (mailbox.name.size() > kDisplayNameBytesMax)
    scope.Problem("rewrite_sender",
                  format("a display name has at most {} bytes", kDisplayNameBytesMax));
  std::string name(mailbox.name);
  *text = mailbox.address;
  return smtp::IsAscii(name) ? name : smtp::NamePhrase(smtp::PlainName(name));
}

void ReadRewrite(const ConfigScope& scope, bool envelope_only, MailRule* rule) {
  const uint32_t places = ReadRewritePlaces(scope);
  const bool has_from = (places & smtp::FieldBit(smtp::kFromField)) != 0;
  smtp::AddressRewrite rewrite{rule->name, ""};
  scope.ReadFlag("add_reply_to", &rewrite.adds_reply_to);
  if (rewrite.adds_reply_to && !has_from)
    scope.Problem("add_reply_to", "this needs rewrite_in with From or header_sender");
  if (places != 0 && envelope_only)
    scope.Problem("envelope_only", "rewrite_in already says what changes; remove one of the two");
  if (!scope.Has("rewrite_sender")) {
    if (places != 0) scope.ProblemAt("rewrite_in", 0, "this needs rewrite_sender");
    return;
  }
  std::string text(Trimmed(scope.Text("rewrite_sender", -1)));
  rewrite.name = TakeDisplayName(scope, &text);
  if (rewrite.name && !has_from) {
    scope.Problem("rewrite_sender",
                  "a display name or angle brackets need rewrite_in with From or header_sender");
  }
  rule->sender = ReadRuleAddress(scope, "rewrite_sender", -1, text);
  if (!rule->sender) return;
  rewrite.address = format("{}@{}", rule->sender->local_part, rule->sender->domain);
  rule->places = places == 0 ? kEnvelopeSenderBit : places;
  if (places != 0) {
    rule->each_address = std::move(rewrite);
  } else if (!envelope_only) {
    rule->header.from = rewrite.address;
    rule->places |= smtp::FieldBit(smtp::kFromField) | smtp::FieldBit(smtp::kSenderField);
  }
}

void ReadRuleActions(const ConfigScope& scope, MailRule* rule) {
  bool rejects = false;
  bool envelope_only = false;
  scope.ReadFlag("reject", &rejects);
  scope.ReadFlag("envelope_only", &envelope_only);
  scope.ReadFlag("hide_client", &rule->hides_client);
  const std::string text = ReadReplyText(scope);
  if (rejects)
    rule->rejection =
        format("{} (rule {})", text.empty() ? "Recipient not allowed" : text, rule->name);
  ReadRewrite(scope, envelope_only, rule);
  rule->redirects = ReadRuleAddresses(scope, "redirect_to");
  rule->copies = ReadRuleAddresses(scope, "copy_to");
  ReadRemovedFields(scope, &rule->header);
  ReadAddedFields(scope, &rule->header);

  const bool edits = scope.Has("rewrite_sender") || rule->hides_client || !rule->header.empty();
  const bool delivers = edits || scope.CountOf("redirect_to") + scope.CountOf("copy_to") > 0;
  if (!text.empty() && !rejects) scope.Problem("text", "this needs `reject: true`");
  if (envelope_only && !scope.Has("rewrite_sender"))
    scope.Problem("envelope_only", "this needs rewrite_sender");
  if ((envelope_only || rule->each_address) && !rule->senders.matches_others &&
      rule->senders.names.size() == 1 && rule->senders.names.contains("<>")) {
    scope.Problem(envelope_only ? "envelope_only" : "rewrite_sender",
                  "this never applies, because the null sender is not rewritten");
  }
  if (rule->each_address && (rule->hides_client || !rule->header.empty() ||
                             !rule->redirects.empty() || !rule->copies.empty())) {
    scope.ProblemAt(
        "rewrite_in", 0,
        "this rule matches single addresses, so it cannot have other actions; use two rules");
  }
  if (rejects && delivers)
    scope.Problem("reject", "rejected mail is not changed or copied; use two rules");
  if (!rejects && !delivers) {
    scope.Problem("name",
                  "this rule has no action; add reject, rewrite_sender, redirect_to, copy_to, "
                  "remove_headers, add_headers or hide_client");
  }
  if (edits && !rule->recipients.empty()) {
    scope.ProblemAt("recipients", 0,
                    "rewrite_sender and header actions change the message for all its recipients, "
                    "so their rule cannot match recipients; use two rules");
  }
}

MailRule ReadMailRule(const ConfigScope& scope) {
  MailRule rule;
  rule.name = ReadPlainName(scope);
  rule.clients = ReadRuleList(scope, "clients");
  rule.users = ReadRuleList(scope, "users");
  rule.senders = ReadRuleList(scope, "senders");
  rule.recipients = ReadRuleList(scope, "recipients");
  if (!rule.clients.names.empty()) {
    scope.ProblemAt("clients", 0,
                    format("`{}` never matches, because rules do not look up the names of clients; "
                           "use its address or network",
                           rule.clients.names.begin()->first));
  }
  ReadRuleActions(scope, &rule);
  return rule;
}

// Whether `wide` matches all that `narrow` does. In doubt, false.
bool CoversList(const RuleList& wide, const RuleList& narrow, bool has_domains = true) {
  if (wide.empty()) return true;
  if (narrow.matches_others && !wide.matches_others) return false;
  const auto is_exception = [](const auto& one) { return !one.second; };
  if (std::ranges::any_of(wide.names, is_exception) ||
      std::ranges::any_of(wide.networks, is_exception))
    return wide.names == narrow.names && wide.networks.empty() && narrow.networks.empty();
  const auto has_name = [&](const auto& one) {
    const std::string_view domain = std::string_view(one.first).substr(one.first.rfind('@') + 1);
    return !one.second || wide.names.contains(one.first) || (has_domains && wide.Find(domain));
  };
  const auto has_network = [&wide](const auto& one) {
    return !one.second || std::ranges::any_of(wide.networks, [&one](const auto& other) {
      return other.first.prefix_bits() <= one.first.prefix_bits() &&
             other.first.Contains(one.first.base());
    });
  };
  return wide.matches_others || (std::ranges::all_of(narrow.names, has_name) &&
                                 std::ranges::all_of(narrow.networks, has_network));
}

bool CoversOrigin(const MailRule& wide, const MailRule& narrow) {
  return CoversList(wide.clients, narrow.clients) && CoversList(wide.senders, narrow.senders) &&
         CoversList(wide.users, narrow.users, /*has_domains=*/false);
}

// Whether `earlier` takes all places of `rule`, given that it covers its origin.
bool TakesRewrite(const MailRule& earlier, const MailRule& rule) {
  if (!earlier.sender || !rule.sender) return false;
  if (!earlier.each_address && !rule.each_address) return true;
  // The two kinds of rule test different addresses against `senders`.
  return (rule.places & ~earlier.places) == 0 &&
         ((earlier.each_address && rule.each_address) || earlier.senders.empty());
}

// One warning for all, because warnings count against the limit on problems.
void WarnOfOldImport(const ConfigScope& root, const std::vector<MailRule>& all) {
  constexpr std::string_view kMaps[] = {"sender_canonical_maps", "canonical_maps",
                                        "masquerade_domains", "smtp_generic_maps"};
  std::vector<const MailRule*> old;
  for (const MailRule& rule : all) {
    const std::string map = rule.name.substr(0, rule.name.find_last_not_of("_0123456789") + 1);
    if (rule.sender && !rule.each_address && std::ranges::contains(kMaps, map))
      old.push_back(&rule);
  }
  if (old.empty()) return;
  root.Nested("rules", static_cast<int>(old.front() - all.data()))
      .Note(
          ProblemKind::kWarning, "name", -1,
          format("the import of 0.5.0 wrote rules that match only MAIL FROM, whereas Postfix maps "
                 "each address on its own: {}; import again or add "
                 "rewrite_in. To keep a rule as it is, rename it",
                 fmt::join(NamesOf(old), ", ")));
}

void CheckRuleHasEffect(const ConfigScope& scope, const MailRule& rule,
                        std::span<const MailRule> earlier) {
  for (const MailRule& other : earlier) {
    // Not a mistake: such a rule may stop all mail for a while.
    if (other.rejection && CoversList(other.recipients, rule.recipients) &&
        CoversOrigin(other, rule) && (!rule.each_address || other.senders.empty())) {
      return scope.Note(
          ProblemKind::kWarning, "name", -1,
          format("this rule has no effect on clients while the rule `{}` rejects their mail",
                 other.name));
    }
    const bool rewrites = TakesRewrite(other, rule);
    const bool redirects = !rule.redirects.empty() && !other.redirects.empty() &&
                           CoversList(other.recipients, rule.recipients);
    if ((!rewrites && !redirects) || !CoversOrigin(other, rule)) continue;
    return scope.Problem("name", format("the {} of this rule never applies, because the rule `{}` "
                                        "comes first and matches the same mail; move this rule up",
                                        rewrites ? "rewrite_sender" : "redirect_to", other.name));
  }
}

// The positions of the rules that redirect, by the recipients that they may match.
struct RedirectIndex {
  std::map<std::string_view, std::vector<size_t>> by_name;
  std::vector<size_t> for_others;
};

RedirectIndex IndexRedirects(const std::vector<MailRule>& all) {
  RedirectIndex index;
  for (size_t i = 0; i < all.size(); ++i) {
    if (all[i].redirects.empty()) continue;
    if (all[i].recipients.matches_others) index.for_others.push_back(i);
    for (const auto& [name, is_entry] : all[i].recipients.names) {
      if (is_entry) index.by_name[name].push_back(i);
    }
  }
  return index;
}

// The rules that would redirect the targets of `rule` again, if rules applied repeatedly. A rule
// that only leads to itself is harmless, unless it has no other effect.
std::set<size_t> FollowingRedirects(const MailRule& rule, const std::vector<MailRule>& all,
                                    const RedirectIndex& index) {
  std::set<size_t> following;
  if (rule.redirects.empty()) return following;
  std::vector<size_t> for_others = index.for_others;
  std::erase_if(for_others, [&](size_t one) { return !CoversOrigin(all[one], rule); });
  for (const smtp::Path& target : rule.redirects) {
    smtp::Path sample = target;
    if (sample.local_part.empty()) sample.local_part = "any";
    const std::vector<std::string> keys = AccessKeysOf(sample, "");
    std::set<size_t> matching;
    // Only the first match matters, and whether there is a second.
    const auto add_two_of = [&](const std::vector<size_t>& candidates) {
      int added = 0;
      for (const size_t one : candidates) {
        if (!all[one].recipients.Matches(keys) || !CoversOrigin(all[one], rule)) continue;
        matching.insert(one);
        if (++added == 2) return;
      }
    };
    add_two_of(for_others);
    for (const std::string& key : keys) {
      const auto found = index.by_name.find(key);
      if (found != index.by_name.end()) add_two_of(found->second);
    }
    if (matching.empty()) continue;
    const size_t next = *matching.begin();
    const bool is_identity = !rule.recipients.matches_others && rule.redirects.size() == 1 &&
                             rule.recipients.names.size() == 1 &&
                             rule.recipients.names.contains(keys.front()) && matching.size() == 1;
    if (is_identity || !std::ranges::contains(all[next].redirects, target)) following.insert(next);
  }
  return following;
}

void CheckRedirectLoops(const ConfigScope& root, const std::vector<MailRule>& all) {
  std::vector<std::set<size_t>> next;
  next.reserve(all.size());
  const RedirectIndex index = IndexRedirects(all);
  for (const MailRule& rule : all) next.push_back(FollowingRedirects(rule, all, index));
  // Rules that lead to no loop lose their successors, from the end of each chain.
  for (size_t erased = 1; std::exchange(erased, 0) > 0;) {
    for (std::set<size_t>& one : next)
      erased += std::erase_if(one, [&next](size_t rule) { return next[rule].empty(); });
  }
  const auto left = std::ranges::find_if(next, [](const auto& one) { return !one.empty(); });
  if (left == next.end()) return;
  auto rule = static_cast<size_t>(left - next.begin());
  for (std::set<size_t> seen; seen.insert(rule).second;) rule = *next[rule].begin();
  root.Nested("rules", static_cast<int>(rule))
      .ProblemAt(
          "redirect_to", 0,
          format("redirect loop: the rule `{}` leads back to this one; name the final address",
                 all[*next[rule].begin()].name));
}

}  // namespace

std::shared_ptr<const MailRules> ReadMailRules(const ConfigScope& root, bool in_force) {
  auto rules = std::make_shared<MailRules>();
  std::set<std::string> names;
  for (int i = 0, count = CountAtMost(root, "rules", kMailRulesMax); i < count; ++i) {
    const ConfigScope scope = root.Nested("rules", i);
    MailRule rule = ReadMailRule(scope);
    rule.line = root.LineOf("rules", i);
    if (!rule.name.empty() && !names.insert(rule.name).second)
      scope.Problem("name", format("two rules are called `{}`; rename one", rule.name));
    if (!in_force) CheckRuleHasEffect(scope, rule, rules->all);
    rules->Add(std::move(rule));
  }
  if (!in_force) CheckRedirectLoops(root, rules->all);
  if (!in_force) WarnOfOldImport(root, rules->all);
  return rules->all.empty() ? nullptr : rules;
}

}  // namespace holdfast::node
