#include "ops/cli/postfix/postfix_checks.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/text.h"
#include "ops/cli/postfix/postfix_access_table.h"
#include "ops/cli/postfix/postfix_restrictions.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kChecks =
    "Checks of untrusted clients. ALLOW skips the rest of its group.";
constexpr size_t kChecksBytesMax = node::kConfigBytesMax / 5;

struct ImportedCheck {
  std::string name;
  std::string fields;
  PostfixEntry from;
  bool allows = false;
  bool by_name = false;  // It depends on more than the client's address.
  size_t blocklists_before = 0;
  size_t blocklists_skipped = 0;
  size_t verifications_before = 0;
  size_t verifications_skipped = 0;
  size_t policy_servers_before = 0;
  size_t policy_servers_skipped = 0;
  bool is_needed = true;
};

// The checks of one server.
class CheckConverter {
 public:
  CheckConverter(const PostfixContext& context, const PostfixServer& server,
                 const PostfixPolicyNames& policy_names)
      : context_(context.With(server.settings)), server_(server), policy_names_(policy_names) {
    if (!server.settings.Value("postscreen_dnsbl_sites").empty()) ++blocklists_;
    const PostfixRestrictions restrictions(context, server);
    for (const PostfixRestrictions::List& list : restrictions.lists()) ConvertList(list);
    for (ImportedCheck& check : checks_) {
      SkipBlocklists(check);
      SkipVerification(check);
      SkipPolicyServers(check);
    }
    std::erase_if(checks_, [](const ImportedCheck& check) { return !check.is_needed; });
    if (!is_closed_ && !opened_by_.name.empty()) {
      context_.notes.NotPossible(opened_by_,
                                 "an OK for a name or a mail address does not permit "
                                 "relaying: add a user or an entry in `clients`");
    }
  }

  const std::vector<ImportedCheck>& checks() const { return checks_; }
  const PostfixVerification& verification() const { return verification_; }

 private:
  // What holds where a rule is reached.
  struct Scope {
    std::map<std::string, const PostfixAccessList*> lists;  // By field.
    const PostfixRule* table = nullptr;                     // The innermost.
    bool by_name = false;
    bool by_host_name = false;  // Which rules cannot match.
    bool warn_only = false;
    bool has_mynetworks = true;  // Such clients get this far.
    bool has_users = false;
  };

  void ConvertList(const PostfixRestrictions::List& list) {
    at_ = list.at;
    group_ = at_.name.substr(0, at_.name.rfind('_')).substr(at_.name.find('_') + 1);
    allows_by_name_ = lacks_permit_ = only_relaying_ = false;
    const size_t first = checks_.size();
    Scope scope;
    scope.has_users = server_.accepts_users;
    scope.has_mynetworks = !server_.requires_auth;
    Convert(list.rule, scope);
    bool refuses_later = false;
    for (size_t i = checks_.size(); i-- > first;) {
      ImportedCheck& check = checks_[i];
      refuses_later |= !check.allows;
      check.is_needed = refuses_later;
      if (!check.allows) continue;
      check.blocklists_skipped = blocklists_ - check.blocklists_before;
      check.verifications_skipped = verifications_ - check.verifications_before;
      check.policy_servers_skipped = policy_servers_.size() - check.policy_servers_before;
    }
  }

  // Networks become blocklist_exceptions instead.
  void SkipBlocklists(ImportedCheck& check) const {
    if (!check.by_name || check.blocklists_skipped == 0) return;
    if (check.blocklists_skipped < blocklists_) {
      return context_.notes.NotPossible(check.from,
                                        "an OK that skipped only some DNS blocklists "
                                        "now skips none: see skip_blocklists");
    }
    check.fields += "  skip_blocklists: true\n";
    check.is_needed = true;
  }

  void SkipVerification(ImportedCheck& check) const {
    if (check.verifications_skipped == 0) return;
    if (check.verifications_skipped < verifications_) {
      return context_.notes.NotPossible(check.from,
                                        "an OK that skipped only some verifications "
                                        "now skips none: see skip_verification");
    }
    check.fields += "  skip_verification: true\n";
    check.is_needed = true;
  }

  // A server that another position names too is still asked.
  void SkipPolicyServers(ImportedCheck& check) const {
    const auto skipped = std::span(policy_servers_)
                             .subspan(check.policy_servers_before, check.policy_servers_skipped);
    for (const std::string& name : std::set(skipped.begin(), skipped.end())) {
      if (std::ranges::count(skipped, name) < std::ranges::count(policy_servers_, name)) continue;
      check.fields += format("  skip_policy_servers: {}\n", PostfixQuoted(name));
      check.is_needed = true;
    }
  }

  // True: the rule ends the list for everything in the scope.
  bool Convert(const PostfixRule& rule, Scope scope) {
    using Type = PostfixRule::Kind;
    scope.warn_only |= rule.warn_only;
    lacks_permit_ |= rule.hides_permit;
    TellAction(rule, scope);
    if (!rule.field.empty()) {
      ConvertTable(rule, scope);
    } else if (rule.kind == Type::kList) {
      for (const PostfixRule& member : rule.rules) {
        if (Convert(member, scope)) return true;
        scope.has_mynetworks &= member.kind != Type::kPermitMynetworks;
        scope.has_users &= member.kind != Type::kPermitAuthenticated;
      }
    } else if (rule.kind == Type::kPermit || rule.kind == Type::kPermitRelayDomain) {
      allows_by_name_ |= scope.by_name && rule.kind == Type::kPermit;
      if (scope.table != nullptr) Add("allow", "  action: ALLOW\n", scope);
      only_relaying_ = true;
      return rule.kind == Type::kPermit;
    } else if (rule.kind == Type::kReject || rule.kind == Type::kError ||
               (rule.kind == Type::kRejectPlaintext && !server_.implicit_tls)) {
      AddBlock(rule, scope);
      CloseRelay(scope);
      return !scope.warn_only;
    } else if (rule.kind == Type::kRequirement) {
      Add(LowerAscii(rule.text), format("  require: {}\n{}", rule.text, ActionOf(rule, scope)),
          scope);
    } else if (rule.kind == Type::kRejectOtherDomain) {
      CloseRelay(scope);
    } else if (!scope.warn_only && !only_relaying_) {
      Observe(rule, scope);
    }
    return false;
  }

  void TellAction(const PostfixRule& rule, const Scope& scope) const {
    if (rule.action.empty()) return;
    const std::string word = PostfixActionWord(rule.action);
    if (scope.by_host_name) {
      context_.notes.NotPossible(at_, format("a rule cannot {} by host name", word));
    }
    if (!server_.accepts_untrusted) return;
    context_.notes.NotPossible(
        at_, format("`{}` is not applied to incoming mail from untrusted clients{}", word,
                    rule.kind == PostfixRule::Kind::kReject ? ", which is refused instead" : ""));
  }

  void CloseRelay(const Scope& scope) {
    if (scope.warn_only) return;
    is_closed_ |= !allows_by_name_ && scope.table == nullptr;
    if (allows_by_name_) opened_by_ = at_;
  }

  // Restrictions that do not become checks.
  void Observe(const PostfixRule& rule, const Scope& scope) {
    if (rule.kind == PostfixRule::Kind::kBlocklist) {
      ++blocklists_;
      if (!scope.by_name) return;
      context_.notes.NotPossible(
          at_, format("a DNS blocklist cannot depend on the names in {}", scope.table->text));
    } else if (rule.kind == PostfixRule::Kind::kPolicyService) {
      const auto name = policy_names_.find({server_.at.line, rule.text});
      if (name != policy_names_.end()) policy_servers_.push_back(name->second);
    } else if (rule.kind == PostfixRule::Kind::kVerifyRecipient) {
      constexpr std::string_view kCode = "unverified_recipient_reject_code";
      if (context_.settings.Value(kCode).starts_with('2')) return context_.Take(kCode);
      verification_.from = at_;
      ++verifications_;
      const auto recipients = scope.lists.find("recipients");
      if (recipients == scope.lists.end()) {
        verification_.patterns = {{"*", true}};
        return;
      }
      for (const auto& [key, is_entry] : recipients->second->entries) {
        if (!key.contains('@')) {
          verification_.patterns[key] |= is_entry;
        } else if (is_entry) {
          context_.notes.NotPossible(at_, "recipients are verified for whole domains only");
        }
      }
    }
  }

  void ConvertTable(const PostfixRule& table, const Scope& outer) {
    if (outer.lists.contains(table.field)) {
      return context_.notes.NotPossible(
          table.at, format("{} is not checked within another table of its kind", table.text));
    }
    if (const PostfixRule* const rest = table.ActionFor("*")) TellAction(*rest, outer);
    for (const auto& [action, list] : ConvertPostfixAccessTable(context_, table)) {
      Scope scope = outer;
      scope.table = &table;
      scope.lists[table.field] = &list;
      scope.by_name |= list.has_names;
      scope.by_host_name |= list.has_names && table.keys.empty();
      const bool permits_sender = server_.admits_by_sender && table.field == "senders" &&
                                  table.actions[action].kind == PostfixRule::Kind::kPermit;
      if (list.has_names && !server_.accepts_untrusted) {
        if (!scope.by_host_name && !permits_sender) continue;  // It has become rules.
        context_.notes.NotPossible(
            table.at, format("{} is not checked for service {}, which accepts no untrusted clients",
                             table.text, server_.at.name));
      } else {
        const bool before = only_relaying_;
        Convert(table.actions[action], scope);
        only_relaying_ = before;
      }
    }
  }

  static std::string ActionOf(const PostfixRule& rule, const Scope& scope) {
    const bool defers = rule.defers || rule.kind == PostfixRule::Kind::kError;
    return format("{}{}", defers ? "  action: DEFER\n" : "",
                  scope.warn_only ? "  record_only: true\n" : "");
  }

  void AddBlock(const PostfixRule& rule, const Scope& scope) {
    std::string fields = scope.table == nullptr ? "  clients: [\"0.0.0.0/0\", \"::/0\"]\n" : "";
    fields += ActionOf(rule, scope);
    if (!rule.text.empty()) fields += format("  text: {}\n", PostfixQuoted(rule.text));
    Add("block", fields, scope);
    if (scope.by_host_name && !scope.warn_only && (scope.has_mynetworks || scope.has_users)) {
      context_.notes.NotPossible(
          at_, format("{} now refuses only untrusted clients; restrict the others with `rules`",
                      scope.table->text));
    }
  }

  void Add(std::string_view name, std::string_view more, const Scope& scope) {
    if (!server_.accepts_untrusted || only_relaying_) return;
    std::string fields = format("  group: {}\n{}", PostfixQuoted(group_), more);
    const bool allows = name == "allow";
    if (lacks_permit_ && !allows && !scope.warn_only) {
      fields += "  record_only: true\n";
      context_.notes.NotPossible(at_,
                                 "the checks after an allow list that is not imported only record: "
                                 "add its entries, then remove record_only");
    }
    for (const auto& [field, list] : scope.lists) {
      for (const auto& [key, is_entry] : list->entries) {
        fields += format("  {}: {}\n", field, PostfixQuoted(is_entry ? key : "!" + key));
      }
    }
    if (scope.table != nullptr && bytes_ + fields.size() > kChecksBytesMax) {
      lacks_permit_ |= allows;
      return context_.notes.NotPossible(
          at_, format("{} is too large for a policy and is not fully checked: use a milter",
                      scope.table->text));
    }
    bytes_ += fields.size();
    const bool is_list = scope.table != nullptr && (allows || name == "block");
    checks_.push_back({is_list ? format("{}_{}", name, scope.table->field) : std::string(name),
                       std::move(fields), at_, allows, scope.by_name, blocklists_, 0,
                       verifications_, 0, policy_servers_.size()});
  }

  const PostfixContext context_;
  const PostfixServer& server_;
  const PostfixPolicyNames& policy_names_;
  std::vector<ImportedCheck> checks_;
  PostfixVerification verification_;
  size_t bytes_ = 0;
  size_t blocklists_ = 0;
  size_t verifications_ = 0;
  std::vector<std::string> policy_servers_;  // Their names, in the order of the restrictions.
  bool is_closed_ = false;  // Some list refuses relaying whatever the tables of names say.
  PostfixEntry opened_by_;
  // Of the list that is being converted.
  PostfixEntry at_;
  std::string group_;
  bool allows_by_name_ = false;
  bool only_relaying_ = false;  // After permit_auth_destination, where rules yield only notes.
  bool lacks_permit_ = false;   // So a refusal could hit mail that Postfix accepted.
};

int RankAsMx(const PostfixServer& server) {
  if (!server.accepts_untrusted) return 0;
  const bool is_local =
      std::all_of(server.addresses.begin(), server.addresses.end(), IsLoopbackText);
  return (is_local ? 1 : 3) + (server.port == "25" ? 1 : 0);
}

}  // namespace

bool PostfixVerification::Covers(std::string_view pattern) const {
  while (pattern != "*" && !patterns.contains(pattern)) pattern = ParentPattern(pattern);
  const auto found = patterns.find(pattern);
  return found != patterns.end() && found->second;
}

PostfixVerification WritePostfixChecks(const PostfixContext& context,
                                       const std::vector<PostfixServer>& servers,
                                       const PostfixPolicyNames& policy_names) {
  const auto mx = std::max_element(
      servers.begin(), servers.end(),
      [](const auto& left, const auto& right) { return RankAsMx(left) < RankAsMx(right); });
  if (mx == servers.end()) return {};
  const CheckConverter chosen(context, *mx, policy_names);
  const std::vector<ImportedCheck>& checks = chosen.checks();
  std::map<std::string, int> names;
  for (const ImportedCheck& check : checks) {
    const int number = ++names[check.name];
    context.policy.Add(kChecks,
                       format("inbound_checks {{\n  name: \"{}{}\"\n{}}}", check.name,
                              number > 1 ? format("_{}", number) : "", check.fields),
                       check.from);
  }
  for (const PostfixServer& server : servers) {
    if (&server == &*mx) continue;
    const CheckConverter other(context, server, policy_names);
    const bool is_same =
        chosen.verification().patterns == other.verification().patterns &&
        std::equal(checks.begin(), checks.end(), other.checks().begin(), other.checks().end(),
                   [](const auto& left, const auto& right) { return left.fields == right.fields; });
    if (is_same || !server.accepts_untrusted) continue;
    context.notes.NotPossible(server.at, format("its untrusted clients get the checks of service "
                                                "{}, because all listeners share inbound_checks",
                                                mx->at.name));
  }
  return chosen.verification();
}

}  // namespace holdfast::cli
