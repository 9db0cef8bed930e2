#include "node/backup_mx/hosted/domain_editor.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/config/network_address.h"
#include "node/config/primary.h"
#include "node/config/written_names.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr size_t kProfilesNamedMax = 20;
constexpr int kHostedNotesMax = 10;

absl::StatusOr<std::string> ReadContact(std::string_view written, const std::string& domain) {
  if (written.empty()) return std::string();
  const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(written);
  const std::optional<std::string> contact =
      read.ok() ? smtp::AsciiMailbox(read->path) : std::nullopt;
  if (!contact) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "invalid contact `{}`: expected an email address with an ASCII local part",
                      written.substr(0, 255));
  }
  if (read->path.domain_key == domain) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the contact {} is in the hosted domain itself, so an outage warning could "
                      "not be delivered; use an address in another domain",
                      *contact);
  }
  return *contact;
}

absl::StatusOr<HostedDomains::Change> ReadHostedDomain(const admin::HostedDomain& given,
                                                       const PolicySnapshot& policy,
                                                       bool converting = false) {
  HOLDFAST_ASSIGN_OR_RETURN(std::string name, AtField("domain", HostedDomainName(given.domain())));
  HOLDFAST_ASSIGN_OR_RETURN(
      const PrimaryAddress primary,
      AtField("primary", PrimaryAddress::Parse(smtp::EqualsIgnoreCase(given.primary(), "mx")
                                                   ? name
                                                   : given.primary())));
  if (primary.second == kNoPrimary || primary.ToString().starts_with(format("{},", kNoPrimary)))
    return InvalidInput("primary", "`none` cannot be combined with a host");
  HostedSettings settings;
  settings.primary = primary.ToString();
  settings.profile_name = given.profile().empty() ? std::string(kDefaultProfile) : given.profile();
  HOLDFAST_ASSIGN_OR_RETURN(settings.contact,
                            AtField("contact", ReadContact(Trimmed(given.contact()), name)));
  if (const auto& profiles = policy.settings().domain_profiles->by_name;
      !profiles.contains(settings.profile_name)) {
    std::vector<std::string_view> names;
    for (const auto& [known, profile] : profiles) {
      if (names.size() < kProfilesNamedMax) names.push_back(known);
    }
    return InvalidInput(
        "profile",
        "{} cannot be hosted: the policy has no profile `{}` in domain_profiles; add "
        "it, or use one of: {}{}",
        name, settings.profile_name.substr(0, 64), format("{}", fmt::join(names, ", ")),
        names.size() < profiles.size() ? ", ..." : "");
  }
  const bool is_relayed = policy.settings().relay_domains.contains(name);
  if (const auto why = PolicyConflict(policy.settings(), name, settings.profile_name);
      why && !(converting && is_relayed)) {
    const absl::Status conflict = InvalidInput("domain", "{} cannot be hosted: {}", name, *why);
    return is_relayed ? WithRemedy(conflict, {"hosted convert"}, "; use {}")
                      : WithCliHint(conflict, "; change the policy first");
  }
  return HostedDomains::Change(std::move(name), std::move(settings));
}

absl::Status CheckDomainCount(const PolicySnapshot& policy, size_t added) {
  if (policy.hosted_domains()->size() + added <= kHostedDomainsMax) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kResourceExhausted, "a cluster hosts at most {} domains",
                    kHostedDomainsMax);
}

// Notes the contacts that `changes` put behind the primary that they are to be warned of.
void NoteDependentContacts(const PolicySnapshot& policy,
                           const std::vector<HostedDomains::Change>& changes,
                           admin::HostedChangeResponse* response) {
  std::map<std::string_view, const HostedSettings*> changed;
  for (const auto& [name, settings] : changes) changed[name] = &*settings;
  for (const auto& [name, settings] : changed) {
    const std::string& contact = settings->contact;
    const std::string domain = smtp::ToLowerAscii(contact.substr(contact.rfind('@') + 1));
    const HostedSettings* const home =
        changed.contains(domain) ? changed.at(domain) : policy.Hosted(domain);
    if (home == nullptr || home->primary != settings->primary) continue;
    if (response->notes_size() == kHostedNotesMax) return;
    response->add_notes(
        format("the contact {} of {} is on the same primary, so an outage warning will not reach "
               "it; use an address elsewhere",
               contact, name));
  }
}

}  // namespace

absl::StatusOr<std::string> HostedDomainName(std::string_view written) {
  std::optional<std::string> name = WrittenDomain(written);
  if (name && !name->starts_with('[') && !ParseIpAddress(*name)) return *std::move(name);
  const bool is_wildcard = written.starts_with('.') || written.starts_with("*.");
  return MakeStatus(
      absl::StatusCode::kInvalidArgument,
      "invalid domain `{}`: expected a name such as customer.example{}", written.substr(0, 255),
      is_wildcard ? "; for its subdomains, give it a profile with include_subdomains: true" : "");
}

absl::StatusOr<const HostedDomain*> FindHostedDomain(const PolicySnapshot& policy,
                                                     std::string_view written) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string name, HostedDomainName(written));
  if (const HostedDomain* const domain = policy.hosted_domains()->Find(name)) return domain;
  if (const HostedDomain* const parent = policy.Accepting(name)) {
    return WithRemedy(absl::NotFoundError(format("{} is not a hosted domain, but is included in {}",
                                                 name, parent->name)),
                      {"hosted show", {parent->name}}, "; see {}, or give it its own `hosted add`");
  }
  return WithRemedy(absl::NotFoundError(format("{} is not a hosted domain", name)), {"hosted list"},
                    "; see {} and `hosted add`");
}

absl::Status DomainEditor::Add(const HostedCall& call, const admin::HostedAddRequest& request,
                               admin::HostedChangeResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  HOLDFAST_ASSIGN_OR_RETURN(const HostedDomains::Change change,
                            ReadHostedDomain(request.domain(), *policy));
  const HostedSettings& settings = *change.second;
  NoteDependentContacts(*policy, {change}, response);
  const HostedDomain* const before = policy->hosted_domains()->Find(change.first);
  if (before == nullptr) {
    HOLDFAST_RETURN_IF_ERROR(CheckDomainCount(*policy, 1));
    response->set_added(1);
  } else if (settings == static_cast<const HostedSettings&>(*before)) {
    response->set_unchanged(1);
    return absl::OkStatus();
  } else if (request.replace()) {
    response->set_changed(1);
    const auto note = [response](const char* name, const std::string& from, const std::string& to) {
      if (from == to) return;
      response->add_notes(format("the {} was changed from {} to {}", name,
                                 from.empty() ? "none" : from, to.empty() ? "none" : to));
    };
    // The caller may not expect that an omitted setting is reset.
    if (request.domain().profile().empty())
      note("profile", before->profile_name, settings.profile_name);
    if (request.domain().contact().empty()) note("contact", before->contact, settings.contact);
    HostedDomain after = *before;
    after.profile = std::make_shared<const DomainProfile>(
        policy->settings().domain_profiles->by_name.at(settings.profile_name));
    if (settings.has_primary() && IsVerified(tables_.reader(), *before, change.first) &&
        !IsVerified(tables_.reader(), after, change.first)) {
      response->add_notes(
          format("recipients are no longer verified at the primary, because the profile {} lacks "
                 "verify: ASK_PRIMARY",
                 settings.profile_name));
    }
  } else {
    const absl::Status exists =
        absl::AlreadyExistsError(format("{} is already hosted with other settings", change.first));
    return WithOverride(AtField("domain", exists), "replace", "; use --force to change them");
  }
  return Write(call, *policy, {change},
               {call.actor, "hosted add", call.reason,
                format("{}: primary {}, profile {}, contact {}", change.first, settings.primary,
                       settings.profile_name, settings.contact.empty() ? "-" : settings.contact)});
}

absl::Status DomainEditor::Load(const HostedCall& call, const admin::HostedLoadRequest& request,
                                admin::HostedChangeResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = policy_.Current();
  std::vector<HostedDomains::Change> changes;
  std::set<std::string> names;
  uint32_t added = 0;
  for (int i = 0; i < request.domains_size(); ++i) {
    absl::StatusOr<HostedDomains::Change> change =
        ReadHostedDomain(request.domains(i), *policy, request.converting());
    if (change.ok() && !names.insert(change->first).second) {
      change = absl::InvalidArgumentError(format("{} is given twice; keep one", change->first));
    }
    if (!change.ok()) {
      AddHostedProblem(response, request.domains(i).domain(), Message(change.status()),
                       static_cast<uint32_t>(i));
      continue;
    }
    const HostedSettings* const before = policy->hosted_domains()->Find(change->first);
    if (before == nullptr) ++added;
    if (before == nullptr || *before != *change->second) changes.push_back(*std::move(change));
  }
  if (response->problem_count() > 0) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(CheckDomainCount(*policy, added));
  response->set_added(added);
  response->set_changed(static_cast<uint32_t>(changes.size()) - added);
  response->set_unchanged(static_cast<uint32_t>(names.size() - changes.size()));
  NoteDependentContacts(*policy, changes, response);
  if (request.dry_run()) return absl::OkStatus();
  return Write(
      call, *policy, changes,
      {call.actor, "hosted load", call.reason,
       format("{} domains: {} added, {} changed", names.size(), added, response->changed())});
}

absl::Status DomainEditor::Remove(const HostedCall& call, const std::vector<std::string>& names) {
  constexpr size_t kNamesAuditedMax = 5;
  std::vector<HostedDomains::Change> changes;
  for (const std::string& name : names) changes.emplace_back(name, std::nullopt);
  const size_t shown = std::min(names.size(), kNamesAuditedMax);
  std::string detail = format("{}", fmt::join(names.data(), names.data() + shown, ", "));
  if (shown < names.size()) detail += format(" and {} more", names.size() - shown);
  return Write(call, *policy_.Current(), changes,
               {call.actor, "hosted remove", call.reason, std::move(detail)});
}

absl::Status DomainEditor::Write(const HostedCall& call, const PolicySnapshot& policy,
                                 const std::vector<HostedDomains::Change>& changes,
                                 TableAudit audit) {
  for (const auto& [name, settings] : changes) {
    const HostedSettings* const known = policy.hosted_domains()->Find(name);
    const HostedSettings before = known == nullptr ? HostedSettings() : *known;
    const HostedSettings after = settings.value_or(HostedSettings());
    AuditObject& object = audit.objects.emplace_back(AuditObject{"hosted", name, !settings});
    object.Compare("primary", before.primary, after.primary);
    object.Compare("profile", before.profile_name, after.profile_name);
    object.Compare("contact", before.contact, after.contact);
  }
  TableBatch batch;
  batch.SetAudit(std::move(audit));
  for (const HostedDomains::Change& change : changes) {
    const auto& [name, settings] = change;
    const bool is_new = policy.hosted_domains()->Find(name) == nullptr;
    if (settings) {
      if (is_new) batch.Expect(kHostedDomainsTable, "", name, 0);
      batch.Put(kHostedDomainsTable, "", name, EncodeHostedSettings(*settings));
    } else {
      batch.Delete(kHostedDomainsTable, "", name);
    }
    // A load that ran during an earlier removal of the domain may have left a list.
    if (!settings || is_new) {
      batch.Drop(kRecipientsTable, name);
      batch.Drop(kAliasesTable, name);
    }
    if (batch.full() || &change == &changes.back()) {
      HOLDFAST_RETURN_IF_ERROR(
          tables_.WriteAndWait(std::exchange(batch, TableBatch()), call.deadline));
    }
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
