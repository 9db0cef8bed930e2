#include "ops/cli/postfix/postfix_restrictions.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "ops/cli/postfix/postfix_access_table.h"
#include "ops/cli/postfix/postfix_mynetworks.h"

namespace holdfast::cli {
namespace {

using RuleKind = PostfixRule::Kind;

struct RestrictionStage {
  std::string_view name;
  std::string_view table_check;  // What a table without a restriction before it means.
  enum { kBeforeMail, kAtMail, kAtRcpt, kAfterRcpt } time;
};

constexpr RestrictionStage kStages[] = {
    {"smtpd_client_restrictions", "check_client_access", RestrictionStage::kBeforeMail},
    {"smtpd_helo_restrictions", "check_helo_access", RestrictionStage::kBeforeMail},
    {"smtpd_sender_restrictions", "check_sender_access", RestrictionStage::kAtMail},
    {"smtpd_relay_restrictions", "check_recipient_access", RestrictionStage::kAtRcpt},
    {"smtpd_recipient_restrictions", "check_recipient_access", RestrictionStage::kAtRcpt},
    {"smtpd_data_restrictions", "", RestrictionStage::kAfterRcpt},
    {"smtpd_end_of_data_restrictions", "", RestrictionStage::kAfterRcpt}};

constexpr std::pair<std::string_view, RuleKind> kEvaluated[] = {
    {"permit", RuleKind::kPermit},
    {"reject", RuleKind::kReject},
    {"defer", RuleKind::kReject},
    {"defer_if_permit", RuleKind::kReject},
    {"permit_mynetworks", RuleKind::kPermitMynetworks},
    {"permit_sasl_authenticated", RuleKind::kPermitAuthenticated},
    {"permit_auth_destination", RuleKind::kPermitRelayDomain},
    {"reject_unauth_destination", RuleKind::kRejectOtherDomain},
    {"defer_unauth_destination", RuleKind::kRejectOtherDomain},
    {"reject_plaintext_session", RuleKind::kRejectPlaintext},
    {"reject_unverified_recipient", RuleKind::kVerifyRecipient},
    // A node makes these checks by itself.
    {"reject_unlisted_recipient", RuleKind::kSkip},
    {"check_recipient_maps", RuleKind::kSkip},
    {"reject_unauth_pipelining", RuleKind::kSkip},
    {"reject_authenticated_sender_login_mismatch", RuleKind::kSkip}};

struct NameRestriction {
  std::string_view word;
  std::string_view requirement;
  std::string_view field;  // What it examines.
  std::string_view code_setting;
};

constexpr NameRestriction kNameRestrictions[] = {
    {"reject_invalid_helo_hostname", "VALID_HELO", "helo_names", "invalid_hostname_reject_code"},
    {"reject_invalid_hostname", "VALID_HELO", "helo_names", "invalid_hostname_reject_code"},
    {"reject_non_fqdn_helo_hostname", "FQDN_HELO", "helo_names", "non_fqdn_reject_code"},
    {"reject_non_fqdn_hostname", "FQDN_HELO", "helo_names", "non_fqdn_reject_code"},
    {"reject_unknown_helo_hostname", "RESOLVABLE_HELO", "helo_names",
     "unknown_hostname_reject_code"},
    {"reject_unknown_hostname", "RESOLVABLE_HELO", "helo_names", "unknown_hostname_reject_code"},
    {"reject_non_fqdn_sender", "FQDN_SENDER", "senders", "non_fqdn_reject_code"},
    {"reject_unknown_sender_domain", "RESOLVABLE_SENDER", "senders", "unknown_address_reject_code"},
    {"reject_unknown_address", "RESOLVABLE_SENDER", "senders", "unknown_address_reject_code"},
    {"reject_unknown_reverse_client_hostname", "REVERSE_DNS", "clients",
     "unknown_client_reject_code"},
    {"reject_unknown_client_hostname", "CONFIRMED_REVERSE_DNS", "clients",
     "unknown_client_reject_code"},
    {"reject_unknown_client", "CONFIRMED_REVERSE_DNS", "clients", "unknown_client_reject_code"}};

constexpr std::pair<std::string_view, std::string_view> kAccessTables[] = {
    {"check_client_access", "clients"},
    {"check_helo_access", "helo_names"},
    {"check_sender_access", "senders"},
    {"check_recipient_access", "recipients"}};

bool StartsWithAny(std::string_view word, std::initializer_list<std::string_view> prefixes) {
  return std::any_of(prefixes.begin(), prefixes.end(),
                     [&](std::string_view prefix) { return word.starts_with(prefix); });
}

bool HasArgument(std::string_view word) {
  return (word.starts_with("check_") && word.ends_with("_access")) ||
         StartsWithAny(word, {"check_policy_service", "reject_rbl", "reject_rhsbl", "permit_dnswl",
                              "permit_rhswl", "sleep"});
}

// Postfix knows it, and it depends on something that a policy cannot express.
bool IsFilter(std::string_view word) {
  return HasArgument(word) ||
         StartsWithAny(
             word, {"reject_unknown_", "reject_non_fqdn_", "reject_invalid_", "reject_unverified_",
                    "reject_unlisted_sender", "reject_multi_recipient_bounce",
                    "reject_sender_login_", "reject_known_sender_", "reject_unauthenticated_"});
}

PostfixRule RuleOf(RuleKind kind) {
  PostfixRule rule;
  rule.kind = kind;
  return rule;
}

// `action`: "REJECT text", "450 4.7.1 text".
PostfixRule RejectionOf(const std::string& action) {
  constexpr size_t kTextBytesMax = 200;  // The limit of the policy.
  PostfixRule rule = RuleOf(RuleKind::kReject);
  std::string_view text = Trimmed(
      std::string_view(action).substr(std::min(action.find_first_of(" \t"), action.size())));
  if (StartsWithAny(text, {"4.", "5."})) text.remove_prefix(std::min(text.find(' '), text.size()));
  rule.text = Trimmed(text).substr(0, kTextBytesMax);
  if (!std::all_of(rule.text.begin(), rule.text.end(), absl::ascii_isprint)) rule.text.clear();
  rule.defers = StartsWithAny(LowerAscii(action), {"4", "defer"});
  return rule;
}

// `field` is empty for a kind of table that is not imported.
bool HidesPermit(const PostfixTables& tables, std::string_view field) {
  const auto permits = [](const PostfixEntry& entry) {
    return StartsWithAny(LowerAscii(entry.value), {"ok", "permit"});
  };
  return !tables.problems.empty() || std::any_of(tables.lost.begin(), tables.lost.end(), permits) ||
         std::any_of(tables.entries.begin(), tables.entries.end(), [&](const PostfixEntry& entry) {
           return permits(entry) && (field.empty() || (entry.name == "*" && field != "clients"));
         });
}

// Refusals by client or sender are a spam filter, which must not stop all mail.
PostfixKeys UnknownRecipients(const PostfixTables& tables, std::string_view field) {
  const bool by_recipient = field == "recipients";
  PostfixKeys keys;
  if (by_recipient && !tables.problems.empty()) keys["*"] = true;
  for (const PostfixEntry& line : tables.lost) {
    const std::string word = PostfixActionWord(line.value);
    if (word == "hold" || word == "redirect" ||
        (by_recipient && StartsWithAny(word, {"reject", "defer", "discard", "4", "5"}))) {
      keys[by_recipient ? ScopeOfPostfixLine(line) : "*"] = true;
    }
  }
  return keys;
}

// Turns the text of restriction lists into rules.
class RuleCompiler {
 public:
  RuleCompiler(const PostfixContext& context, std::vector<PostfixNamedNetwork>* networks)
      : context_(context), networks_(*networks) {}

  PostfixRule Stage(const RestrictionStage& stage) {
    stage_ = stage;
    missing_.clear();
    return Setting(stage.name);
  }

 private:
  PostfixRule Setting(std::string_view name) {
    const size_t before = missing_.size();
    const std::string outer = std::exchange(setting_, std::string(name));
    PostfixRule rule = List(context_.settings.Value(name));
    setting_ = outer;
    context_.Take(name);
    std::string missing;
    for (size_t i = before; i < missing_.size(); ++i) {
      missing += (i == before ? "" : ", ") + missing_[i];
    }
    if (!missing.empty()) {
      context_.notes.NotPossible(context_.settings.At(name),
                                 format("these checks are not made: {}", missing));
    }
    return rule;
  }

  PostfixRule List(std::string_view text) {
    PostfixRule list = RuleOf(RuleKind::kList);
    const std::vector<std::string> words = SplitPostfixList(text);
    bool warn_only = false;
    for (size_t i = 0; i < words.size(); ++i) {
      std::string word = words[i];
      if (LowerAscii(word) == "warn_if_reject") {
        warn_only = true;
        continue;
      }
      if (--budget_ < 0) {
        list.rules.push_back(Missing("further restrictions (too many)", RuleKind::kError));
        break;
      }
      std::string argument;
      if (word.contains(':')) {
        argument = std::exchange(word, std::string(stage_.table_check));
      } else if (HasArgument(LowerAscii(word)) && i + 1 < words.size()) {
        argument = words[++i];
      }
      const bool outer = std::exchange(only_warns_, only_warns_ || warn_only);
      list.rules.push_back(Restriction(word, argument));
      only_warns_ = outer;
      list.rules.back().warn_only = std::exchange(warn_only, false);
    }
    return list;
  }

  PostfixRule Restriction(const std::string& name, const std::string& argument) {
    const std::string word = LowerAscii(name);
    for (const auto& [known, kind] : kEvaluated) {
      if (word != known) continue;
      PostfixRule rule = Evaluated(name, kind);
      if (word.starts_with("defer")) {
        rule.defers = true;
      } else if (kind == RuleKind::kReject) {
        rule.defers = context_.Defers("reject_code");
      } else if (kind == RuleKind::kRejectOtherDomain) {
        rule.defers = context_.Defers("relay_domains_reject_code");
      } else if (kind == RuleKind::kRejectPlaintext) {
        rule.defers = context_.Defers("plaintext_reject_code");
      }
      return rule;
    }
    if (word == "permit_mx_backup") {
      Refuses(
          "permit_mx_backup is not supported: a domain that only its MX records permitted is "
          "refused until you add it with `holdfast hosted add`");
      return Evaluated(name, RuleKind::kPermitRelayDomain);
    }
    if (StartsWithAny(word, {"permit_tls_", "permit_inet_interfaces", "permit_naked_"})) {
      Refuses(
          format("{} is not supported: a client that only it permitted is refused until you "
                 "trust its network or add a user",
                 name));
      return {};
    }
    if (word == "defer_if_reject") return DeferIfReject();
    for (const NameRestriction& known : kNameRestrictions) {
      if (word == known.word) return Requirement(known);
    }
    if (word == "reject_non_fqdn_recipient" || word == "reject_unknown_recipient_domain") {
      PostfixRule rule;  // Untrusted clients can send only to the relay domains.
      rule.checks_name = Sees("recipients");
      return rule;
    }
    if (word == "check_relay_domains") {
      Missing("check_relay_domains for the client's host name");
      return List("permit_auth_destination, reject_unauth_destination");
    }
    if (word == "reject_rbl_client" || word == "reject_rbl") return Blocklists(argument);
    if (word == "check_policy_service") return PolicyService(argument);
    if (word == "reject_maps_rbl") {
      context_.Take("maps_rbl_domains");
      return Blocklists(context_.settings.Value("maps_rbl_domains"));
    }
    // The zone of a paid list contains an access key, which the report must not show.
    if (StartsWithAny(word, {"reject_rhsbl", "permit_dnswl", "permit_rhswl"})) {
      PostfixRule rule = Missing(name);
      rule.hides_permit = word.starts_with("permit");
      return rule;
    }
    const std::string text = argument.empty() ? name : format("{} {}", name, argument);
    if (word.starts_with("check_") && word.ends_with("_access")) return Table(word, argument);
    if (IsFilter(word)) return Missing(text);
    if (context_.settings.Lists("smtpd_restriction_classes", word)) return Setting(name);
    return Missing(format("{} (unknown, so it refuses all mail)", text), RuleKind::kError);
  }

  PostfixRule Evaluated(const std::string& name, RuleKind kind) {
    if (kind == RuleKind::kRejectPlaintext && !context_.settings.IsOn("smtpd_tls_wrappermode")) {
      return Missing(format("{} (assumed to refuse all mail without SMTP AUTH)", name), kind);
    }
    const bool needs_recipient =
        kind == RuleKind::kPermitRelayDomain || kind == RuleKind::kRejectOtherDomain;
    if (needs_recipient && stage_.time == RestrictionStage::kAfterRcpt) {
      // Postfix evaluates it only for a message with one recipient.
      return Missing(name, kind == RuleKind::kRejectOtherDomain ? kind : RuleKind::kSkip);
    }
    const bool has_recipient =
        stage_.time == RestrictionStage::kAtRcpt || context_.settings.IsOn("smtpd_delay_reject");
    return RuleOf(needs_recipient && !has_recipient ? RuleKind::kSkip : kind);
  }

  PostfixRule DeferIfReject() const {
    Refuses("defer_if_reject is not supported: the refusals after it are permanent");
    return {};
  }

  // For a restriction without which less mail is accepted, and not more.
  void Refuses(std::string_view text) const {
    context_.notes.NotPossible(context_.settings.At(setting_), text);
  }

  PostfixRule Blocklists(std::string_view zones) {
    PostfixRule list = RuleOf(RuleKind::kList);
    for (const std::string& zone : SplitPostfixList(zones)) {
      list.rules.push_back(RuleOf(RuleKind::kBlocklist));
      list.rules.back().at = context_.settings.At(setting_);
      list.rules.back().at.value = zone;
    }
    return list;
  }

  PostfixRule PolicyService(const std::string& argument) {
    const std::string text = format("check_policy_service {}", argument);
    if (only_warns_ || SplitPostfixList(WithoutBraces(argument)).empty()) return Missing(text);
    const PostfixEntry at = context_.settings.At(setting_);
    if (stage_.time == RestrictionStage::kAfterRcpt) {
      context_.notes.NotPossible(
          at, format("{} is not asked here, because policy servers run only at RCPT: make it "
                     "decide at that stage and add it to `policy_servers`, or replace it with a "
                     "milter",
                     text));
      return {};
    }
    if (!Sees("recipients")) {
      context_.notes.NotPossible(
          at, format("{} is now asked at each RCPT, and not at an earlier command", text));
    }
    PostfixRule rule = RuleOf(RuleKind::kPolicyService);
    rule.text = argument;
    rule.at = at;
    return rule;
  }

  // The right-hand side of an access(5) table.
  PostfixRule Action(const std::string& text) {
    const std::string word = PostfixActionWord(text);
    if (word == "ok" || PostfixNumber(text)) return RuleOf(RuleKind::kPermit);
    if (word == "dunno") return RuleOf(RuleKind::kSkip);
    if (word == "defer_if_reject") return DeferIfReject();
    if (word == "reject" || word == "defer" || word == "defer_if_permit" || PostfixNumber(word)) {
      PostfixRule rule = RejectionOf(text);
      if (word == "reject") rule.defers = context_.Defers("access_map_reject_code");
      return rule;
    }
    const bool diverts = word == "discard" || word == "hold" || word == "redirect";
    if (diverts || word == "bcc" || word == "prepend") {
      PostfixRule rule =
          diverts ? RejectionOf(word == "discard" ? "reject" : "defer") : PostfixRule();
      rule.action = word == "discard" || word == "hold" ? word : text;
      return rule;
    }
    for (const std::string_view other : {"filter", "info", "warn"}) {
      if (word == other) return Missing(word);
    }
    return List(text);
  }

  // Without smtpd_delay_reject, a list sees only the commands up to its own.
  bool Sees(std::string_view field) const {
    if (field == "clients" || context_.settings.IsOn("smtpd_delay_reject")) return true;
    if (field == "helo_names") return stage_.name != kStages[0].name;
    return stage_.time >=
           (field == "senders" ? RestrictionStage::kAtMail : RestrictionStage::kAtRcpt);
  }

  PostfixRule Requirement(const NameRestriction& known) const {
    PostfixRule rule = RuleOf(Sees(known.field) ? RuleKind::kRequirement : RuleKind::kSkip);
    rule.text = known.requirement;
    rule.checks_name = Sees(known.field);
    rule.defers = context_.Defers(known.code_setting);
    return rule;
  }

  PostfixRule Table(const std::string& word, const std::string& table) {
    const std::string text = format("{} {}", word, table);
    const PostfixTables tables = ReadPostfixTables(table, context_.read);
    PostfixRule rule;
    for (const auto& [known, field] : kAccessTables) {
      if (word == known) rule.field = field;
    }
    const bool has_keys = rule.field == "senders" || rule.field == "recipients";
    const bool is_allow_list = rule.field != "clients" && RejectsByDefault(tables);
    if (is_allow_list && !(has_keys && tables.lost.empty() && Sees(rule.field))) {
      return Missing(format("{} (assumed to refuse all mail)", text), RuleKind::kReject);
    }
    rule.unknown = UnknownRecipients(tables, rule.field);
    rule.hides_permit = HidesPermit(tables, rule.field);
    if (rule.field.empty() || !tables.problems.empty()) {
      Missing(text);
      return rule;
    }
    if (!Sees(rule.field)) return RuleOf(RuleKind::kSkip);
    if (!tables.lost.empty()) Missing(format("the complex patterns of {}", text));
    context_.TellNarrowed(setting_, tables);
    rule.text = text;
    rule.at = context_.settings.At(setting_);
    ReadRows(tables, &rule);
    if (rule.field == "clients") IndexClients(&rule);
    if (has_keys) IndexKeys(tables.lost.empty(), &rule);
    if (!is_allow_list) return rule;
    PostfixRule closed =
        Missing(format("{} for untrusted clients (assumed to refuse all their mail)", text),
                RuleKind::kReject);
    closed.rules.push_back(std::move(rule));
    return closed;
  }

  void IndexKeys(bool is_complete, PostfixRule* rule) const {
    rule->delimiters = context_.settings.Value("recipient_delimiter");
    for (const auto& [action, list] : ConvertPostfixAccessTable(context_, *rule)) {
      for (const auto& [key, is_entry] : list.entries) {
        if (is_entry) rule->keys.emplace(key, action);
      }
    }
    for (const auto& [entry, action] : rule->rows) {
      if (is_complete && !entry.is_literal && entry.name == "*") rule->keys.emplace("*", action);
    }
  }

  void ReadRows(const PostfixTables& tables, PostfixRule* rule) {
    constexpr size_t kTextsMax = 16;  // Each text takes a check of its own.
    std::map<std::string, size_t> positions;
    for (const PostfixEntry& entry : tables.entries) {
      auto known = positions.find(entry.value);
      if (known == positions.end()) {
        PostfixRule action = Action(entry.value);
        if (rule->actions.size() >= kTextsMax) action.text.clear();
        const auto same = std::find_if(
            rule->actions.begin(), rule->actions.end(), [&action](const PostfixRule& one) {
              return one.kind != RuleKind::kList && one.kind == action.kind &&
                     one.text == action.text && one.defers == action.defers &&
                     one.action == action.action;
            });
        known = positions.emplace(entry.value, same - rule->actions.begin()).first;
        if (same == rule->actions.end()) rule->actions.push_back(std::move(action));
      }
      rule->rows.emplace_back(entry, known->second);
    }
  }

  void IndexClients(PostfixRule* rule) {
    rule->kind = RuleKind::kClientTable;
    for (size_t i = 0; i < rule->rows.size(); ++i) {
      const PostfixEntry& entry = rule->rows[i].first;
      for (const node::Network& client : PostfixClientsOfKey(entry)) {
        if (IsMappedNetwork(client) || !rule->clients.Add(client, i)) continue;
        networks_.push_back({client, entry.line > 0 ? entry : context_.settings.At(stage_.name)});
      }
    }
  }

  // A table that rejects all but some senders or recipients is an allow list, which must not be
  // skipped as a block list is.
  bool RejectsByDefault(const PostfixTables& tables) {
    std::vector<std::string> defaults;
    for (const PostfixEntry& entry : tables.entries) {
      if (!entry.is_literal && entry.name == "*") defaults.push_back(entry.value);
    }
    for (const PostfixEntry& line : tables.lost) {
      if (line.name.starts_with('!') || line.name == "/./" || line.name == "/^/") {
        defaults.push_back(line.value);
      }
    }
    return std::any_of(defaults.begin(), defaults.end(), [this](const std::string& action) {
      const RuleKind kind = Action(action).kind;
      return kind == RuleKind::kReject || kind == RuleKind::kList;
    });
  }

  PostfixRule Missing(const std::string& text, RuleKind kind = RuleKind::kSkip) {
    if (std::count(missing_.begin(), missing_.end(), text) == 0) missing_.push_back(text);
    return RuleOf(kind);
  }

  const PostfixContext& context_;
  std::vector<PostfixNamedNetwork>& networks_;
  RestrictionStage stage_ = kStages[0];
  std::string setting_;  // The list or class being compiled.
  std::vector<std::string> missing_;
  bool only_warns_ = false;  // Within warn_if_reject.
  int budget_ = 500;         // Classes can refer to themselves.
};

}  // namespace

PostfixRestrictions::PostfixRestrictions(const PostfixContext& common, const PostfixServer& server)
    : implicit_tls_(server.implicit_tls),
      relay_list_first_(server.settings.IsOn("smtpd_relay_before_recipient_restrictions")) {
  const PostfixSettings& settings = server.settings;
  const PostfixContext context = common.With(settings);
  ReadMynetworks(context);
  context.Take("smtpd_delay_reject");
  context.Take("smtpd_relay_before_recipient_restrictions");
  RuleCompiler compiler(context, &networks_);
  for (const RestrictionStage& stage : kStages) {
    const bool before_auth =
        stage.time == RestrictionStage::kBeforeMail && !settings.IsOn("smtpd_delay_reject");
    lists_.push_back({settings.At(stage.name), compiler.Stage(stage), before_auth});
  }
  if (settings.Value("smtpd_relay_restrictions").empty() &&
      settings.Value("smtpd_recipient_restrictions").empty()) {
    // The default before Postfix 2.10. Later versions do not start with two empty lists.
    PostfixRule rule = RuleOf(RuleKind::kList);
    rule.rules = {RuleOf(RuleKind::kPermitMynetworks), RuleOf(RuleKind::kRejectOtherDomain)};
    lists_.push_back({settings.At("smtpd_recipient_restrictions"), std::move(rule)});
  }
  RequireTls(context, server);  // Last, so that it is named only if nothing else refuses.
}

void PostfixRestrictions::ReadMynetworks(const PostfixContext& context) {
  const PostfixSettings& settings = context.settings;
  const bool is_given = settings.IsGiven("mynetworks");
  const PostfixEntry at = settings.At(is_given ? "mynetworks" : "mynetworks_style");
  for (const PostfixEntry& entry : WithoutExceptions(ReadPostfixMynetworks(context))) {
    const std::optional<node::Network> network = ReadPostfixNetwork(entry.name);
    if (!network) {
      context.notes.NotPossible(at, format("{} is not trusted", entry.name));
      continue;
    }
    mynetworks_.Add(*network, 0);
    networks_.push_back({*network, entry.file == at.file || entry.line == 0 ? at : entry});
  }
}

// A listener cannot demand STARTTLS, except from clients that authenticate.
void PostfixRestrictions::RequireTls(const PostfixContext& context, const PostfixServer& server) {
  const PostfixSettings& settings = context.settings;
  const bool has_level = !settings.Value("smtpd_tls_security_level").empty();
  const bool is_required = has_level ? settings.Lists("smtpd_tls_security_level", "encrypt")
                                     : settings.IsOn("smtpd_enforce_tls");
  if (is_required) {
    lists_.push_back({settings.At(has_level ? "smtpd_tls_security_level" : "smtpd_enforce_tls"),
                      RuleOf(RuleKind::kRejectPlaintext)});
  }
  if ((is_required || server.implicit_tls) && settings.IsOn("smtpd_tls_req_ccert")) {
    lists_.push_back({settings.At("smtpd_tls_req_ccert"), RuleOf(RuleKind::kReject)});
  }
}

bool PostfixRestrictions::InMynetworks(const node::Network& client) const {
  return !mynetworks_.Containing(client).empty();
}

RuleKind PostfixRestrictions::Evaluate(const PostfixRule& rule, const PostfixRequest& request,
                                       bool warn_only,
                                       std::vector<const PostfixRule*>* reached) const {
  warn_only |= rule.warn_only;
  if (reached != nullptr && (!warn_only || !rule.action.empty())) reached->push_back(&rule);
  if (!request.recipient.empty() && rule.kind != RuleKind::kList) {
    if (!rule.action.empty()) return RuleKind::kSkip;
    const PostfixRule* const next =
        rule.rules.empty()
            ? rule.ActionFor(rule.field == "senders" ? request.sender : request.recipient)
            : &rule.rules.front();
    if (next != nullptr) return Evaluate(*next, request, warn_only, reached);
  }
  const auto permit_if = [](bool holds) { return holds ? RuleKind::kPermit : RuleKind::kSkip; };
  const auto reject_if = [warn_only](bool holds) {
    return holds && !warn_only ? RuleKind::kReject : RuleKind::kSkip;
  };
  switch (rule.kind) {
    case RuleKind::kSkip:
    case RuleKind::kPermit:
    case RuleKind::kError:
      return rule.kind;
    case RuleKind::kReject:
      return reject_if(true);
    case RuleKind::kPermitMynetworks:
      return permit_if(InMynetworks(request.client));
    case RuleKind::kPermitAuthenticated:
      return permit_if(request.authenticated);
    case RuleKind::kPermitRelayDomain:
      return permit_if(request.to_relay_domain);
    case RuleKind::kRejectOtherDomain:
      return reject_if(!request.to_relay_domain);
    case RuleKind::kRejectPlaintext:
      return reject_if(!request.authenticated && !implicit_tls_);
    case RuleKind::kClientTable: {
      const std::vector<size_t> matches = rule.clients.Containing(request.client);
      if (matches.empty()) return RuleKind::kSkip;
      // In an indexed table the longest prefix counts, in the others the first line.
      const size_t row = rule.rows.front().first.is_literal
                             ? matches.front()
                             : *std::min_element(matches.begin(), matches.end());
      return Evaluate(rule.actions[rule.rows[row].second], request, warn_only, reached);
    }
    case RuleKind::kBlocklist:
    case RuleKind::kRequirement:
    case RuleKind::kVerifyRecipient:
    case RuleKind::kPolicyService:
      return RuleKind::kSkip;
    case RuleKind::kList:
      break;
  }
  for (const PostfixRule& member : rule.rules) {
    const RuleKind result = Evaluate(member, request, warn_only, reached);
    if (result != RuleKind::kSkip) return result;
  }
  return RuleKind::kSkip;
}

const PostfixEntry* PostfixRestrictions::Refusal(const PostfixRequest& request) const {
  for (const List& list : lists_) {
    PostfixRequest then = request;
    then.authenticated &= !list.before_auth;
    const RuleKind result = Evaluate(list.rule, then, false, nullptr);
    if (result == RuleKind::kReject || result == RuleKind::kError) return &list.at;
  }
  return nullptr;
}

bool PostfixRestrictions::Defers(const PostfixRequest& request) const {
  constexpr size_t kRelayList = 3;
  static_assert(kStages[kRelayList].name == "smtpd_relay_restrictions");
  std::vector<const PostfixRule*> order;
  order.reserve(lists_.size());
  for (const List& list : lists_) order.push_back(&list.rule);
  if (!relay_list_first_) std::swap(order[kRelayList], order[kRelayList + 1]);
  for (const PostfixRule* const rule : order) {
    std::vector<const PostfixRule*> reached;
    const RuleKind result = Evaluate(*rule, request, false, &reached);
    if (result == RuleKind::kError) return true;
    if (result == RuleKind::kReject) return reached.back()->defers;
  }
  return false;
}

std::vector<PostfixEntry> PostfixRestrictions::Blocklists(const PostfixRequest& request) const {
  std::vector<PostfixEntry> blocklists;
  std::vector<const PostfixRule*> reached;
  for (const List& list : lists_) Evaluate(list.rule, request, false, &reached);
  for (const PostfixRule* const rule : reached) {
    if (rule->kind == RuleKind::kBlocklist) blocklists.push_back(rule->at);
  }
  return blocklists;
}

std::vector<const PostfixRule*> PostfixRestrictions::Reached(const List& list,
                                                             PostfixRequest request) const {
  request.authenticated &= !list.before_auth;
  std::vector<const PostfixRule*> reached;
  Evaluate(list.rule, request, false, &reached);
  return reached;
}

PostfixOutcome PostfixRestrictions::Outcome(const PostfixRequest& request) const {
  PostfixOutcome outcome;
  std::string redirect;  // The last one counts.
  for (const List& list : lists_) {
    PostfixRequest then = request;
    then.authenticated &= !list.before_auth;
    std::vector<const PostfixRule*> reached;
    const RuleKind result = Evaluate(list.rule, then, false, &reached);
    if (result == RuleKind::kReject || result == RuleKind::kError) {
      const PostfixRule& last = *reached.back();
      return {true, {{last.defers ? "defer" : "reject " + last.text, list.at}}, {}};
    }
    for (const PostfixRule* const rule : reached) {
      if (PostfixActionWord(rule->action) == "redirect")
        outcome.actions.erase(std::exchange(redirect, rule->action));
      if (!rule->action.empty()) outcome.actions.emplace(rule->action, list.at);
      if (!rule->unknown.empty()) outcome.incomplete.emplace_back(rule, list.at);
      if (rule->checks_name) outcome.unchecked.push_back(list.at);
    }
  }
  return outcome;
}

std::vector<const PostfixRule*> PostfixRestrictions::Tables(std::string_view field) const {
  std::vector<const PostfixRule*> all;
  all.reserve(lists_.size());
  for (const List& list : lists_) all.push_back(&list.rule);
  for (size_t i = 0; i < all.size(); ++i) {
    for (const PostfixRule& member : all[i]->rules) all.push_back(&member);
    for (const PostfixRule& action : all[i]->actions) all.push_back(&action);
  }
  std::erase_if(all, [&](const PostfixRule* rule) { return rule->field != field; });
  return all;
}

const PostfixRule* PostfixRule::ActionFor(std::string_view key) const {
  if (keys.empty()) return nullptr;
  for (const std::string& wider : WiderPostfixKeys(std::string(key), delimiters)) {
    if (const auto found = keys.find(wider); found != keys.end()) return &actions[found->second];
  }
  return nullptr;
}

void TellUnusedPostfixRestrictions(const PostfixContext& context) {
  const PostfixSettings& settings = context.settings;
  const auto tell = [&](std::string_view name, std::string_view why) {
    if (settings.IsGiven(name) && !context.notes.Has(settings.At(name))) {
      context.notes.NoMeaning(settings.At(name), why);
    }
  };
  constexpr std::string_view kUnused = "no SMTP server of master.cf uses it";
  for (const RestrictionStage& stage : kStages) tell(stage.name, kUnused);
  for (const std::string& name : SplitPostfixList(settings.Value("smtpd_restriction_classes"))) {
    tell(name, kUnused);
  }
  tell("mynetworks", kUnused);
  tell("mynetworks_style", "mynetworks overrides it");
  tell("smtpd_restriction_classes", "restriction classes are expanded where they are used");
}

}  // namespace holdfast::cli
