#include "ops/cli/postfix/postfix_domains.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/lists/domain_list.h"
#include "ops/cli/postfix/postfix_accounts.h"
#include "ops/cli/postfix/postfix_directories.h"
#include "ops/cli/postfix/postfix_profiles.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kDomains = "Domains for which mail from untrusted clients is accepted.";

// A recipient list. If none is given, every recipient is valid.
struct Recipients {
  bool is_given = false;
  std::set<std::string> whole_domains;
  std::map<std::string, std::vector<PostfixEntry>> by_domain;  // Names are local parts.
};

bool ChecksRecipients(const PostfixContext& context) {
  const PostfixSettings& settings = context.settings;
  if (settings.IsOn("smtpd_reject_unlisted_recipient")) return true;
  std::vector<std::string> lists = SplitPostfixList(settings.Value("smtpd_restriction_classes"));
  for (const char* const stage : {"client", "helo", "sender", "relay", "recipient"})
    lists.push_back(format("smtpd_{}_restrictions", stage));
  return std::ranges::any_of(lists, [&](const std::string& list) {
    return settings.Lists(list, "reject_unlisted_recipient") ||
           settings.Lists(list, "check_recipient_maps");
  });
}

Recipients ReadRecipients(const PostfixContext& context, std::string_view name,
                          PostfixDirectories* directories) {
  Recipients recipients;
  if (context.settings.Value(name).empty() || !ChecksRecipients(context)) return recipients;
  const std::optional<std::string> files = directories->Read(name);
  const PostfixTables tables = context.Tables(name, files.value_or(""));
  // An incomplete list would refuse valid recipients.
  recipients.is_given = files && tables.problems.empty() && tables.lost.empty();
  if (!recipients.is_given) {
    context.notes.NotPossible(context.settings.At(name),
                              "the list is incomplete, so mail for any recipient is accepted: "
                              "add `recipients` to the relay domains");
  }
  const std::string origin = LowerAscii(PostfixOrigin(context).value_or(""));
  for (const PostfixEntry& entry : tables.entries) {
    const size_t at = entry.name.rfind('@');
    // A bare name is valid in myorigin and every local domain, and "*" matches all recipients.
    const bool is_bare = at == std::string::npos && name == "local_recipient_maps";
    if ((entry.name == "*" && !entry.is_literal) || is_bare) recipients.is_given = false;
    if (at == std::string::npos) {
      if (entry.is_literal && !origin.empty())
        recipients.by_domain[origin].push_back({entry.name, "", entry.file, entry.line});
      continue;
    }
    const std::string domain = entry.name.substr(at + 1);
    if (at == 0) {
      recipients.whole_domains.insert(domain);
    } else {
      recipients.by_domain[domain].push_back(
          {entry.name.substr(0, at), "", entry.file, entry.line});
    }
  }
  return recipients;
}

class DomainWriter {
 public:
  DomainWriter(const PostfixContext& context, const PostfixClasses& classes,
               PostfixRouting* routing, const PostfixDomainOptions& options)
      : context_(context),
        classes_(classes),
        routing_(*routing),
        options_(options),
        hostname_(LowerAscii(context.settings.Value("myhostname"))),
        origin_(LowerAscii(PostfixOrigin(context).value_or(hostname_))),
        profiles_(context),
        directories_(context) {}

  PostfixHostedLists Write() {
    for (const std::string& pattern : classes_.patterns()) Decide(pattern, /*is_listed=*/true);
    for (const auto& [pattern, from] : routing_.patterns()) Decide(pattern, false);
    // Subdomains that have recipients of their own.
    if (const auto relayed = recipients_.find("relay_recipient_maps");
        relayed != recipients_.end()) {
      for (const auto& [domain, unused] : relayed->second.by_domain) Decide(domain, false);
      for (const std::string& domain : relayed->second.whole_domains) Decide(domain, false);
    }
    for (const auto& [pattern, is_entry] : options_.verification.patterns) Decide(pattern, false);
    PlanAliases();
    PlanDirectories();
    PlanSubdomains();
    const bool as_hosted = options_.prefer_hosted || !FitsPolicy();
    for (const std::string& pattern : order_) {
      const Domain& domain = domains_.at(pattern);
      if (IsIncluded(pattern)) continue;
      const bool has_list = domain.has_directory || (HasEntries(pattern) && HasList(pattern));
      if (options_.verification.Covers(pattern) && (has_list || domain.has_aliases)) {
        context_.notes.NotPossible(options_.verification.from,
                                   "listed recipients and aliases are not verified: remove those "
                                   "that the mailbox server refuses");
      }
      const bool must_host = domain.has_aliases || domain.includes_subdomains ||
                             domain.has_directory || IsVerified(pattern);
      if (domain.is_alias_only ||
          (as_hosted && (must_host || HasEntries(pattern)) && CanHost(pattern))) {
        WriteHostedDomain(pattern);
      } else if (must_host && CanHost(pattern)) {
        WriteDomain(pattern, /*is_needed=*/true);
        hosted_.to_convert[ProfileOf(pattern)].push_back(pattern);
      } else if (!as_hosted || !IsIncludingWildcard(pattern)) {
        WriteDomain(pattern, /*is_needed=*/!IncludingWildcardAbove(pattern).empty());
        if (IsVerified(pattern) && !IsIncludingWildcard(pattern)) unverified_.push_back(pattern);
      }
    }
    if (as_hosted) OmitSubdomainRoutes();
    if (!unverified_.empty()) {
      context_.notes.NotPossible(
          options_.verification.from,
          format("every recipient at {} is accepted, because only hosted domains and their "
                 "subdomains are verified, and not on a route with a login or for some senders",
                 AbridgedList(unverified_)));
    }
    for (const auto& [name, domains] : with_mailboxes_) {
      if (domains.empty()) continue;
      context_.notes.NotPossible(
          context_.settings.At(name),
          format("no local delivery: mail for {} needs a mailbox server and a route to it",
                 AbridgedList(domains)));
    }
    return std::move(hosted_);
  }

 private:
  struct Domain {
    PostfixEntry from;
    Recipients* recipients = nullptr;  // Null: untrusted clients may not send there.
    bool is_listed = false;
    bool has_aliases = false;  // Or their targets.
    bool has_catch_all = false;
    bool includes_subdomains = false;
    bool is_alias_only = false;  // A virtual alias domain.
    bool forwards = false;
    std::string_view ldap_setting;  // Not empty: an LDAP table there has its recipients.
    bool has_directory = false;
    bool HasAll() const { return recipients != nullptr && !recipients->is_given; }
  };

  void Decide(const std::string& pattern, bool is_listed) {
    if (pattern.contains('@')) return TellAddress(pattern);
    if (!domains_.try_emplace(pattern).second) return;
    order_.push_back(pattern);
    const PostfixClasses::Match match = classes_.Find(pattern);
    Domain& domain = domains_[pattern];
    domain.is_listed = is_listed;
    domain.from = match.of == nullptr ? context_.settings.At("relay_domains") : match.from;
    if (match.of == nullptr || pattern.starts_with(".localhost")) return;
    const PostfixEntry at = context_.settings.At(match.of->domains);
    const PostfixDelivery::Kind kind = routing_.KindFor(pattern);
    // Without the check of recipients, Postfix accepts such mail and bounces it.
    if (kind == PostfixDelivery::Kind::kRefuse && ChecksRecipients(context_)) return;
    if (match.of->domains == "mydestination" && IsPostfixMachine(pattern, hostname_)) {
      context_.notes.Differs(
          at,
          "no local delivery: mail for local accounts without an alias goes to postmaster_address");
    } else if (kind == PostfixDelivery::Kind::kNone) {
      if (is_listed) with_mailboxes_[match.of->domains].push_back(pattern);
    } else if (!options_.accepts_untrusted) {
      context_.notes.NotPossible(at,
                                 "the domains are left out of relay_domains, because no service "
                                 "accepts their mail from every client");
    } else {
      const std::string_view name = match.of->recipients;
      if (!recipients_.contains(name))
        recipients_.emplace(name, ReadRecipients(context_, name, &directories_));
      domain.recipients = &recipients_.at(name);
      // Until a directory has filled its list, every recipient must be accepted.
      if (domain.recipients->is_given && (is_listed || routing_.patterns().contains(pattern)) &&
          !pattern.starts_with('.') && directories_.Covers(name, pattern) &&
          domain.recipients->whole_domains.insert(pattern).second) {
        domain.ldap_setting = name;
      }
    }
  }

  void TellAddress(const std::string& address) const {
    using Way = PostfixDelivery::Kind;
    const Way of_domain = routing_.KindFor(std::string(ParentPattern(address)));
    if (options_.accepts_untrusted && classes_.Find(address).of != nullptr &&
        routing_.KindFor(address) == Way::kSend &&
        (of_domain == Way::kRefuse || of_domain == Way::kNone)) {
      context_.notes.NotPossible(routing_.patterns().at(address), kPostfixOnlyOwnClients);
    }
  }

  // A domain with a recipient list is not: verification would accept addresses beyond the list.
  bool IsVerified(const std::string& pattern) const {
    const Domain& domain = domains_.at(pattern);
    return domain.recipients != nullptr && !domain.has_directory &&
           options_.verification.Covers(pattern) &&
           (domain.HasAll() || domain.recipients->whole_domains.contains(pattern));
  }

  // A wider pattern accepts every recipient there.
  bool IsCovered(std::string_view pattern) const {
    if (pattern == hostname_) return false;  // The policy's wildcards leave out the node's name.
    while (pattern != "*") {
      pattern = ParentPattern(pattern);
      if (const auto found = domains_.find(pattern); found != domains_.end()) {
        return found->second.HasAll();
      }
    }
    return false;
  }

  // An estimate, which leaves a quarter of the policy for everything else.
  bool FitsPolicy() const {
    constexpr size_t kDomainBytes = 200;  // Its entry and its route, with their comments.
    constexpr size_t kRecipientBytes = std::string_view("  recipients: \"\"\n").size();
    size_t bytes = 0;
    for (const auto& [pattern, domain] : domains_) {
      if (domain.recipients == nullptr || pattern.starts_with('.')) continue;
      bytes += kDomainBytes + 2 * pattern.size();
      const auto list = domain.recipients->by_domain.find(pattern);
      if (domain.HasAll() || list == domain.recipients->by_domain.end()) continue;
      for (const PostfixEntry& one : list->second) bytes += kRecipientBytes + one.name.size();
    }
    return bytes <= node::kConfigBytesMax / 4 * 3;
  }

  bool HasList(const std::string& pattern) const {
    const Recipients* const recipients = domains_.at(pattern).recipients;
    return recipients == nullptr ||
           (recipients->is_given && !recipients->whole_domains.contains(pattern));
  }

  // Whether it is more than a subdomain without recipients.
  bool HasEntries(const std::string& pattern) const {
    const Domain& domain = domains_.at(pattern);
    return domain.recipients != nullptr && (domain.is_listed || !HasList(pattern) ||
                                            domain.recipients->by_domain.contains(pattern));
  }

  bool MayBeHosted(const std::string& pattern) const {
    if (lists::ReadListDomain(pattern) != pattern || !pattern.contains('.')) return false;
    // The list of a wildcard in relay_domains would apply to it.
    for (std::string_view wider = pattern; wider != "*";) {
      wider = ParentPattern(wider);
      const auto found = domains_.find(wider);
      if (found != domains_.end()) return found->second.HasAll() || !IsCovered(wider);
    }
    return true;
  }

  bool CanHost(const std::string& pattern) {
    const auto found = domains_.find(pattern);
    return found != domains_.end() && found->second.recipients != nullptr && MayBeHosted(pattern) &&
           !routing_.PrimaryFor(pattern).hosts.empty();
  }

  bool IsAliasDomain(const std::string& domain) const {
    const PostfixClass* const of = classes_.Find(domain).of;
    return of != nullptr && of->transport.empty() && options_.accepts_untrusted &&
           MayBeHosted(domain);
  }

  void PlanAliases() {
    PostfixAliases aliases = options_.aliases;
    for (const auto& [key, alias] : aliases) {
      Decide(PostfixAliasDomain(key), false);
      for (const std::string& target : alias.targets) {
        if (classes_.Find(PostfixAliasDomain(target)).of != nullptr)
          Decide(PostfixAliasDomain(target), false);
      }
    }
    std::erase_if(aliases, [&](const auto& alias) {
      const std::string domain = PostfixAliasDomain(alias.first);
      // Postfix cannot relay the former, and postmaster_address takes the place of the latter.
      return (LeadsToItself(alias) && domains_.at(domain).recipients == nullptr) ||
             (alias.first.starts_with("postmaster@") && IsPostfixMachine(domain, hostname_));
    });
    const auto may_be_target = [this](const std::string& target) {
      const std::string domain = PostfixAliasDomain(target);
      return CanHost(domain) ||
             (target != domain && target.contains('@') && !IsAliasDomain(domain) &&
              routing_.KindFor(domain) == PostfixDelivery::Kind::kSend);
    };
    KeepHostableAliases(
        context_,
        [&](const std::string& domain) { return IsAliasDomain(domain) || CanHost(domain); },
        may_be_target, &aliases);
    for (const auto& alias : aliases) AddValidRecipient(alias);
    for (const auto& alias : aliases) {
      const std::string domain = PostfixAliasDomain(alias.first);
      const auto catch_all = aliases.find(domain);
      const bool has_catch_all = catch_all != aliases.end() && !LeadsToItself(*catch_all);
      if (has_catch_all || !LeadsToItself(alias)) WriteAlias(alias);
    }
  }

  // As in Postfix, a catch-all also takes the listed recipients, so its domain gets no list.
  void AddValidRecipient(const PostfixAliases::value_type& alias) {
    const std::string name = PostfixAliasDomain(alias.first);
    Domain& domain = domains_.at(name);
    domain.has_catch_all |= alias.first == name;
    if (domain.recipients == nullptr || !domain.recipients->is_given) return;
    if (alias.first == name) {
      domain.recipients->whole_domains.insert(name);
    } else if (LeadsToItself(alias)) {
      const PostfixEntry& from = alias.second.from;
      domain.recipients->by_domain[name].push_back(
          {alias.first.substr(0, alias.first.rfind('@')), "", from.file, from.line});
    }
  }

  void WriteAlias(const PostfixAliases::value_type& alias) {
    hosted_.aliases += PostfixAliasLine(alias);
    const std::string name = PostfixAliasDomain(alias.first);
    Domain& domain = domains_.at(name);
    domain.has_aliases = true;
    domain.is_alias_only = domain.recipients == nullptr;
    std::erase(with_mailboxes_["virtual_alias_domains"], name);
    for (const std::string& target : alias.second.targets) {
      const std::string other = PostfixAliasDomain(target);
      if (!CanHost(other)) {
        hosted_.forwards = domain.forwards = true;
        continue;
      }
      domains_.at(other).has_aliases = true;
      if (!HasList(other)) continue;
      if (!target.contains('@')) {
        TellPostfixAlias(context_, alias,
                         format("only the recipients that {} lists are accepted", other));
      } else if (!IsListed(other, LowerAscii(target.substr(0, target.rfind('@'))))) {
        hosted_.has_unlisted_targets = true;
      }
    }
    if (!alias.second.passes_extension) {
      TellPostfixAlias(
          context_, alias,
          "an extension of incoming mail is now passed on to all targets in hosted domains");
    }
  }

  bool IsListed(const std::string& domain, const std::string& local_part) {
    const auto [names, is_new] = listed_.try_emplace(domain);
    Recipients* const recipients = domains_.at(domain).recipients;
    if (is_new && recipients != nullptr && recipients->by_domain.contains(domain)) {
      for (const PostfixEntry& one : recipients->by_domain.at(domain))
        names->second.insert(one.name);
    }
    return local_part == "postmaster" || names->second.contains(local_part);
  }

  void PlanDirectories() {
    for (const std::string& name : order_) {
      Domain& domain = domains_.at(name);
      if (domain.ldap_setting.empty() || domain.has_catch_all) continue;
      std::string_view why;
      if (!CanHost(name)) {
        why =
            "only a hosted domain has a directory, and that needs a plain route that does "
            "not hold its mail";
      } else if (domain.recipients->by_domain.contains(name)) {
        why =
            "its list cannot come from both a directory and a file: move the rest to the directory";
      } else if (!directories_.Add(domain.ldap_setting, name)) {
        why = "its LDAP tables differ in server, account or base: write one entry in `directories`";
      }
      domain.has_directory = why.empty();
      if (domain.has_directory) continue;
      context_.notes.NotPossible(
          context_.settings.At(domain.ldap_setting),
          format("every recipient at {} is accepted, because {}", name, why));
    }
    hosted_.has_directories = !directories_.empty();
    hosted_.directory_secrets = directories_.Write();
  }

  void PlanSubdomains() {
    for (const std::string& name : order_) {
      const std::string wildcard = "." + name;
      if (!domains_.contains(wildcard) || !IsVerified(wildcard) || !routing_.CanVerify(wildcard) ||
          !CanHost(name)) {
        continue;
      }
      domains_.at(name).includes_subdomains = true;
      if (routing_.PrimaryFor(wildcard) != routing_.PrimaryFor(name)) routing_.KeepRoute(wildcard);
    }
  }

  bool IsIncludingWildcard(std::string_view pattern) const {
    const auto parent =
        pattern.starts_with('.') ? domains_.find(pattern.substr(1)) : domains_.end();
    return parent != domains_.end() && parent->second.includes_subdomains;
  }

  // The nearest wider wildcard whose subdomains a hosted domain includes. Empty: there is none.
  std::string IncludingWildcardAbove(std::string_view pattern) const {
    while (pattern != "*") {
      pattern = ParentPattern(pattern);
      if (IsIncludingWildcard(pattern)) return std::string(pattern);
    }
    return "";
  }

  // Whether it needs no entry, because a hosted domain above it verifies its recipients.
  bool IsIncluded(const std::string& pattern) {
    const Domain& domain = domains_.at(pattern);
    if (domain.has_aliases || domain.includes_subdomains || IsIncludingWildcard(pattern) ||
        pattern == hostname_) {
      return false;
    }
    const std::string top = IncludingWildcardAbove(pattern);
    if (top.empty()) return false;
    for (std::string one = pattern; one != top; one = std::string(ParentPattern(one))) {
      if (domains_.contains(one) && (!IsVerified(one) || !routing_.CanVerify(one))) return false;
    }
    return true;
  }

  // Without a route, subdomains share the primary's outages. Relay domains below still need it.
  void OmitSubdomainRoutes() {
    std::set<std::string> needed;
    for (const std::string& pattern : in_policy_) {
      for (std::string_view wider = pattern; wider != "*";)
        needed.emplace(wider = ParentPattern(wider));
    }
    for (const auto& [name, domain] : domains_) {
      const std::string wildcard = "." + name;
      if (domain.includes_subdomains && !needed.contains(wildcard) &&
          routing_.PrimaryFor(wildcard) == routing_.PrimaryFor(name)) {
        routing_.OmitRoute(wildcard);
      }
    }
  }

  bool DefersUnlisted(const std::string& pattern) const {
    const PostfixClass* const of = classes_.Find(pattern).of;
    if (of == nullptr || !(HasList(pattern) || domains_.at(pattern).has_directory)) return false;
    // Postfix verifies, and looks at the transport, before it reads the list.
    return context_.Defers(of->reject_code) ||
           routing_.KindFor(pattern) == PostfixDelivery::Kind::kRetry ||
           (options_.verification.Covers(pattern) &&
            context_.Defers("unverified_recipient_reject_code"));
  }

  PostfixRouting::Primary PrimaryOf(const std::string& name) {
    return domains_.at(name).is_alias_only ? PostfixRouting::Primary{"none", ""}
                                           : routing_.PrimaryFor(name);
  }

  std::string ProfileOf(const std::string& name) {
    const Domain& domain = domains_.at(name);
    return profiles_.NameOf({IsVerified(name), domain.includes_subdomains, DefersUnlisted(name),
                             HasOwnPostmaster(name), domain.forwards, PrimaryOf(name).tls,
                             domain.from});
  }

  // Whether its postmaster's mail would otherwise go to another mailbox, postmaster_address.
  bool HasOwnPostmaster(const std::string& name) const {
    if (name != origin_) return false;
    const std::string address = "postmaster@" + name;
    auto alias = options_.aliases.find(address);
    if (alias == options_.aliases.end()) alias = options_.aliases.find(name);
    const std::set<std::string> targets =
        alias == options_.aliases.end() ? std::set{address} : alias->second.targets;
    return targets != std::set{options_.postmaster};
  }

  void WriteHostedDomain(const std::string& pattern) {
    const Domain& domain = domains_.at(pattern);
    routing_.OmitRoute(pattern);
    if (hosted_.domains.empty()) hosted_.domains = lists::kDomainFileHeader;
    hosted_.domains +=
        lists::DomainFileLine({0, pattern, PrimaryOf(pattern).hosts, ProfileOf(pattern), ""});
    if (!HasList(pattern) || domain.has_catch_all || domain.is_alias_only) return;
    const size_t before = hosted_.recipients.size();
    if (domain.recipients != nullptr && domain.recipients->by_domain.contains(pattern)) {
      for (const PostfixEntry& one : domain.recipients->by_domain.at(pattern)) {
        const std::optional<lists::ListAddress> address =
            lists::ReadListAddress(format("{}@{}", one.name, pattern));
        if (address) {
          hosted_.recipients += address->Text() + '\n';
        } else {
          context_.notes.NotPossible(one, "this is not a valid mail address");
        }
      }
    }
    // Without a list the domain would accept everybody.
    if (hosted_.recipients.size() == before) {
      hosted_.recipients += format("postmaster@{}\n", pattern);
    }
  }

  // `is_needed`: even if a wider pattern, or the lack of an entry, would have the same effect.
  void WriteDomain(const std::string& pattern, bool is_needed) {
    const Domain& domain = domains_.at(pattern);
    const Recipients* const recipients = domain.recipients;
    const bool is_open = recipients != nullptr && !pattern.starts_with('.');
    std::string field = format("domain: {}", PostfixQuoted(pattern));
    const auto add = [&](std::string text, std::vector<PostfixOutput::Item> items = {}) {
      in_policy_.push_back(pattern);
      context_.policy.Add(kDomains, std::move(text), domain.from, std::move(items));
    };
    if (domain.HasAll() || (is_open && recipients->whole_domains.contains(pattern))) {
      if (!domain.is_listed && !is_needed && IsCovered(pattern)) return;
      return add(format("relay_domains {{ {} }}", field));
    }
    const bool defers =
        classes_.Find(pattern).of != nullptr ? DefersUnlisted(pattern) : options_.defers_relaying;
    if (defers) field += " defer_unknown_recipients: true";
    std::vector<PostfixOutput::Item> items;
    if (is_open && recipients->by_domain.contains(pattern)) {
      std::set<std::string> seen;
      for (const PostfixEntry& one : recipients->by_domain.at(pattern)) {
        if (!seen.insert(one.name).second) continue;
        items.push_back({format("recipients: {}", PostfixQuoted(one.name)), one});
      }
    }
    if (!items.empty()) {
      add(format("relay_domains {{\n  {}\n}}", field), std::move(items));
    } else if ((is_open && (domain.is_listed || is_needed)) || IsCovered(pattern)) {
      // The shortest list there is: postmaster always exists, and no list would mean everybody.
      add(format("relay_domains {{ {} recipients: \"postmaster\" }}", field));
    } else if (defers && !options_.defers_relaying && !std::exchange(defers_others_, true)) {
      // Without an entry, its recipients get the reply for other domains.
      context_.policy.AddField("Incoming mail.", "inbound", "defer_unknown_domains: true",
                               domain.from);
    }
  }

  const PostfixContext& context_;
  const PostfixClasses& classes_;
  PostfixRouting& routing_;
  const PostfixDomainOptions options_;
  const std::string hostname_;
  const std::string origin_;
  PostfixProfiles profiles_;
  PostfixDirectories directories_;
  std::map<std::string, Domain, std::less<>> domains_;
  std::vector<std::string> order_;
  std::map<std::string_view, Recipients> recipients_;  // By setting; read only when needed.
  std::map<std::string_view, std::vector<std::string>> with_mailboxes_;
  std::map<std::string, std::set<std::string>> listed_;  // Local parts, by domain.
  std::vector<std::string> in_policy_;
  std::vector<std::string> unverified_;
  bool defers_others_ = false;
  PostfixHostedLists hosted_;
};

void WriteRecipientDelimiter(const PostfixContext& context) {
  const PostfixSettings& settings = context.settings;
  const std::string delimiter = settings.Value("recipient_delimiter");
  if (delimiter.empty()) return;
  const PostfixEntry at = settings.At("recipient_delimiter");
  const std::string field = format("recipient_delimiter: {}", PostfixQuoted(delimiter));
  if (!node::ReadPolicy(field).ok()) {
    return context.notes.NotPossible(
        at,
        "a delimiter must be punctuation that is allowed in an unquoted local part, so address "
        "extensions are not recognized");
  }
  context.notes.Taken(at);
  context.policy.Add("Address extensions: an entry for alice also matches alice+shop.", field, at);
  constexpr std::string_view kSpecial = "owner_request_special";
  if (delimiter.contains('-') && settings.IsGiven(kSpecial) && !settings.IsOn(kSpecial)) {
    context.notes.NotPossible(
        settings.At(kSpecial),
        "owner-LIST and LIST-request are never split at a delimiter: list such addresses in full");
  }
}

}  // namespace

PostfixHostedLists WritePostfixDomains(const PostfixContext& context, const PostfixClasses& classes,
                                       PostfixRouting* routing,
                                       const PostfixDomainOptions& options) {
  PostfixHostedLists hosted = DomainWriter(context, classes, routing, options).Write();
  if (hosted.forwards && !context.settings.Value("recipient_delimiter").empty())
    context.notes.Differs({"forwarding", "", "", 0},
                          "an address extension is not passed on to outside targets");
  WriteRecipientDelimiter(context);
  return hosted;
}

}  // namespace holdfast::cli
