#include "ops/cli/postfix/postfix_maps.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/config/sender_key.h"
#include "ops/cli/postfix/postfix_accounts.h"
#include "ops/cli/postfix/postfix_rewrites.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kMasquerade = "masquerade_domains";
constexpr std::string_view kVirtualAliases = "virtual_alias_maps";
constexpr std::string_view kLocalAliases = "alias_maps";
constexpr std::string_view kGeneric = "smtp_generic_maps";
constexpr std::string_view kUndeliverable = "undeliverable";  // In place of a rule's fields.

// With its "@". Empty for a key that stands for every local part.
std::string LocalPartOfKey(const std::string& key) { return key.substr(0, key.rfind('@') + 1); }
std::string DomainOfKey(const std::string& key) {
  return LowerAscii(key.substr(key.rfind('@') + 1));
}
// What the lines of a rule do to this address.
std::string AppliedTo(const std::string& key, const std::string& lines) {
  return absl::StrReplaceAll(lines, {{"\"@", "\"" + LocalPartOfKey(key)}});
}

class MapConverter {
 public:
  MapConverter(const PostfixContext& context, const PostfixMapInputs& inputs,
               PostfixMailRules* rules)
      : context_(context),
        settings_(context.settings),
        inputs_(inputs),
        rules_(*rules),
        hostname_(LowerAscii(settings_.Value("myhostname"))),
        origin_(LowerAscii(PostfixOrigin(context).value_or(hostname_))),
        delimiters_(settings_.Value("recipient_delimiter")) {
    for (const std::string& domain : inputs.classes.patterns()) {
      const PostfixClass* const of = inputs.classes.Find(domain).of;
      if (of != nullptr && of->domains == "mydestination") local_domains_.insert(domain);
    }
    for (const char* const name :
         {"sender_canonical_maps", "sender_bcc_maps", "recipient_bcc_maps"}) {
      AddMap(name, context.Tables(name).entries);
    }
    for (const char* const name : {"recipient_canonical_maps", "canonical_maps",
                                   "virtual_alias_maps", "smtp_generic_maps", "relocated_maps"}) {
      ReadRecipientMap(name);
    }
    std::vector<PostfixEntry> aliases = ReadPostfixAliasMaps(context);
    if (!settings_.Value("local_transport").starts_with("local")) aliases.clear();
    AddMap(kLocalAliases, std::move(aliases));
    AddMap("always_bcc", {{"*", settings_.Value("always_bcc"), "", 0}});
    AddMasqueradedKeys();
    AddDerivedKeys();
  }

  PostfixAliases Convert() {
    ConvertRewrites();
    PostfixAliases aliases = IncomingAliases();
    Emit("recipients", Evaluate([&](const auto& key) { return Redirect(key); }, true, aliases));
    for (const std::string_view name : {"always_bcc", "sender_bcc_maps", "recipient_bcc_maps"}) {
      if (settings_.Value(name).empty()) continue;
      const std::string role = name.starts_with("recipient") ? "recipient" : "sender";
      PostfixResults copies =
          Evaluate([&](const auto& key) { return Copy(name, role, key); }, role == "recipient");
      if (name == "sender_bcc_maps") copies.fields["<>"] = "";  // It is never looked up.
      Emit(role + "s", copies);
    }
    if (has_effect_) TellPostfixOverride(context_, inputs_.servers, "no_address_mappings");
    return aliases;
  }

 private:
  using FieldsOfKey = std::function<std::string(const std::string&)>;

  void ReadRecipientMap(std::string_view name) {
    PostfixTables tables = context_.Tables(name);
    PostfixKeys unknown;
    if (!tables.problems.empty()) unknown["*"] = true;
    for (const PostfixEntry& line : tables.lost) unknown[ScopeOfPostfixLine(line)] = true;
    if (!unknown.empty()) {
      rules_.Hold(settings_.At(name), unknown, "what is not imported may change recipients");
    }
    AddMap(name, std::move(tables.entries));
  }

  void AddMap(std::string_view name, std::vector<PostfixEntry> entries) {
    context_.Take(name);
    std::set<std::string> domains;  // As keys, they only declare a virtual alias domain.
    for (const PostfixEntry& entry : entries) {
      if (!LocalPartOfKey(entry.name).empty()) domains.insert(DomainOfKey(entry.name));
    }
    for (const PostfixEntry& entry : entries) {
      if (!entry.is_literal || !LocalPartOfKey(entry.name).empty()) {
        keys_.insert(entry.name.substr(entry.name.starts_with('@') ? 1 : 0));
      } else if (!domains.contains(entry.name) && node::SenderKey(entry.name + "@a.example")) {
        keys_.insert(format("{}@{}", entry.name, origin_));
        for (const std::string& own : local_domains_)
          keys_.insert(format("{}@{}", entry.name, own));
      }
      if (entry.value.starts_with('@'))
        new_domains_.insert(DomainOfKey(SplitPostfixList(entry.value).front()));
    }
    maps_.emplace(name, std::move(entries));
  }

  void AddMasqueradedKeys() {
    for (std::string domain : SplitPostfixList(LowerAscii(settings_.Value(kMasquerade)))) {
      if (domain.starts_with('!')) domain.erase(0, 1);
      keys_.insert({domain, "." + domain, origin_, hostname_});
      new_domains_.insert(domain);
    }
    for (const PostfixEntry& entry : context_.Patterns("masquerade_exceptions").entries) {
      unmasqueraded_.insert(entry.name + "@");
    }
  }

  // After "@a.example @b.example", an entry for anna@b.example also concerns anna@a.example.
  void AddDerivedKeys() {
    constexpr size_t kDerivedMax = 100'000;
    std::set<std::string> local_parts = unmasqueraded_;
    std::vector<std::string> domains;
    for (const std::string& key : keys_) {
      if (LocalPartOfKey(key).empty()) {
        domains.push_back(key == "*" ? "" : key);
      } else if (new_domains_.contains(DomainOfKey(key))) {
        local_parts.insert(LocalPartOfKey(key));
      }
    }
    if (local_parts.size() * domains.size() > kDerivedMax) {
      return rules_.Hold(settings_.At(kVirtualAliases), {{"*", true}},
                         "too many domains are mapped to others");
    }
    for (const std::string& local_part : local_parts) {
      for (const std::string& domain : domains) keys_.insert(local_part + domain);
    }
  }

  // One lookup, in the order of canonical(5). Empty: there is no entry.
  std::vector<std::string> Look(std::string_view name, const std::string& key) {
    if (maps_.at(name).entries().empty()) return {};
    const std::string address = LowerAscii(key);
    const std::string domain = DomainOfKey(key);
    std::vector<std::string> literals = {""};
    if (!LocalPartOfKey(key).empty()) {
      const std::string plain = node::SenderKeyWithoutExtension(address, delimiters_);
      literals = {address, plain};
      if (domain == origin_ || local_domains_.contains(domain)) {
        for (const std::string& one : {address, plain})
          literals.push_back(one.substr(0, one.rfind('@')));
      }
    }
    literals.push_back("@" + domain);
    std::vector<std::string> expressions = PostfixDomainKeys(address, false);
    expressions.push_back("@" + domain);
    const PostfixEntry* const entry = maps_.at(name).Find(literals, expressions);
    if (entry == nullptr) return {};
    used_.push_back(name);
    return Targets(name, *entry, key);
  }

  std::vector<std::string> Targets(std::string_view name, const PostfixEntry& entry,
                                   const std::string& key) const {
    std::string local_part = LocalPartOfKey(key);
    std::string extension;  // The part of it that the entry does not have.
    const size_t matched = std::min(entry.name.rfind('@'), entry.name.size());
    if (entry.is_literal && matched > 0 && matched + 1 < local_part.size()) {
      extension = local_part.substr(matched, local_part.size() - matched - 1);
      local_part.erase(matched, extension.size());
    }
    const std::string_view kind = name == kVirtualAliases            ? "virtual"
                                  : name == kLocalAliases            ? "alias"
                                  : name == kGeneric                 ? "generic"
                                  : name.ends_with("canonical_maps") ? "canonical"
                                                                     : "";
    if (!extension.empty() && !settings_.Lists("propagate_unmatched_extensions", kind))
      extension.clear();
    std::vector<std::string> targets = ReadPostfixTargets(entry.value);
    for (std::string& target : targets) {
      if (target.starts_with('\\')) target.erase(0, 1);
      if (target.starts_with('@')) {
        target = local_part + DomainOfKey(target);
      } else if (LocalPartOfKey(target).empty()) {
        target += "@" + origin_;
      }
      if (!extension.empty()) target.insert(target.rfind('@'), extension);
    }
    return targets;
  }

  std::string Rewrite(std::string_view name, std::string key, int rounds) {
    while (rounds-- > 0) {
      const std::vector<std::string> targets = Look(name, key);
      if (targets.empty() || targets.front() == key) break;
      key = targets.front();
    }
    return key;
  }

  // smtp(8) maps the envelope after the route is chosen, by the tables in `routing`.
  std::string GenericEnvelope(const std::string& key, std::initializer_list<const char*> routing,
                              bool by_domain) {
    std::string result = Rewrite(kGeneric, key, 1);
    if (result == key) return result;
    const auto is_set = [this](const char* name) { return !settings_.Value(name).empty(); };
    if (std::ranges::any_of(routing, is_set) ||
        (by_domain && DomainOfKey(result) != DomainOfKey(key))) {
      context_.notes.NotPossible(
          settings_.At(kGeneric),
          "routes see the new address, whereas Postfix chose the route first");
    }
    return result;
  }

  bool MapsClass(const std::string& map, std::string_view kind) const {
    return !settings_.IsGiven(map + "_classes") || settings_.Lists(map + "_classes", kind);
  }

  // What cleanup(8) makes of the "sender" or "recipient" in the "envelope" or "header".
  std::string Canonical(std::string key, std::string_view place, const std::string& role) {
    constexpr int kRoundsMax = 10;  // As in Postfix.
    const std::string kind = format("{}_{}", place, role);
    for (const std::string& map : {role + "_canonical", std::string("canonical")}) {
      if (MapsClass(map, kind)) {
        key = Rewrite(maps_.find(map + "_maps")->first, key, kRoundsMax);
      }
    }
    if (!settings_.Lists("masquerade_classes", kind) ||
        unmasqueraded_.contains(LowerAscii(LocalPartOfKey(key)))) {
      return key;
    }
    for (const std::string& word : SplitPostfixList(LowerAscii(settings_.Value(kMasquerade)))) {
      const std::string parent = word.substr(word.starts_with('!') ? 1 : 0);
      if (!("." + DomainOfKey(key)).ends_with("." + parent)) continue;
      if (parent != word) break;
      used_.push_back(kMasquerade);
      return LocalPartOfKey(key) + parent;
    }
    return key;
  }

  // Adds the final recipients. `path` has the aliases that led here, which are not expanded again.
  // False: one is a command, a file or relocated, or there are too many.
  bool Expand(const std::string& key, std::set<std::string> path, std::set<std::string>* finals) {
    constexpr size_t kLookupsMax = 100;
    if (used_.size() > kLookupsMax || key.find_first_of("|/:\"") == 0) return false;
    const bool is_local = local_domains_.contains(DomainOfKey(key));
    for (const std::string_view name : {kVirtualAliases, kLocalAliases}) {
      if (name == kLocalAliases && !is_local) continue;
      if (!path.insert(format("{} {}", name, LowerAscii(key))).second) continue;
      const std::vector<std::string> targets = Look(name, key);
      if (targets.empty()) continue;
      return std::ranges::all_of(targets, [&](const std::string& target) {
        return Expand(name == kLocalAliases ? Canonical(target, "envelope", "recipient") : target,
                      path, finals);
      });
    }
    const bool is_account =
        is_local && !used_.empty() && IsPostfixMachine(DomainOfKey(key), hostname_);
    finals->insert(is_account ? inputs_.postmaster
                   : is_local ? key
                              : GenericEnvelope(key, {"transport_maps"},
                                                settings_.Value("relayhost").empty()));
    return Look("relocated_maps", key).empty();
  }

  std::string Deliver(std::string_view field, const std::string& key) {
    std::set<std::string> finals;
    if (!Expand(Canonical(key, "envelope", "recipient"), {}, &finals))
      return std::string(kUndeliverable);
    std::string lines;
    for (const std::string& one : finals) lines += PostfixTargetLine(field, one);
    return lines;
  }

  bool PassesExtension(const std::string& key, const std::set<std::string>& targets) {
    const std::string local_part = LocalPartOfKey(key);
    if (delimiters_.empty() || local_part.empty() ||
        local_part.find_first_of(delimiters_) != std::string::npos) {
      return true;
    }
    const auto extended = [this](std::string address) {
      const size_t at = std::min(address.rfind('@'), address.size());
      return address.insert(at, format("{}extension", delimiters_.front()));
    };
    std::set<std::string> expected;
    for (const std::string& target : targets) expected.insert(extended(target));
    std::set<std::string> found;
    used_.clear();
    Expand(Canonical(extended(key), "envelope", "recipient"), {}, &found);
    return found == expected;
  }

  PostfixAliases IncomingAliases() {
    PostfixAliases aliases;
    for (const std::string& key : keys_) {
      const std::string domain = DomainOfKey(key);
      if (!inputs_.has_incoming || domain.starts_with('.') ||
          inputs_.classes.Find(domain).of == nullptr)
        continue;
      // The maps with which smtpd(8) validates a recipient.
      for (const char* const name :
           {"recipient_canonical_maps", "canonical_maps", "virtual_alias_maps"}) {
        used_.clear();
        if (Look(name, key).empty()) continue;
        PostfixAlias& alias = aliases[key] = {{}, settings_.At(name)};
        if (!Expand(Canonical(key, "envelope", "recipient"), {}, &alias.targets))
          alias.targets.clear();
        alias.passes_extension = PassesExtension(key, alias.targets);
        break;
      }
    }
    return aliases;
  }

  std::string Redirect(const std::string& key) {
    std::string lines = Deliver("redirect_to", key);
    if (lines == PostfixTargetLine("redirect_to", key)) return "";
    const std::string domain = DomainOfKey(key);
    if (used_.empty() || used_.front() != kLocalAliases ||
        (domain != hostname_ && domain != "localhost")) {
      return lines;
    }
    // root_to_postmaster covers these.
    if (lines == kUndeliverable) {
      context_.notes.NotPossible(
          settings_.At(kLocalAliases),
          format("the alias {} leads to a command or a file: its mail goes to postmaster_address",
                 key.substr(0, key.find_first_of(delimiters_ + '@'))));
      return "";
    }
    return node::SenderKeyWithoutExtension(key, delimiters_).starts_with("postmaster@") ||
                   lines == PostfixRuleLine("redirect_to", inputs_.postmaster)
               ? ""
               : lines;
  }

  std::string Copy(std::string_view name, const std::string& role, const std::string& key) {
    const std::vector<std::string> targets = Look(name, Canonical(key, "envelope", role));
    if (targets.empty()) return "";
    std::string lines = Deliver("copy_to", targets.front());
    used_ = {name};
    if (lines != kUndeliverable) return lines;
    context_.notes.NotPossible(settings_.At(name), "no copy is made for a command or a file");
    return "";
  }

  PostfixResults EvaluateRewrite(const FieldsOfKey& result_of) {
    return Evaluate(
        [&](const std::string& key) {
          const std::string result = result_of(key);
          return result == key ? std::string() : PostfixTargetLine("rewrite_sender", result);
        },
        false);
  }

  // header_checks come before all maps, and smtp_header_checks before the generic map only.
  PostfixRewrite ReplacedFrom(const PostfixNewFrom& from) {
    PostfixRewrite rewrite{"From", {}, {}};
    for (PostfixResults* const results : {&rewrite.local, &rewrite.remote}) {
      const bool is_mapped = results == &rewrite.local && from.setting == "header_checks";
      const std::string address = Rewrite(
          kGeneric, is_mapped ? Canonical(from.address, "header", "sender") : from.address, 1);
      const std::string line = PostfixTargetLine("rewrite_sender", address);
      results->fields["*"] = line;
      results->sources[line] = from.setting;
      rewrite.named[line] = PostfixRuleLine(
          "rewrite_sender", format("{}{}<{}>", from.name, from.name.empty() ? "" : " ", address));
    }
    return rewrite;
  }

  void ConvertRewrites() {
    std::vector<PostfixRewrite> rewrites;
    if (inputs_.from) rewrites.push_back(ReplacedFrom(*inputs_.from));
    const PostfixResults envelope = EvaluateRewrite([&](const std::string& key) {
      return GenericEnvelope(
          Canonical(key, "envelope", "sender"),
          {"sender_dependent_relayhost_maps", "sender_dependent_default_transport_maps"}, false);
    });
    rewrites.push_back({"envelope_sender", envelope, envelope});
    const PostfixResults remote =
        EvaluateRewrite([&](const std::string& key) { return Rewrite(kGeneric, key, 1); });
    for (const std::string_view place : {"header_sender", "header_recipient"}) {
      const std::string role(place.substr(place.find('_') + 1));
      const auto local = [&](const std::string& key) {
        return Rewrite(kGeneric, Canonical(key, "header", role), 1);
      };
      rewrites.push_back({place, EvaluateRewrite(local), remote});
    }
    WritePostfixRewrites(context_, inputs_.servers, std::move(rewrites), &rules_);
    for (const char* const map : {"sender_canonical", "canonical"}) {
      const std::string name = format("{}_maps", map);
      if (!MapsClass(map, "envelope_sender") || maps_.at(name).Find({"\"\"", "<>"}, {}) == nullptr)
        continue;
      context_.notes.NotPossible(
          settings_.At(name),
          "converted except for the null sender, which stays so that bounces cannot loop");
    }
  }

  // A rule for anna@ also takes anna+news@, and gives both the same result.
  void TellExtension(const FieldsOfKey& fields_of, const std::string& key,
                     const std::string& fields, std::vector<std::string_view> used) {
    if (delimiters_.empty() || LocalPartOfKey(key).find_first_of(delimiters_) != std::string::npos)
      return;
    std::string extended = key;
    extended.insert(key.rfind('@'), format("{}extension", delimiters_.front()));
    used_.clear();
    if (fields_of(extended) == AppliedTo(extended, fields)) return;
    if (used.empty()) used = used_;
    if (used.empty()) return;
    context_.notes.NotPossible(
        settings_.At(used.front()),
        format("converted except for address extensions: user{}tag gets the same result as user",
               delimiters_.front()));
  }

  PostfixResults Evaluate(const FieldsOfKey& fields_of, bool by_recipient,
                          const PostfixAliases& incoming = {}) {
    PostfixResults results;
    for (const std::string& key : keys_) {
      const std::string domain = key.ends_with('@') ? "*" : DomainOfKey(key);
      used_.clear();
      std::string fields = fields_of(key);
      const std::vector<std::string_view> used = std::exchange(used_, {});
      if (!LocalPartOfKey(key).empty()) {
        // An address that only follows its domain to another one needs no rule of its own.
        std::string wider = fields_of(domain);
        if (fields == AppliedTo(key, wider)) fields = std::move(wider);
        TellExtension(fields_of, key, fields, used);
      }
      results.fields[key] = fields;
      if (fields.empty() || used.empty()) continue;
      results.sources.emplace(fields, used.front());
      has_effect_ = true;
      const bool is_wide = domain == "*" || domain.starts_with('.');
      if (!inputs_.has_incoming || incoming.contains(key) ||
          (by_recipient && !is_wide && inputs_.classes.Find(domain).of == nullptr))
        continue;
      for (const std::string_view name : used) {
        context_.notes.NotPossible(settings_.At(name), kPostfixOnlyOwnClients);
      }
    }
    return results;
  }

  void Emit(std::string_view field, const PostfixResults& results) {
    if (results.sources.empty()) return;
    const PostfixEntry first = settings_.At(results.sources.begin()->second);
    for (const auto& [fields, keys] : rules_.Group(results.fields, first)) {
      const PostfixEntry from =
          results.sources.contains(fields) ? settings_.At(results.sources.at(fields)) : first;
      if (fields == kUndeliverable) {
        rules_.Hold(from, keys,
                    "an entry leads to a command, a file, a relocated user or too many aliases");
      } else {
        rules_.Add(from, PostfixKeyLines(field, keys) + fields,
                   fields.starts_with("  redirect_to") ? keys : PostfixKeys());
      }
    }
  }

  const PostfixContext& context_;
  const PostfixSettings& settings_;
  const PostfixMapInputs& inputs_;
  PostfixMailRules& rules_;
  const std::string hostname_;
  const std::string origin_;
  const std::string delimiters_;
  std::map<std::string_view, PostfixLookup> maps_;  // By setting.
  std::set<std::string> keys_;                      // Of all maps.
  std::set<std::string> local_domains_;
  std::set<std::string> new_domains_;    // Results that keep the local part.
  std::set<std::string> unmasqueraded_;  // "root@".
  std::vector<std::string_view> used_;   // The maps that matched the key being evaluated.
  bool has_effect_ = false;
};

}  // namespace

PostfixAliases ConvertPostfixMaps(const PostfixContext& context, const PostfixMapInputs& inputs,
                                  PostfixMailRules* rules) {
  for (const std::string_view name :
       {"canonical_classes", "masquerade_classes", "masquerade_domains",
        "propagate_unmatched_extensions", "recipient_canonical_classes", "sender_canonical_classes",
        "virtual_maps"}) {
    context.Take(name);
  }
  return MapConverter(context, inputs, rules).Convert();
}

}  // namespace holdfast::cli
