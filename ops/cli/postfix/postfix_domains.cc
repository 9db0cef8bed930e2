#include "ops/cli/postfix/postfix_domains.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "node/config/config_reader.h"
#include "node/lists/domain_list.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kDomains = "Domains for which mail from untrusted clients is accepted.";

// A recipient list. If none is given, every recipient is valid.
struct Recipients {
  bool is_given = false;
  std::set<std::string> whole_domains;
  std::map<std::string, std::vector<PostfixEntry>> by_domain;  // Names are local parts.
};

Recipients ReadRecipients(const PostfixContext& context, std::string_view name) {
  Recipients recipients;
  if (context.settings.Value(name).empty()) return recipients;
  const PostfixTables tables = context.Tables(name);
  // An incomplete list would refuse valid recipients.
  recipients.is_given = tables.problems.empty() && tables.lost.empty();
  if (!recipients.is_given) {
    context.notes.NotPossible(context.settings.At(name),
                              "the list is incomplete, so mail for any recipient is accepted: "
                              "add `recipients` to the relay domains");
  }
  for (const PostfixEntry& entry : tables.entries) {
    const size_t at = entry.name.rfind('@');
    // A bare name is valid in every local domain, and "*" matches all recipients.
    const bool is_bare = at == std::string::npos && name == "local_recipient_maps";
    if ((entry.name == "*" && !entry.is_literal) || is_bare) recipients.is_given = false;
    if (at == std::string::npos) continue;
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
        hostname_(LowerAscii(context.settings.Value("myhostname"))) {}

  PostfixHostedLists Write() {
    for (const std::string& pattern : classes_.patterns()) Decide(pattern, /*is_listed=*/true);
    for (const auto& [pattern, from] : routing_.patterns()) Decide(pattern, false);
    // Subdomains that have recipients of their own.
    if (const auto relayed = recipients_.find("relay_recipient_maps");
        relayed != recipients_.end()) {
      for (const auto& [domain, unused] : relayed->second.by_domain) Decide(domain, false);
      for (const std::string& domain : relayed->second.whole_domains) Decide(domain, false);
    }
    const bool as_hosted = options_.prefer_hosted || !FitsPolicy();
    std::vector<std::string> unverified;
    for (const std::string& pattern : order_) {
      if (as_hosted && WriteHostedDomain(pattern)) continue;
      WriteDomain(pattern);
      if (!IsVerified(pattern)) continue;
      const bool is_convertible = lists::ReadListDomain(pattern) == pattern &&
                                  pattern.find('.') != std::string::npos && !IsCovered(pattern) &&
                                  !routing_.PrimaryFor(pattern).empty();
      (is_convertible ? hosted_.to_verify : unverified).push_back(pattern);
    }
    if (!unverified.empty()) {
      context_.notes.NotPossible(
          options_.verification.from,
          format("every recipient at {} is accepted, because only hosted domains are verified: "
                 "replace these relay domains with `holdfast hosted add --profile backup`",
                 AbridgedList(unverified)));
    }
    for (const auto& [name, domains] : with_mailboxes_) {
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
    const Recipients* recipients = nullptr;  // Null: untrusted clients may not send there.
    bool is_listed = false;
    bool HasAll() const { return recipients != nullptr && !recipients->is_given; }
  };

  void Decide(const std::string& pattern, bool is_listed) {
    if (pattern.find('@') != std::string::npos) return TellAddress(pattern);
    if (!domains_.try_emplace(pattern).second) return;
    order_.push_back(pattern);
    const PostfixClasses::Match match = classes_.Find(pattern);
    Domain& domain = domains_[pattern];
    domain.is_listed = is_listed;
    domain.from = match.of == nullptr ? context_.settings.At("relay_domains") : match.from;
    if (match.of == nullptr || pattern.starts_with(".localhost")) return;
    const PostfixEntry at = context_.settings.At(match.of->domains);
    const PostfixDelivery::Kind kind = routing_.KindFor(pattern);
    if (kind == PostfixDelivery::Kind::kRefuse) return;
    if (match.of->domains == "mydestination" && IsPostfixMachine(pattern, hostname_)) {
      context_.notes.NotPossible(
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
      if (!recipients_.contains(name)) recipients_.emplace(name, ReadRecipients(context_, name));
      domain.recipients = &recipients_.at(name);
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
    return domain.recipients != nullptr && options_.verification.Covers(pattern) &&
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

  // False: the domain has to stay in the policy.
  bool WriteHostedDomain(const std::string& pattern) {
    const Domain& domain = domains_.at(pattern);
    if (domain.recipients == nullptr || lists::ReadListDomain(pattern) != pattern ||
        pattern.find('.') == std::string::npos) {
      return false;
    }
    for (std::string_view wider = pattern; wider != "*";) {
      wider = ParentPattern(wider);
      const auto found = domains_.find(wider);
      if (found != domains_.end() && found->second.HasAll()) return false;
    }
    const bool has_all = domain.HasAll() || domain.recipients->whole_domains.contains(pattern);
    const auto list = domain.recipients->by_domain.find(pattern);
    const bool has_list = list != domain.recipients->by_domain.end();
    if (!has_all && !has_list && !domain.is_listed) return false;
    const std::string primary = routing_.PrimaryFor(pattern);
    if (primary.empty()) return false;
    routing_.OmitRoute(pattern);
    if (hosted_.domains.empty()) hosted_.domains = lists::kDomainFileHeader;
    hosted_.domains +=
        lists::DomainFileLine({0, pattern, primary, IsVerified(pattern) ? "backup" : "", ""});
    if (has_all) return true;
    const size_t before = hosted_.recipients.size();
    for (size_t i = 0; has_list && i < list->second.size(); ++i) {
      const PostfixEntry& one = list->second[i];
      const std::optional<lists::ListAddress> address =
          lists::ReadListAddress(format("{}@{}", one.name, pattern));
      if (address) {
        hosted_.recipients += address->Text() + '\n';
      } else {
        context_.notes.NotPossible(one, "this is not a valid mail address");
      }
    }
    // Without a list the domain would accept everybody.
    if (hosted_.recipients.size() == before) {
      hosted_.recipients += format("postmaster@{}\n", pattern);
    }
    return true;
  }

  void WriteDomain(const std::string& pattern) {
    const Domain& domain = domains_.at(pattern);
    const Recipients* const recipients = domain.recipients;
    const bool is_open = recipients != nullptr && !pattern.starts_with('.');
    const std::string field = format("domain: {}", PostfixQuoted(pattern));
    if (domain.HasAll() || (is_open && recipients->whole_domains.contains(pattern))) {
      if (!domain.is_listed && IsCovered(pattern)) return;
      return context_.policy.Add(kDomains, format("relay_domains {{ {} }}", field), domain.from);
    }
    std::vector<PostfixOutput::Item> items;
    if (is_open && recipients->by_domain.contains(pattern)) {
      std::set<std::string> seen;
      for (const PostfixEntry& one : recipients->by_domain.at(pattern)) {
        if (!seen.insert(one.name).second) continue;
        items.push_back({format("recipients: {}", PostfixQuoted(one.name)), one});
      }
    }
    if (!items.empty()) {
      context_.policy.Add(kDomains, format("relay_domains {{\n  {}\n}}", field), domain.from,
                          std::move(items));
    } else if ((is_open && domain.is_listed) || IsCovered(pattern)) {
      // The shortest list there is: postmaster always exists, and no list would mean everybody.
      context_.policy.Add(kDomains,
                          format("relay_domains {{ {} recipients: \"postmaster\" }}", field),
                          domain.from);
    }
  }

  const PostfixContext& context_;
  const PostfixClasses& classes_;
  PostfixRouting& routing_;
  const PostfixDomainOptions options_;
  const std::string hostname_;
  std::map<std::string, Domain, std::less<>> domains_;
  std::vector<std::string> order_;
  std::map<std::string_view, Recipients> recipients_;  // By setting; read only when needed.
  std::map<std::string_view, std::vector<std::string>> with_mailboxes_;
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
  if (delimiter.find('-') != std::string::npos && settings.IsGiven(kSpecial) &&
      !settings.IsOn(kSpecial)) {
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
  WriteRecipientDelimiter(context);
  return hosted;
}

}  // namespace holdfast::cli
