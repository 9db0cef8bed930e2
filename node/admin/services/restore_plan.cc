#include "node/admin/services/restore_plan.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "node/replication/control/pauses.h"
#include "node/replication/control/restored_policy.h"
#include "node/replication/records/record_kinds.h"
#include "node/replication/records/record_store.h"
#include "node/replication/records/secret_keys.h"
#include "node/security/acme/acme_records.h"
#include "node/security/auth/users.h"
#include "node/security/dkim/dkim_records.h"
#include "node/security/tls/certificate_store.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

// The actor that applies `policy_file` to a new cluster.
constexpr std::string_view kSeeder = "policy_file";

record::Value ValueOf(const std::string& bytes) {
  record::Value value;
  // An unparsable value counts as empty.
  (void)value.ParseFromString(bytes);
  return value;
}

void Count(std::string_view kind, admin::BackupRestoreResponse* summary) {
  if (kind == kSecretKind) summary->set_secrets(summary->secrets() + 1);
  if (kind == kUserKind) summary->set_users(summary->users() + 1);
  if (kind == kAccountKind) summary->set_accounts(summary->accounts() + 1);
  if (kind == kDkimKind) summary->set_dkim_keys(summary->dkim_keys() + 1);
  if (kind == kCertificateKind) summary->set_certificates(summary->certificates() + 1);
  if (kind == kPauseKind) summary->set_pauses(summary->pauses() + 1);
}

bool IsSeeded(const PolicyVersionRow& row) { return row.version == 1 && row.actor == kSeeder; }

bool KeepsCertificate(const RecordRow& there, const RecordRow& restored, bool force,
                      absl::Time now) {
  if (there.kind != kCertificateKind) return false;
  return StoredCertificateOf(there).facts.ValidAt(now) &&
         !(force && StoredCertificateOf(restored).facts.ValidAt(now));
}

void PlanRecords(const admin::Backup& backup, const RecordSnapshot& records, bool force,
                 absl::Time now, RestorePlan* plan) {
  std::set<std::string> known;  // "secret/ses-eu": the backup has it, and so has the cluster.
  for (const admin::BackupRecord& record : backup.records()) {
    RecordRow restored{record.kind(),       record.name(),  0,
                       record.changed_us(), record.actor(), record.value()};
    if (!IsForBackup(restored, now)) continue;  // It has expired since the backup.
    record::Value value = ValueOf(record.value());
    const RecordRow* const there = records.Find(record.kind(), record.name());
    if (there != nullptr) {
      if (KeepsCertificate(*there, restored, force, now)) {
        if (ValueOf(there->value).open() == value.open()) continue;
        plan->summary.add_left_to_do(
            format("this cluster keeps its own certificate {}; update TLSA records that pin the "
                   "backup's key",
                   record.name()));
        continue;
      }
      const record::Value has = ValueOf(there->value);
      const bool is_same = has.sealed() == value.sealed();
      if (is_same) known.insert(format("{}/{}", record.kind(), record.name()));
      if (is_same && (!force || has.open() == value.open())) continue;
      const std::string_view noun = RecordKindOf(record.kind(), record.name()).noun;
      if (!noun.empty()) plan->summary.add_replaced(format("{} {}", noun, record.name()));
    }
    // Keep the original author and time.
    value.set_actor(record.actor());
    value.set_changed_us(record.changed_us());
    command::RecordChange& change = plan->changes.emplace_back();
    change.set_kind(record.kind());
    change.set_name(record.name());
    change.set_expected_version(there == nullptr ? 0 : there->version);
    change.set_value(value.SerializeAsString());
    Count(record.kind(), &plan->summary);
  }
  for (const RecordRow& row : records.All()) {
    if (row.kind == kCertificateKind || row.kind == kAcmeKind) continue;
    // A directory's users are copies, which come and go without an operator.
    if (row.kind == kUserKind && !RecordStore::HasSecret(row)) continue;
    const std::string_view noun = RecordKindOf(row.kind, row.name).noun;
    if (noun.empty() || known.contains(format("{}/{}", row.kind, row.name))) continue;
    plan->conflicts.push_back(format("{} {}", noun, row.name));
  }
}

command::RecordChange PolicyChange(const admin::BackupPolicy& policy, uint64_t version) {
  command::SetPolicy set;
  set.set_policy_text(policy.text());
  set.set_actor(policy.actor());
  set.set_comment(policy.comment());
  if (version != policy.version()) {
    set.set_comment(format("{}{}version {} of the backup", policy.comment(),
                           policy.comment().empty() ? "" : "; ", policy.version()));
  }
  set.set_stamped_us(policy.applied_us());
  command::RecordChange change;
  change.set_kind(std::string(kRestoredPolicyKind));
  change.set_name(format("{}", version));
  change.set_value(set.SerializeAsString());
  return change;
}

void PlanPolicies(const admin::Backup& backup, const ClusterContent& cluster, RestorePlan* plan) {
  if (backup.policies().empty()) return;
  const admin::BackupPolicy& newest = backup.policies(0);
  const uint64_t current = cluster.policy_version;
  const std::optional<PolicyVersionRow> own = cluster.find_policy(current);
  const bool is_new = !own || IsSeeded(*own);
  uint64_t in_force = current;
  const auto add = [&](const admin::BackupPolicy& policy, uint64_t version) {
    plan->changes.push_back(PolicyChange(policy, version));
    plan->changes.back().set_expected_version(current);
    plan->summary.set_policies(plan->summary.policies() + 1);
  };
  if (is_new || own->text != newest.text()) {
    if (!is_new) plan->conflicts.push_back(format("policy version {}", current));
    in_force = std::max(newest.version(), current + 1);
    add(newest, in_force);
    plan->summary.set_policy_version(in_force);
  }
  for (int i = 1; i < backup.policies_size(); ++i) {
    const admin::BackupPolicy& former = backup.policies(i);
    if (former.version() >= in_force) continue;
    const std::optional<PolicyVersionRow> there = cluster.find_policy(former.version());
    if (!there || (IsSeeded(*there) && there->text != former.text())) {
      add(former, former.version());
    }
  }
}

}  // namespace

bool IsForBackup(const RecordRow& row, absl::Time now) {
  if (row.kind == kPauseKind) {
    record::Pause pause;
    (void)pause.ParseFromString(ValueOf(row.value).open());
    return row.actor != kPausedByNode && now < absl::FromUnixMicros(pause.until_us());
  }
  return RecordKindOf(row.kind, row.name).backup == RecordKind::kInBackup;
}

admin::BackupRecord BackupOf(const RecordRow& row) {
  const RecordAuthor author = RecordStore::AuthorOf(row);
  admin::BackupRecord record;
  record.set_kind(row.kind);
  record.set_name(row.name);
  record.set_actor(author.actor);
  record.set_changed_us(absl::ToUnixMicros(author.changed));
  record.set_value(row.value);
  return record;
}

std::string SecretsKeyOf(const std::string& record_value) {
  return SecretKeys::NameOf(SecretKeys::KeyOf(ValueOf(record_value).sealed()));
}

RestorePlan PlanRestore(const admin::Backup& backup, const ClusterContent& cluster, bool force,
                        absl::Time now) {
  RestorePlan plan;
  plan.summary.set_cluster_id(backup.cluster_id());
  *plan.summary.mutable_made() = backup.made();
  PlanRecords(backup, cluster.records, force, now, &plan);
  PlanPolicies(backup, cluster, &plan);
  return plan;
}

std::vector<std::string> LeftToDo(const admin::Backup& backup, const PolicySettings& policy,
                                  const std::vector<std::string>& hosts) {
  std::vector<std::string> lines;
  std::vector<std::string> gone;
  for (const admin::BackupMember& member : backup.members()) {
    if (std::find(hosts.begin(), hosts.end(), member.hostname()) == hosts.end()) {
      gone.push_back(member.hostname());
    }
  }
  lines.push_back(
      "update DNS (A, MX, PTR, SPF), firewalls, load balancers and providers' IP allowlists with "
      "the addresses of these machines");
  if (!gone.empty()) {
    lines.push_back(
        format("these hosts are not nodes of this cluster: {}; check DNS and client settings for "
               "their names",
               fmt::join(gone, ", ")));
  }
  std::set<std::string> addresses = policy.own_addresses;
  addresses.insert(policy.public_addresses.begin(), policy.public_addresses.end());
  if (!addresses.empty()) {
    lines.push_back(
        format("the policy lists {} as the cluster's addresses; update it if they changed",
               fmt::join(addresses, ", ")));
  }
  const auto& records = backup.records();
  if (std::any_of(records.begin(), records.end(),
                  [](const admin::BackupRecord& record) { return record.kind() == kDkimKind; })) {
    lines.push_back(
        "DKIM keys sign only if their DNS records exist; `holdfast dkim list` shows missing "
        "records");
  }
  if (std::ranges::contains(records, "members", &admin::BackupRecord::kind)) {
    lines.push_back(
        "the nodes keep their own ports and addresses; `holdfast backup show FILE --members` "
        "prints the old ones for `holdfast apply`");
  }
  if (!backup.secrets_keys().empty()) {
    lines.push_back(
        "every node needs the same secrets.key; `holdfast cluster status` shows the nodes that "
        "refuse mail without it");
  }
  lines.push_back(
      "a backup does not include node files, certificate files, monitoring or queued mail");
  return lines;
}

std::vector<command::SetRecords> RestoreCommands(const std::vector<command::RecordChange>& changes,
                                                 const command::SetRecords& head,
                                                 size_t bytes_max) {
  constexpr size_t kFrameBytes = 8;  // Encoding overhead of one change.
  std::vector<command::SetRecords> commands;
  size_t bytes = 0;
  uint64_t policy = 0;  // The newest version that is restored.
  // The version in effect before the last command; 0: the one originally expected.
  uint64_t policy_before = 0;
  for (const command::RecordChange& change : changes) {
    const size_t more = change.ByteSizeLong() + kFrameBytes;
    if (commands.empty() || (bytes + more > bytes_max && commands.back().changes_size() > 0)) {
      commands.push_back(head);
      bytes = head.ByteSizeLong();
      policy_before = policy;
    }
    bytes += more;
    command::RecordChange& added = *commands.back().add_changes();
    added = change;
    if (change.kind() != kRestoredPolicyKind) continue;
    if (policy_before != 0) added.set_expected_version(policy_before);
    uint64_t version = 0;
    (void)std::from_chars(change.name().data(), change.name().data() + change.name().size(),
                          version);
    if (version > change.expected_version()) policy = std::max(policy, version);
  }
  return commands;
}

}  // namespace holdfast::node
