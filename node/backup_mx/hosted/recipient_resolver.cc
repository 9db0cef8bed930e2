#include "node/backup_mx/hosted/recipient_resolver.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"
#include "smtp/protocol/address_extension.h"

namespace holdfast::node {
namespace {

constexpr size_t kAliasDepthMax = 100;
constexpr size_t kAliasLookupsMax = 10 * kAliasTargetsMax;
constexpr size_t kResolutionStepsMax = 20;

class AliasExpansion {
 public:
  AliasExpansion(const PolicySnapshot& policy, const ListLookup& lookup,
                 std::vector<std::string>* steps)
      : policy_(policy), lookup_(lookup), steps_(steps) {}

  // `must_exist`: the sender chose the local part, not an operator.
  absl::Status Expand(const smtp::Path& address, bool must_exist, size_t depth) {
    if (policy_.Accepting(address.domain_key) == nullptr) {
      return MakeStatus(
          absl::StatusCode::kFailedPrecondition, "the alias target {} is not in a hosted domain{}",
          address.mailbox(),
          must_exist ? "" : "; to forward mail there, the domain's profile needs `forward: true`");
    }
    const auto [seen, is_new] = finished_.emplace(IdOf(address), false);
    if (!is_new && seen->second) return absl::OkStatus();
    if (!is_new || depth > kAliasDepthMax) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "the aliases form a loop through {}, or are nested more than {} deep",
                        address.mailbox(), kAliasDepthMax);
    }
    if (finished_.size() > kAliasLookupsMax) return TooMany();
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<Alias> alias, FindAlias(address, must_exist));
    if (!alias) {
      seen->second = true;
      return result_.unlisted ? AddTarget(address) : AddMailbox(address);
    }
    result_.aliased = true;
    result_.aliases.push_back(format("{}@{}", LocalPartOfKey(alias->key), address.domain_key));
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<smtp::Path> targets, TargetsOf(address, *alias));
    const std::string& id = seen->first;
    const auto is_itself = [&id](const smtp::Path& target) { return IdOf(target) == id; };
    if (std::any_of(targets.begin(), targets.end(), is_itself)) {
      seen->second = true;
      HOLDFAST_RETURN_IF_ERROR(AddMailbox(address));
    }
    const bool keeps_local_part = alias->targets.starts_with('@');
    const bool forwards = policy_.Accepting(address.domain_key)->profile->forward;
    for (const smtp::Path& target : targets) {
      const bool leaves = policy_.Accepting(target.domain_key) == nullptr && !keeps_local_part &&
                          (forwards || alias->is_postmaster);
      if (!leaves) {
        HOLDFAST_RETURN_IF_ERROR(Expand(target, must_exist && keeps_local_part, depth + 1));
      } else if (finished_.emplace(IdOf(target), true).second) {
        HOLDFAST_RETURN_IF_ERROR(AddTarget(target));
        if (forwards) result_.outside_domains.insert(target.domain_key);
      }
    }
    seen->second = true;
    return absl::OkStatus();
  }

  Resolution Take() {
    if (result_.outside_domains.empty()) result_.aliases.clear();
    return std::move(result_);
  }

 private:
  struct Alias {
    std::string key;             // The local part, without an extension that it matched without.
    std::string targets;         // As stored.
    std::string extension = {};  // "+tag", if the alias matched without it.
    bool is_postmaster = false;  // The policy's, for a domain without a primary.
  };

  static std::string IdOf(const smtp::Path& address) {
    return format("{}@{}", ListKey(address.local_part), address.domain_key);
  }

  static absl::Status TooMany() {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the alias expands to more than {} recipients", kAliasTargetsMax);
  }

  absl::Status AddTarget(const smtp::Path& address) {
    if (result_.targets.size() == kAliasTargetsMax) return TooMany();
    result_.targets.push_back(address);
    return absl::OkStatus();
  }

  absl::Status AddMailbox(const smtp::Path& address) {
    if (policy_.Accepting(address.domain_key)->has_primary()) return AddTarget(address);
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "the alias target {} has no mailbox, because its domain has no primary",
                      address.mailbox());
  }

  void Note(std::string_view key, std::string_view domain, std::string_view text) {
    if (steps_ == nullptr || steps_->size() >= kResolutionStepsMax) return;
    steps_->push_back(format("{}@{} {}.", key, domain, text));
  }

  // Tries `*key`, then the same without its extension, and leaves the last one tried in `*key`.
  absl::StatusOr<ListEntry> Find(std::string_view table, std::string_view domain,
                                 std::string_view* key) const {
    HOLDFAST_ASSIGN_OR_RETURN(ListEntry entry, lookup_(table, domain, *key));
    const std::string_view base =
        smtp::WithoutExtension(*key, policy_.Accepting(domain)->profile->recipient_delimiter);
    if (entry.value || !entry.has_list || base.size() == key->size()) return entry;
    *key = base;
    return lookup_(table, domain, base);
  }

  // nullopt: the address is final.
  absl::StatusOr<std::optional<Alias>> FindAlias(const smtp::Path& address, bool must_exist) {
    const std::string& domain = address.domain_key;
    const std::string whole = ListKey(address.local_part);
    std::string_view key = whole;
    HOLDFAST_ASSIGN_OR_RETURN(const ListEntry alias, Find(kAliasesTable, domain, &key));
    if (alias.value) {
      Note(key, domain, "is an alias");
      return Alias{std::string(key), *alias.value,
                   smtp::UnquoteLocalPart(address.local_part).substr(key.size())};
    }
    ListEntry catch_all;
    if (alias.has_list) {
      HOLDFAST_ASSIGN_OR_RETURN(catch_all, lookup_(kAliasesTable, domain, kCatchAllKey));
    }
    if (!policy_.Accepting(domain)->has_primary() && !catch_all.value)
      return WithoutPrimary(address, must_exist);
    if (!must_exist && !catch_all.value) return std::nullopt;
    key = whole;
    HOLDFAST_ASSIGN_OR_RETURN(const ListEntry recipient, Find(kRecipientsTable, domain, &key));
    if (recipient.value && policy_.Accepting(domain)->has_primary()) {
      Note(key, domain, "is in the recipient list");
    } else if (catch_all.value) {
      Note(whole, domain, "matches the domain's catch-all or domain alias");
      return Alias{whole, *catch_all.value};
    } else if (smtp::IsPostmaster(address.local_part) &&
               policy_.Accepting(domain)->name == domain) {
      // Not in subdomains, which a client can invent.
      Note(whole, domain, "always exists");
    } else {
      Note(whole, domain,
           recipient.has_list ? "is not in the recipient list"
                              : "is in a domain that has no recipient list");
      result_.unlisted = true;
      result_.has_list = recipient.has_list;
    }
    return std::nullopt;
  }

  // For an address that is no alias.
  std::optional<Alias> WithoutPrimary(const smtp::Path& address, bool must_exist) {
    const std::string& postmaster = policy_.settings().postmaster_address;
    if (smtp::IsPostmaster(address.local_part) && !postmaster.empty()) {
      Note("postmaster", address.domain_key, "stands for postmaster_address");
      return Alias{"postmaster", postmaster, "", /*is_postmaster=*/true};
    }
    Note(ListKey(address.local_part), address.domain_key,
         "is no alias, and the domain has no primary");
    result_.unlisted = result_.has_list = must_exist;
    return std::nullopt;
  }

  absl::StatusOr<std::vector<smtp::Path>> TargetsOf(const smtp::Path& address,
                                                    const Alias& alias) const {
    smtp::PathRules rules;
    rules.allow_utf8 = true;
    std::vector<smtp::Path> paths;
    for (const std::string& target : AliasTargets(alias.targets)) {
      const std::string text = target.starts_with('@') ? address.local_part + target : target;
      std::optional<smtp::Path> path = smtp::ParseMailbox(text, rules).path;
      if (!path) {
        return MakeStatus(absl::StatusCode::kFailedPrecondition,
                          "the alias target {} is not a valid address", text);
      }
      if (!alias.extension.empty() && policy_.Accepting(path->domain_key) != nullptr) {
        path->local_part =
            LocalPartOfKey(smtp::UnquoteLocalPart(path->local_part) + alias.extension);
      }
      paths.push_back(*std::move(path));
    }
    return paths;
  }

  const PolicySnapshot& policy_;
  const ListLookup& lookup_;
  std::vector<std::string>* const steps_;
  // By address. False while its targets are being expanded: meeting it again is then a loop.
  std::map<std::string, bool> finished_;
  Resolution result_;
};

}  // namespace

absl::StatusOr<Resolution> ResolveRecipient(const smtp::Path& address, const PolicySnapshot& policy,
                                            const ListLookup& lookup,
                                            std::vector<std::string>* steps) {
  AliasExpansion expansion(policy, lookup, steps);
  HOLDFAST_RETURN_IF_ERROR(expansion.Expand(address, /*must_exist=*/true, 0));
  return expansion.Take();
}

absl::StatusOr<bool> IsRefusedByList(const smtp::Path& address, const PolicySnapshot& policy,
                                     const TableReader& reader) {
  const HostedDomain* const domain = policy.hosted_domains()->Find(address.domain_key);
  if (domain == nullptr || domain->profile->verify == RecipientVerification::kAskPrimary ||
      smtp::IsPostmaster(address.local_part)) {
    return false;
  }
  HOLDFAST_ASSIGN_OR_RETURN(const bool listed,
                            IsListedRecipient(reader, domain->name, address.local_part,
                                              domain->profile->recipient_delimiter));
  if (listed) return false;
  HOLDFAST_ASSIGN_OR_RETURN(const auto list, reader.FindList(kRecipientsTable, domain->name));
  return list.has_value();
}

}  // namespace holdfast::node
