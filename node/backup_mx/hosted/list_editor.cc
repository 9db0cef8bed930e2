#include "node/backup_mx/hosted/list_editor.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/text.h"
#include "node/backup_mx/hosted/directory_lists.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/recipient_resolver.h"
#include "node/lists/list_loss.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr int kEditedAddressesMax = 1000;
constexpr int kListedChangesMax = 100;
// Stands for any address that only a catch-all matches.
constexpr std::string_view kAnyLocalPart = "any0address";

absl::StatusOr<std::string> ReadListKey(std::string_view local_part) {
  const absl::StatusOr<smtp::WrittenAddress> read =
      smtp::ReadAddress(format("{}@x.example", local_part));
  const std::string key =
      read.ok() && read->path.local_part == local_part ? ListKey(local_part) : "";
  if (key == "*") {
    return absl::InvalidArgumentError(
        "`*` is not a wildcard; load the entry `@domain` to match every address");
  }
  if (!key.empty() && key != kCatchAllKey) return key;
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "`{}` is not a valid local part; expected the text before the @",
                    local_part.substr(0, 255));
}

absl::StatusOr<std::string> ReadAliasTarget(const admin::RecipientAlias& alias,
                                            std::string_view target, std::string_view domain) {
  if (target.starts_with('@')) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string name, HostedDomainName(target.substr(1)));
    if (alias.local_part().empty() && alias.targets_size() == 1 && name != domain) {
      return format("@{}", name);
    }
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "@{} is valid only as the single target of another domain's catch-all", name);
  }
  const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(target);
  // Mail that arrives without SMTPUTF8 could not be sent to a local part beyond ASCII.
  if (read.ok() && smtp::IsAscii(read->path.local_part) && !target.starts_with('|') &&
      !target.starts_with('/')) {
    return format("{}@{}", read->path.local_part, read->path.domain_key);
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "invalid alias target `{}`: expected an address with an ASCII local part; "
                    "pipes and files are not supported",
                    target.substr(0, 255));
}

absl::StatusOr<std::pair<std::string, std::string>> ReadAlias(const admin::RecipientAlias& alias,
                                                              std::string_view domain) {
  std::string key(kCatchAllKey);
  if (!alias.local_part().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(key, ReadListKey(alias.local_part()));
  }
  std::string value;
  for (const std::string& written : alias.targets()) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string target, ReadAliasTarget(alias, written, domain));
    if (!value.empty()) value += '\n';
    value += target;
  }
  if (value.empty() || value.size() > kTableValueBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the alias {}@{} must have 1 to {} targets", alias.local_part(), domain,
                      kAliasTargetsMax);
  }
  return std::pair(std::move(key), std::move(value));
}

std::string NoMailboxesText(const HostedDomain& domain) {
  return format("{} has no primary, so it can have only aliases", domain.name);
}

absl::Status NeedsForce(const std::string& why) {
  return WithOverride(absl::FailedPreconditionError(why), "force",
                      "; use --force if this is intended");
}

// `advice` ends with an alternative to force.
absl::Status NeedsForceOr(const std::string& advice) {
  return WithOverride(absl::FailedPreconditionError(advice), "force", ", or use --force");
}

// Refuses a change that looks like the result of a truncated file.
absl::Status CheckShrinking(const std::string& domain, uint64_t before, uint64_t after) {
  if (after >= before || (after > 0 && !lists::IsLargeLoss(before - after, before)))
    return absl::OkStatus();
  return NeedsForce(
      format("the list of {} would shrink from {} to {} entries", domain, before, after));
}

// The first target that would get 550 as a recipient, so that the primary will probably refuse it.
absl::StatusOr<std::optional<std::string>> FindUnlistedTarget(const Resolution& resolution,
                                                              const PolicySnapshot& policy,
                                                              const TableReader& reader) {
  // The target of a domain alias is checked at RCPT.
  if (resolution.unlisted) return std::nullopt;
  for (const smtp::Path& target : resolution.targets) {
    HOLDFAST_ASSIGN_OR_RETURN(const bool refused, IsRefusedByList(target, policy, reader));
    if (refused) return target.mailbox();
  }
  return std::nullopt;
}

// Adds one domain to the totals. `changed` may be true without additions and removals.
void CountListChange(const admin::RecipientListChange& change, bool changed,
                     admin::RecipientsChangeResponse* response) {
  response->set_domains(response->domains() + 1);
  response->set_entries(response->entries() + change.entries_before() + change.added() -
                        change.removed());
  if (!changed) return;
  response->set_domains_changed(response->domains_changed() + 1);
  response->set_added(response->added() + change.added());
  response->set_removed(response->removed() + change.removed());
  if (response->changes_size() < kListedChangesMax) *response->add_changes() = change;
}

std::vector<AuditObject> ChangedLists(const admin::RecipientsChangeResponse& response,
                                      const char* list) {
  std::vector<AuditObject> objects;
  for (const admin::RecipientListChange& one : response.changes()) {
    const uint64_t before = one.entries_before();
    objects.push_back({"hosted", one.domain()});
    objects.back().Compare(
        list, std::to_string(before),
        format("{} (+{} -{})", before + one.added() - one.removed(), one.added(), one.removed()));
  }
  return objects;
}

// The keys of the request's addresses, by domain.
std::map<std::string, std::set<std::string>> ReadEditedAddresses(
    const PolicySnapshot& policy, const admin::RecipientsEditRequest& request,
    admin::RecipientsChangeResponse* response) {
  std::map<std::string, std::set<std::string>> keys;
  for (int i = 0; i < request.addresses_size(); ++i) {
    const auto index = static_cast<uint32_t>(i);
    const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(request.addresses(i));
    if (!read.ok()) {
      AddHostedProblem(response, "", read.status(), index);
    } else if (const auto key = ReadListKey(read->path.local_part); !key.ok()) {
      AddHostedProblem(response, read->path.domain, key.status(), index);
    } else if (const auto domain = FindHostedDomain(policy, read->path.domain_key); !domain.ok()) {
      AddHostedProblem(response, read->path.domain, domain.status(), index);
    } else if (!(*domain)->has_primary()) {
      AddHostedProblem(response, read->path.domain,
                       absl::FailedPreconditionError(NoMailboxesText(**domain)), index);
    } else if (const absl::Status editable =
                   CheckListIsEditable(policy.settings(), /*aliases=*/false, (*domain)->name);
               !editable.ok()) {
      AddHostedProblem(response, read->path.domain, editable, index);
    } else {
      keys[read->path.domain_key].insert(*key);
    }
  }
  return keys;
}

// Puts the edits of one domain's list into `batch`.
absl::StatusOr<admin::RecipientListChange> EditList(const TableReader& reader,
                                                    const std::string& domain,
                                                    const std::set<std::string>& keys, bool add,
                                                    TableBatch* batch) {
  admin::RecipientListChange change;
  change.set_domain(domain);
  for (const std::string& key : keys) {
    HOLDFAST_ASSIGN_OR_RETURN(const TableLookup found, reader.Find(kRecipientsTable, domain, key));
    change.set_entries_before(found.list ? found.list->rows : 0);
    change.set_first_list(add && !found.list);
    if (add && !found.row) {
      batch->Put(kRecipientsTable, domain, key, "");
      change.set_added(change.added() + 1);
    } else if (!add && found.row) {
      batch->Delete(kRecipientsTable, domain, key);
      change.set_removed(change.removed() + 1);
    }
  }
  return change;
}

}  // namespace

ListLoad::ListLoad(TableStore& tables, std::shared_ptr<const PolicySnapshot> policy,
                   HostedCall call, const admin::RecipientsLoadRequest& first,
                   admin::RecipientsChangeResponse* response)
    : tables_(tables),
      policy_(std::move(policy)),
      call_(std::move(call)),
      aliases_(first.aliases()),
      dry_run_(first.dry_run()),
      force_(first.force()),
      source_(first.source()),
      table_(aliases_ ? kAliasesTable : kRecipientsTable),
      response_(response),
      own_load_(tables) {}

absl::Status ListLoad::Add(const admin::RecipientList& list) {
  if (written_ != list.domain()) {
    HOLDFAST_RETURN_IF_ERROR(EndDomain());
    BeginDomain(list.domain());
  }
  if (domain_.empty()) return absl::OkStatus();
  if (aliases_ ? list.local_parts_size() > 0 : list.aliases_size() > 0) {
    return absl::InvalidArgumentError("recipients and aliases must be loaded separately");
  }
  lists_[domain_].deleted |= list.delete_list();
  // The copy of a directory comes in one part.
  if (lists_[domain_].entries.empty())
    lists_[domain_].entries.reserve(static_cast<size_t>(list.local_parts_size()));
  for (const admin::RecipientAlias& alias : list.aliases()) Take(ReadAlias(alias, domain_));
  for (const std::string& local_part : list.local_parts()) {
    absl::StatusOr<std::string> key = ReadListKey(local_part);
    Take(key.ok() ? absl::StatusOr<Entry>(Entry(*std::move(key), "")) : key.status());
  }
  if (bytes_ <= kListLoadBytesMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted,
                    "at {}: one domain's recipients, or the aliases of one load, may take at most "
                    "{} MiB; nothing was changed",
                    domain_, kListLoadBytesMax >> 20);
}

void ListLoad::BeginDomain(const std::string& written) {
  written_ = written;
  domain_.clear();
  const absl::StatusOr<const HostedDomain*> domain = FindHostedDomain(*policy_, written);
  if (!domain.ok()) {
    AddHostedProblem(response_, written, domain.status());
  } else if (!aliases_ && !(*domain)->has_primary()) {
    AddHostedProblem(response_, written, NoMailboxesText(**domain));
  } else if (const absl::Status editable =
                 CheckListIsEditable(policy_->settings(), aliases_, (*domain)->name);
             !editable.ok() && !is_copy()) {
    AddHostedProblem(response_, written, editable);
  } else if (!seen_.insert((*domain)->name).second) {
    AddHostedProblem(response_, written,
                     format("the parts of the list of {} are not consecutive", (*domain)->name));
  } else {
    domain_ = (*domain)->name;
  }
}

void ListLoad::Take(absl::StatusOr<Entry> entry) {
  if (!entry.ok()) return AddHostedProblem(response_, domain_, entry.status());
  bytes_ += sizeof(Entry) + entry->first.size() + entry->second.size();
  lists_[domain_].entries.push_back(*std::move(entry));
}

absl::StatusOr<admin::RecipientListChange> ListLoad::Compare(const NewList& list) const {
  admin::RecipientListChange change;
  change.set_domain(domain_);
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<TableList> stored,
                            tables_.reader().FindList(table_, domain_));
  change.set_first_list(!stored);
  uint64_t before = 0;
  uint64_t kept = 0;
  std::vector<bool> is_stored(list.entries.size());
  HOLDFAST_RETURN_IF_ERROR(tables_.reader().ForEachRow(table_, domain_, [&](const TableRow& row) {
    ++before;
    const Entry entry(row.key, row.value);
    const auto found = std::lower_bound(list.entries.begin(), list.entries.end(), entry);
    if (found != list.entries.end() && *found == entry) {
      ++kept;
      is_stored[static_cast<size_t>(found - list.entries.begin())] = true;
    } else if (on_difference_) {
      on_difference_(/*added=*/false, domain_, row.key, row.value);
    }
    return absl::OkStatus();
  }));
  for (size_t i = 0; on_difference_ && i < is_stored.size(); ++i) {
    if (!is_stored[i])
      on_difference_(/*added=*/true, domain_, list.entries[i].first, list.entries[i].second);
  }
  change.set_entries_before(before);
  change.set_added(list.entries.size() - kept);
  change.set_removed(before - kept);
  return change;
}

absl::Status ListLoad::EndDomain() {
  if (domain_.empty()) return absl::OkStatus();
  NewList& list = lists_[domain_];
  std::vector<Entry>& entries = list.entries;
  if (list.deleted) entries.clear();
  std::sort(entries.begin(), entries.end());
  entries.erase(std::unique(entries.begin(), entries.end()), entries.end());
  const auto same_key = [](const Entry& a, const Entry& b) { return a.first == b.first; };
  if (const auto twice = std::adjacent_find(entries.begin(), entries.end(), same_key);
      twice != entries.end()) {
    AddHostedProblem(response_, domain_,
                     format("the alias `{}` of {} is given twice with different targets",
                            twice->first, domain_));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const admin::RecipientListChange change, Compare(list));
  const bool changed = change.added() + change.removed() > 0 || change.first_list() != list.deleted;
  CountListChange(change, changed, response_);
  absl::Status warning = CheckShrinking(domain_, change.entries_before(), entries.size());
  const bool is_large = lists::IsLargeLoss(change.removed(), change.entries_before());
  if (aliases_ && list.deleted && !is_large) warning = absl::OkStatus();
  // The targets of all aliases may change for good reasons.
  if (warning.ok() && !aliases_ && is_large && change.removed() == change.entries_before()) {
    warning = NeedsForce(format("every address in the list of {} would be replaced", domain_));
  }
  if (changed && change.first_list() && entries.empty() && !aliases_) {
    warning = NeedsForce(format("an empty list refuses all mail for {}", domain_));
  }
  if (!warning.ok() && !force_) AddHostedProblem(response_, domain_, warning);
  if (changed && list.deleted) {
    deleted_.push_back(domain_);
  } else if (changed && !dry_run_ && response_->problem_count() == 0) {
    HOLDFAST_RETURN_IF_ERROR(load_->AddList(table_, domain_));
    for (const auto& [key, value] : entries) {
      HOLDFAST_RETURN_IF_ERROR(load_->Put(table_, domain_, key, value));
    }
  }
  if (!aliases_) {
    lists_.clear();
    bytes_ = 0;
  }
  return absl::OkStatus();
}

absl::Status ListLoad::CheckExpansions() {
  const ListLookup stored = StoredLists(tables_.reader());
  const ListLookup after_load = [&](std::string_view table, std::string_view domain,
                                    std::string_view key) -> absl::StatusOr<ListEntry> {
    const auto list = table == kAliasesTable ? lists_.find(domain) : lists_.end();
    if (list == lists_.end()) return stored(table, domain, key);
    const std::vector<Entry>& entries = list->second.entries;
    const auto found = std::lower_bound(entries.begin(), entries.end(), Entry(key, ""));
    if (found == entries.end() || found->first != key) return ListEntry{true, std::nullopt};
    return ListEntry{true, found->second};
  };
  for (const auto& [domain, list] : lists_) {
    for (const auto& [key, value] : list.entries) {
      const bool is_catch_all = key == kCatchAllKey;
      const smtp::Path address{LocalPartOfKey(is_catch_all ? kAnyLocalPart : key), domain, domain,
                               smtp::DomainKind::kName};
      const std::string alias = format("{}@{}", is_catch_all ? "" : address.local_part, domain);
      const absl::StatusOr<Resolution> found = ResolveRecipient(address, *policy_, after_load);
      if (!found.ok()) {
        if (!absl::IsFailedPrecondition(found.status())) return found.status();
        std::string text = format("{}: {}", alias, Message(found.status()));
        if (is_copy()) {
          broken_aliases_.push_back(std::move(text));
        } else {
          AddHostedProblem(response_, domain, text);
        }
        continue;
      }
      if (force_ || is_copy()) continue;
      HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> unlisted,
                                FindUnlistedTarget(*found, *policy_, tables_.reader()));
      if (!unlisted) continue;
      AddHostedProblem(
          response_, domain,
          NeedsForceOr(format("{}: the target {} is not in the recipient list of its domain; add "
                              "it there first",
                              alias, *unlisted)));
    }
  }
  return absl::OkStatus();
}

absl::Status ListLoad::Check() {
  HOLDFAST_RETURN_IF_ERROR(EndDomain());
  return aliases_ ? CheckExpansions() : absl::OkStatus();
}

absl::Status ListLoad::Finish(absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(Check());
  if (dry_run_ || response_->problem_count() > 0) return absl::OkStatus();
  if (!has_staged_lists()) return DropDeleted(Audit(), deadline);
  HOLDFAST_RETURN_IF_ERROR(load_->Commit(Audit()));
  return DropDeleted(std::nullopt, deadline);
}

TableAudit ListLoad::Audit() const {
  return {call_.actor, "recipients load", call_.reason,
          format("{}{}{} domain{}, +{} -{}{}{}", source_, source_.empty() ? "" : ": ",
                 response_->domains(), response_->domains() == 1 ? "" : "s", response_->added(),
                 response_->removed(), aliases_ ? " aliases" : "", force_ ? ", forced" : ""),
          ChangedLists(*response_, aliases_ ? "aliases" : "recipients")};
}

absl::Status ListLoad::DropDeleted(std::optional<TableAudit> audit, absl::Time deadline) {
  TableBatch batch;
  if (audit) batch.SetAudit(*std::move(audit));
  for (const std::string& domain : deleted_) {
    batch.Drop(table_, domain);
    if (batch.full() || &domain == &deleted_.back()) {
      HOLDFAST_RETURN_IF_ERROR(tables_.WriteAndWait(std::exchange(batch, TableBatch()), deadline));
    }
  }
  return absl::OkStatus();
}

absl::Status EditRecipients(TableStore& tables, const PolicySnapshot& policy,
                            const HostedCall& call, const admin::RecipientsEditRequest& request,
                            bool add, admin::RecipientsChangeResponse* response,
                            RecipientVerifier* verifier) {
  if (request.addresses().empty() || request.addresses_size() > kEditedAddressesMax) {
    return WithCliHint(InvalidInput("addresses", "expected 1 to {} addresses", kEditedAddressesMax),
                       "; use `holdfast recipients import` for more");
  }
  TableBatch batch;
  const auto edited = ReadEditedAddresses(policy, request, response);
  for (const auto& [domain, keys] : edited) {
    HOLDFAST_ASSIGN_OR_RETURN(const admin::RecipientListChange change,
                              EditList(tables.reader(), domain, keys, add, &batch));
    CountListChange(change, change.added() + change.removed() > 0, response);
    const uint64_t before = change.entries_before();
    absl::Status warning = CheckShrinking(domain, before, before - change.removed());
    if (change.first_list() &&
        policy.Accepting(domain)->profile->verify != RecipientVerification::kAskPrimary) {
      warning = NeedsForceOr(
          format("{} has no recipient list yet, so all its other addresses would be refused; "
                 "load the whole list",
                 domain));
    }
    if (!warning.ok() && !request.force()) {
      AddHostedProblem(response, domain, warning);
    }
  }
  if (response->problem_count() > 0) return absl::OkStatus();
  for (const auto& [domain, keys] : edited) {
    for (const std::string& key : keys) {
      if (add || verifier == nullptr || !verifier->Forget(domain, key, &batch)) continue;
      response->set_confirmations_ended(response->confirmations_ended() + 1);
    }
  }
  if (batch.empty()) return absl::OkStatus();
  const int others = request.addresses_size() - 1;
  batch.SetAudit({call.actor, add ? "recipients add" : "recipients remove", call.reason,
                  format("{}{}", Trimmed(request.addresses(0)),
                         others > 0 ? format(" and {} more", others) : ""),
                  ChangedLists(*response, "recipients")});
  return tables.WriteAndWait(std::move(batch), call.deadline);
}

}  // namespace holdfast::node
