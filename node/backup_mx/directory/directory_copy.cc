#include "node/backup_mx/directory/directory_copy.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/backup_mx/directory/directory_content.h"
#include "node/backup_mx/directory/user_plan.h"
#include "node/backup_mx/hosted/directory_lists.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/backup_mx/hosted/list_editor.h"
#include "node/common/error_detail.h"
#include "node/replication/records/stored_secret.h"
#include "node/security/ldap/ldap_client.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDirectoryWriteTime = absl::Seconds(30);
constexpr int kDirectoryCopyTries = 3;
constexpr int kDirectoryLinesMax = 100;
constexpr int kDirectoryReasonsMax = 10;
// Of the records in one command. Their names and framing fit into the rest of kChangeBytesMax.
constexpr size_t kUserBatchBytes = 256 << 10;
constexpr size_t kUserBatchEdits = 1000;
constexpr const char* kDirectoryVerb = "directory sync";

std::vector<std::pair<DirectoryPart, const DirectorySearch*>> SearchesOf(
    const DirectorySettings& directory) {
  std::vector<std::pair<DirectoryPart, const DirectorySearch*>> all;
  if (directory.recipients) all.emplace_back(DirectoryPart::kRecipients, &*directory.recipients);
  if (directory.aliases) all.emplace_back(DirectoryPart::kAliases, &*directory.aliases);
  if (directory.users) all.emplace_back(DirectoryPart::kUsers, &*directory.users);
  return all;
}

// Every search at the root of Active Directory refers to these, and they have no mailboxes.
bool IsPartitionOfActiveDirectory(std::string_view url) {
  return std::ranges::any_of(
      std::initializer_list<const char*>{"/DC=DomainDnsZones,", "/DC=ForestDnsZones,",
                                         "/CN=Configuration,"},
      [url](const char* name) { return url.contains(name); });
}

// These are the standard ports of LDAP and of a global catalog over TLS.
bool LacksImplicitTls(std::string_view url) {
  if (url.ends_with('/')) url.remove_suffix(1);
  return url.starts_with("ldap://") && (url.ends_with(":636") || url.ends_with(":3269"));
}

absl::Status OpenDirectory(const DirectorySettings& directory, const DirectoryServer& server,
                           const RecordStore& records, LdapClient& client) {
  if (directory.bind_dn.empty()) return client.Open(server, directory.authority_file, "", "");
  const absl::StatusOr<LoginSecret> password = StoredSecret(records, directory.password_secret);
  if (!password.ok()) return absl::UnavailableError(password.status().message());
  return client.Open(server, directory.authority_file, directory.bind_dn, password->value);
}

// One try.
class DirectoryCopy {
 public:
  DirectoryCopy(const DirectoryCopyParts& parts, const admin::DirectorySyncRequest& request,
                const std::string& actor, const std::function<bool()>& is_stopping)
      : parts_(parts), request_(request), actor_(actor), is_stopping_(is_stopping) {}

  // An implausible read is OK, and has a failure. kAborted: try again.
  absl::Status Run() {
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    policy_ = parts_.policy.Current();
    HOLDFAST_ASSIGN_OR_RETURN(directory_, FindDirectory(*policy_, request_.name()));
    HOLDFAST_ASSIGN_OR_RETURN(last_, FindLastRead());
    read_.set_settings_checksum(CurrentChecksum());
    read_.set_node_id(parts_.self.value());
    HOLDFAST_RETURN_IF_ERROR(ReadAnyServer());
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    if (CurrentChecksum() != read_.settings_checksum())
      return absl::AbortedError("the policy or the hosted domains have changed during the read");
    HOLDFAST_RETURN_IF_ERROR(Compare());
    *response.mutable_read() = read_;
    return response.has_failure() || request_.dry_run() ? absl::OkStatus() : Store();
  }

  admin::DirectorySyncResponse response;

 private:
  absl::Time Deadline() const { return parts_.clock.Now() + kDirectoryWriteTime; }

  absl::StatusOr<TableRow> FindLastRead() const {
    HOLDFAST_ASSIGN_OR_RETURN(
        const TableLookup found,
        parts_.tables.reader().Find(kDirectoriesTable, kDirectoryReadsList, request_.name()));
    return found.row.value_or(TableRow());
  }

  uint32_t CurrentChecksum() const {
    const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
    const absl::StatusOr<const DirectorySettings*> found = FindDirectory(*policy, request_.name());
    return found.ok() ? DirectoryChecksum(**found, parts_) : 0;
  }

  // A wrong password is tried only once, because each try counts towards a lockout.
  absl::Status ReadAnyServer() {
    std::vector<std::string> errors;
    absl::StatusCode code = absl::StatusCode::kFailedPrecondition;
    for (const DirectoryServer& server : directory_->servers) {
      content_ = {};
      const absl::Status status = ReadServer(server);
      if (status.ok()) return status;
      errors.push_back(format("{}: {}{}", server.url, Message(status),
                              LacksImplicitTls(server.url) ? " (this port needs ldaps://)" : ""));
      if (absl::IsUnauthenticated(status))
        return absl::FailedPreconditionError(errors.back() + "; check bind_dn and its secret");
      if (absl::IsUnavailable(status)) code = status.code();
    }
    return MakeStatus(code, "{}", fmt::join(errors, "; "));
  }

  absl::Status ReadServer(const DirectoryServer& server) {
    read_.set_url(server.url);
    SetDirectoryTime(parts_.clock.Now(), read_.mutable_began());
    const absl::Duration until = parts_.clock.SinceBoot() + kDirectoryReadTime;
    LdapClient client(is_stopping_);
    HOLDFAST_RETURN_IF_ERROR(OpenDirectory(*directory_, server, parts_.record_store, client));
    for (const auto& one : SearchesOf(*directory_)) {
      const DirectorySearch& search = *one.second;
      HOLDFAST_RETURN_IF_ERROR(client.Search(
          {search.base, search.filter, DirectoryContent::AttributesOf(one.first, search),
           until - parts_.clock.SinceBoot()},
          [&](const LdapEntry& entry) { return content_.Add(one.first, search, entry); }));
    }
    for (const std::string& url : client.references()) {
      if (!IsPartitionOfActiveDirectory(url)) content_.notes.Add("referral not followed", url);
    }
    return absl::OkStatus();
  }

  void Refuse(std::string reason, bool needs_force) {
    admin::DirectoryFailure& failure = *response.mutable_failure();
    failure.set_needs_force(needs_force && (failure.needs_force() || failure.reasons().empty()));
    if (failure.reasons_size() < kDirectoryReasonsMax) failure.add_reasons(std::move(reason));
  }

  void Show(bool added, std::string line) {
    auto& lines = added ? *response.mutable_added() : *response.mutable_removed();
    if (lines.size() < kDirectoryLinesMax) lines.Add(std::move(line));
  }

  // The recipient lists or the alias lists, with their differences from the stored ones.
  struct Lists {
    admin::RecipientsChangeResponse change;
    std::optional<ListLoad> load;
  };

  absl::Status CompareLists(bool aliases, Lists* lists, admin::DirectoryCounts* counts) {
    admin::RecipientsLoadRequest options;
    options.set_aliases(aliases);
    options.set_dry_run(request_.dry_run());
    options.set_force(request_.force());
    options.set_source(request_.name());
    ListLoad& load = lists->load.emplace(
        parts_.tables, policy_, HostedCall{actor_, request_.reason(), {}}, options, &lists->change);
    load.CopyInto(staged_);
    load.OnDifference([this, aliases](bool added, const std::string& domain, std::string_view key,
                                      std::string_view value) {
      if ((added ? response.added_size() : response.removed_size()) >= kDirectoryLinesMax) return;
      Show(added, format("{} {}", aliases ? "alias" : "recipient",
                         CutUtf8(ListLine(domain, key, value), 500)));
    });
    for (const std::string& name :
         (aliases ? directory_->aliases : directory_->recipients)->domains) {
      const HostedDomain* const domain = policy_->hosted_domains()->Find(name);
      if (domain == nullptr || (!aliases && !domain->has_primary())) {
        content_.notes.Add(domain == nullptr ? "not a hosted domain, so nothing is copied for it"
                                             : "the domain has no primary, so it has no recipients",
                           name);
        continue;
      }
      if (!aliases) content_.NoteUnknownTargets(name, domain->profile->recipient_delimiter);
      HOLDFAST_RETURN_IF_ERROR(load.Add(content_.TakeList(aliases, name)));
    }
    HOLDFAST_RETURN_IF_ERROR(load.Check());
    for (const std::string& one : load.broken_aliases())
      content_.notes.Add("mail to this alias is deferred", one);
    for (const admin::HostedProblem& one : lists->change.problems())
      Refuse(one.has_detail() ? one.detail().text() : one.text(), one.needs_force());
    counts->set_entries(
        content_.entries[aliases ? DirectoryPart::kAliases : DirectoryPart::kRecipients]);
    counts->set_total(lists->change.entries());
    counts->set_added(lists->change.added());
    counts->set_removed(lists->change.removed());
    // ListLoad lets a few aliases be deleted, but here lost read access looks the same.
    if (aliases && !request_.force() && lists->change.problem_count() == 0 &&
        counts->total() == 0 && counts->removed() > (counts->entries() == 0 ? 1 : 0))
      Refuse(format("all {} aliases would be removed", counts->removed()), /*needs_force=*/true);
    return absl::OkStatus();
  }

  // A further server may have stopped replicating. If the copy is its own, it only moves forward.
  bool MayBeOlderThanCopy() const {
    admin::DirectoryRead last;
    return read_.url() != directory_->servers.front().url && last.ParseFromString(last_.value) &&
           !last.url().empty() && last.url() != read_.url();
  }

  void RefuseWhatItWouldUndo() {
    const uint64_t undone = read_.recipients().removed() + read_.aliases().removed() +
                            read_.users().removed() + read_.users().changed() + users_.resumed;
    if (undone == 0) return;
    Refuse(format("{} may be out of date: it would remove, change or resume {} of the copy's "
                  "entries, and the servers before it do not answer",
                  read_.url(), undone),
           /*needs_force=*/true);
  }

  absl::Status Compare() {
    if (directory_->users) {
      users_ = PlanDirectoryUsers(request_.name(), policy_->settings(), *parts_.records.Current(),
                                  parts_.clock.Now(), &content_);
      *read_.mutable_users() = users_.counts;
      for (const std::string& name : users_.added) Show(/*added=*/true, "user " + name);
      for (const std::string& name : users_.removed) Show(/*added=*/false, "user " + name);
      if (!users_.doubt.empty() && !request_.force()) Refuse(users_.doubt, /*needs_force=*/true);
    }
    if (directory_->recipients)
      HOLDFAST_RETURN_IF_ERROR(CompareLists(false, &recipients_, read_.mutable_recipients()));
    if (directory_->aliases)
      HOLDFAST_RETURN_IF_ERROR(CompareLists(true, &aliases_, read_.mutable_aliases()));
    if (!request_.force() && MayBeOlderThanCopy()) RefuseWhatItWouldUndo();
    for (std::string& note : content_.notes.Sentences()) read_.add_notes(std::move(note));
    return absl::OkStatus();
  }

  // Replaces the row of the last read, unless another node has done so since this read began.
  absl::Status ReplaceLastRead(const std::string& value, bool ends_failure) {
    TableBatch batch;
    batch.Expect(kDirectoriesTable, kDirectoryReadsList, request_.name(), last_.version);
    batch.Put(kDirectoriesTable, kDirectoryReadsList, request_.name(), value);
    if (ends_failure) batch.Delete(kDirectoriesTable, kDirectoryFailuresList, request_.name());
    HOLDFAST_RETURN_IF_ERROR(parts_.tables.WriteAndWait(std::move(batch), Deadline()));
    HOLDFAST_RETURN_IF_ERROR(WaitForCurrentTables(parts_.tables));
    HOLDFAST_ASSIGN_OR_RETURN(last_, FindLastRead());
    return absl::OkStatus();
  }

  absl::Status StoreLists() {
    std::optional<TableAudit> audit;
    bool has_staged = false;
    for (const Lists* one : {&recipients_, &aliases_}) {
      if (one->change.domains_changed() == 0) continue;
      has_staged = has_staged || one->load->has_staged_lists();
      const TableAudit own = one->load->Audit();
      if (!audit) audit = TableAudit{own.actor, kDirectoryVerb, own.reason, ""};
      audit->detail += (audit->detail.empty() ? "" : "; ") + own.detail;
      audit->objects.insert(audit->objects.end(), own.objects.begin(), own.objects.end());
    }
    if (has_staged) HOLDFAST_RETURN_IF_ERROR(staged_.Commit(std::exchange(audit, std::nullopt)));
    for (Lists* one : {&recipients_, &aliases_}) {
      if (one->change.domains_changed() == 0) continue;
      HOLDFAST_RETURN_IF_ERROR(one->load->DropDeleted(std::exchange(audit, {}), Deadline()));
    }
    return absl::OkStatus();
  }

  absl::Status StoreUsers() {
    const ChangeNote note{
        actor_, kDirectoryVerb, request_.reason(),
        format("{}: users +{} -{}, {} changed", request_.name(), users_.counts.added(),
               users_.counts.removed(), users_.counts.changed())};
    std::vector<RecordEdit> batch;
    size_t bytes = 0;
    for (RecordEdit& edit : users_.edits) {
      const bool is_last = &edit == &users_.edits.back();
      bytes += edit.open.size();
      batch.push_back(std::move(edit));
      if (bytes < kUserBatchBytes && batch.size() < kUserBatchEdits && !is_last) continue;
      HOLDFAST_RETURN_IF_ERROR(
          parts_.record_store.Change(std::exchange(batch, {}), note, Deadline()));
      bytes = 0;
    }
    return absl::OkStatus();
  }

  absl::Status Store() {
    if (recipients_.change.domains_changed() + aliases_.change.domains_changed() > 0 ||
        !users_.edits.empty()) {
      // The row keeps its value. Its new version makes concurrent reads start again.
      HOLDFAST_RETURN_IF_ERROR(ReplaceLastRead(last_.value, /*ends_failure=*/false));
      HOLDFAST_RETURN_IF_ERROR(StoreLists());
      HOLDFAST_RETURN_IF_ERROR(StoreUsers());
    }
    return ReplaceLastRead(read_.SerializeAsString(), /*ends_failure=*/true);
  }

  const DirectoryCopyParts& parts_;
  const admin::DirectorySyncRequest& request_;
  const std::string& actor_;
  const std::function<bool()>& is_stopping_;
  std::shared_ptr<const PolicySnapshot> policy_;
  const DirectorySettings* directory_ = nullptr;  // Of `policy_`.
  TableRow last_;
  admin::DirectoryRead read_;
  DirectoryContent content_;
  TableLoad staged_{parts_.tables};
  Lists recipients_;
  Lists aliases_;
  UserPlan users_;
};

}  // namespace

DirectoryCopyResult CopyDirectory(const DirectoryCopyParts& parts,
                                  const admin::DirectorySyncRequest& request,
                                  const std::string& actor,
                                  const std::function<bool()>& is_stopping) {
  DirectoryCopyResult result;
  absl::Status status = absl::AbortedError("");
  for (int tries = 0; tries < kDirectoryCopyTries && absl::IsAborted(status); ++tries) {
    DirectoryCopy copy(parts, request, actor, is_stopping);
    status = copy.Run();
    if (status.ok()) result.response = std::move(copy.response);
  }
  if (!status.ok()) result.response.mutable_failure()->add_reasons(std::string(Message(status)));
  result.try_elsewhere = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
                         absl::IsResourceExhausted(status);
  return result;
}

absl::StatusOr<const DirectorySettings*> FindDirectory(const PolicySnapshot& policy,
                                                       const std::string& name) {
  for (const DirectorySettings& one : policy.settings().directories) {
    if (one.name == name) return &one;
  }
  return WithRemedy(AtField("name", MakeStatus(absl::StatusCode::kNotFound,
                                               "the policy has no directory `{}`", name)),
                    {"directory list"});
}

uint32_t DirectoryChecksum(const DirectorySettings& directory, const DirectoryCopyParts& parts) {
  const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
  const RecordRow* const secret = records->Find(kSecretKind, directory.password_secret);
  std::string text = format("{}\n{}\n{}\n", directory.bind_dn, directory.authority_file,
                            secret == nullptr ? 0 : secret->version);
  for (const DirectoryServer& server : directory.servers) text += server.url;
  for (const auto& [part, search] : SearchesOf(directory)) {
    text += format("\n{} {}\n{}\n{}\n{}", static_cast<int>(part), search->base, search->filter,
                   fmt::join(search->attributes, " "), search->other_attribute);
    if (part == DirectoryPart::kUsers) continue;
    // A domain that is removed and added again has lost its lists.
    const auto hosted = parts.tables.reader().FindList(kHostedDomainsTable, "");
    text += format("\n{} {}", fmt::join(search->domains, " "),
                   hosted.value_or(std::nullopt).value_or(TableList()).version);
  }
  return Crc32c(text);
}

void SetDirectoryTime(absl::Time time, google::protobuf::Timestamp* out) {
  out->set_seconds(absl::ToUnixSeconds(time));
  out->set_nanos(static_cast<int32_t>(absl::ToUnixMillis(time) % 1000) * 1'000'000);
}

}  // namespace holdfast::node
