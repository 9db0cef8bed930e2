#include "node/replication/records/record_store.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/ranges.h>

#include "base/text.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/records/peer_keys.h"
#include "node/replication/records/record_changes.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"

namespace holdfast::node {
namespace {

std::string SealName(std::string_view kind, std::string_view name) {
  return format("{}/{}", kind, name);
}

record::Value ValueOf(const RecordRow& row) {
  record::Value value;
  // An unparsable value is empty, and Secret() reports it as damaged.
  (void)value.ParseFromString(row.value);
  return value;
}

// The sealed value of the most recently changed record that has one.
std::string NewestSealed(const RecordSnapshot& records) {
  std::string sealed;
  uint64_t version = 0;
  for (const RecordRow& row : records.All()) {
    if (row.version < version) continue;
    std::string found = ValueOf(row).sealed();
    if (found.empty()) continue;
    version = row.version;
    sealed = std::move(found);
  }
  return sealed;
}

// `row` is null for a new record.
AuditObject ObjectOfEdit(const RecordEdit& edit, const RecordRow* row, SecretKeys& keys) {
  AuditObject object{edit.kind, edit.name, edit.remove};
  CompareRecords(row == nullptr ? "" : RecordStore::OpenPart(*row), edit.remove ? "" : edit.open,
                 &object);
  const bool had_secret = row != nullptr && RecordStore::HasSecret(*row);
  // If the old secret cannot be read, its encrypted form stands for it.
  CompareSecrets(had_secret ? RecordStore::Secret(*row, keys).value_or(ValueOf(*row).sealed()) : "",
                 edit.remove ? "" : edit.secret, &object);
  return object;
}

}  // namespace

RecordEdit RecordStore::EditOf(std::string_view kind, std::string_view name) const {
  RecordEdit edit;
  edit.kind = kind;
  edit.name = name;
  if (const RecordRow* const row = Current()->Find(kind, name))
    edit.expected_version = row->version;
  return edit;
}

absl::Status RecordStore::CheckNewKey(const RecordEdit& edit, std::string_view sealed) const {
  if (parts_.peers == nullptr || edit.peers_checked) return absl::OkStatus();
  const std::string key_id = SecretKeys::KeyOf(sealed);
  const std::shared_ptr<const RecordSnapshot> records = Current();
  for (const RecordRow& row : records->All()) {
    if (SecretKeys::KeyOf(ValueOf(row).sealed()) == key_id) return absl::OkStatus();
  }
  // Re-encryption can wait for a node that is down. A new cluster's first secret need not.
  return AwaitPeersHaveKey(*parts_.peers, key_id,
                           edit.with_newest_key ? SilentPeers::kRefuse : SilentPeers::kIgnore,
                           parts_.clock);
}

absl::Status RecordStore::Change(const std::vector<RecordEdit>& edits, const ChangeNote& note,
                                 absl::Time deadline) {
  HOLDFAST_RETURN_IF_ERROR(parts_.may_stamp());
  const std::shared_ptr<const RecordSnapshot> before = Current();
  const size_t records = before->All().size();
  const std::string like = NewestSealed(*before);
  command::Command command;
  command::SetRecords& set = *command.mutable_set_records();
  size_t added = 0;
  std::vector<AuditObject> objects;
  bool is_key_checked = false;
  for (const RecordEdit& edit : edits) {
    // The salts of SMTP AUTH come with the first user, and are no object of an operator.
    if (note.verb != kUpkeepVerb && edit.kind != "login")
      objects.push_back(ObjectOfEdit(edit, before->Find(edit.kind, edit.name), parts_.keys));
    command::RecordChange& change = *set.add_changes();
    change.set_kind(edit.kind);
    change.set_name(edit.name);
    change.set_expected_version(edit.expected_version);
    if (edit.remove) continue;
    if (edit.expected_version == 0) ++added;
    if (edit.secret.size() > kSecretBytesMax) {
      return MakeStatus(absl::StatusCode::kInvalidArgument, "{} has {} bytes; the limit is {}",
                        edit.name, edit.secret.size(), kSecretBytesMax);
    }
    record::Value value;
    value.set_open(edit.open);
    if (edit.author) {
      value.set_actor(edit.author->actor);
      value.set_changed_us(absl::ToUnixMicros(edit.author->changed));
    }
    if (!edit.secret.empty()) {
      HOLDFAST_ASSIGN_OR_RETURN(*value.mutable_sealed(),
                                parts_.keys.Seal(edit.secret, SealName(edit.kind, edit.name),
                                                 edit.with_newest_key ? std::string() : like));
      const bool may_be_new = edit.with_newest_key || like.empty();
      if (may_be_new && !std::exchange(is_key_checked, true)) {
        HOLDFAST_RETURN_IF_ERROR(CheckNewKey(edit, value.sealed()));
      }
    }
    change.set_value(value.SerializeAsString());
  }
  if (added > 0 && records + added > kRecordsMax) {
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "the cluster keeps at most {} secrets, users and keys", kRecordsMax);
  }
  set.set_actor(note.actor);
  set.set_verb(note.verb);
  set.set_reason(note.reason);
  set.set_detail(note.detail);
  set.set_objects(EncodeAuditObjects(objects));
  set.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  if (set.ByteSizeLong() > kChangeBytesMax) {
    return absl::InvalidArgumentError("the change is too large: split it into several");
  }
  return ProposeAndWait(parts_.groups, parts_.clock, kControlGroup, std::move(command), {},
                        deadline)
      .status;
}

std::string RecordStore::OpenPart(const RecordRow& row) { return ValueOf(row).open(); }

bool RecordStore::HasSecret(const RecordRow& row) { return !ValueOf(row).sealed().empty(); }

RecordAuthor RecordStore::AuthorOf(const RecordRow& row) {
  const record::Value value = ValueOf(row);
  if (value.changed_us() != 0) return {value.actor(), absl::FromUnixMicros(value.changed_us())};
  return {row.actor, absl::FromUnixMicros(row.stamped_us)};
}

absl::StatusOr<std::string> RecordStore::Secret(const RecordRow& row, SecretKeys& keys) {
  return keys.Open(ValueOf(row).sealed(), SealName(row.kind, row.name));
}

absl::StatusOr<std::string> RecordStore::SealingKeyId() const {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string sealed,
                            parts_.keys.Seal("probe", "probe", NewestSealed(*Current())));
  return SecretKeys::KeyOf(sealed);
}

std::vector<UnreadableRecord> RecordStore::Unreadable() {
  std::vector<UnreadableRecord> unreadable;
  if (CheckKeys().ok()) return unreadable;
  std::map<std::string, std::optional<bool>> is_lost;  // By key; nullopt: this node has it.
  const std::shared_ptr<const RecordSnapshot> records = Current();
  for (const RecordRow& row : records->All()) {
    const std::string sealed = ValueOf(row).sealed();
    if (sealed.empty()) continue;
    const auto [key, is_new] = is_lost.try_emplace(SecretKeys::KeyOf(sealed));
    if (is_new && !parts_.keys.MayOpen(sealed).ok()) {
      key->second =
          parts_.peers == nullptr || NoPeerHasKey(*parts_.peers, key->first, parts_.clock);
    }
    if (!key->second) continue;
    unreadable.push_back({format("{}/{}", row.kind, row.name), key->first, *key->second});
  }
  return unreadable;
}

Problem RecordStore::UnreadableProblem() {
  constexpr size_t kNamedMax = 3;
  const absl::Status keys = CheckKeys();
  Problem problem{Problem::kNoSecretsKey, "", std::string(Message(keys)), {}, ""};
  if (keys.ok()) return problem;
  const std::vector<UnreadableRecord> unreadable = Unreadable();
  std::vector<std::string> lost;
  for (const UnreadableRecord& one : unreadable) {
    if (one.is_lost) lost.push_back(one.item);
  }
  if (lost.empty()) return problem;
  const size_t count = lost.size();
  lost.resize(std::min(count, kNamedMax));
  // Discarding many is too drastic to be offered for copying.
  const Remedy last_resort =
      count > kNamedMax ? Remedy{"secret list"} : Remedy{"secret discard", lost};
  problem.remedy = {"secret list"};
  problem.text = format(
      "no node has the secrets key {} for {}{}: put that key into {}, or if it is lost, {} `{}`",
      SecretKeys::NameOf(std::ranges::find_if(unreadable, &UnreadableRecord::is_lost)->key_id),
      fmt::join(lost, ", "), count > kNamedMax ? format(" and {} more", count - kNamedMax) : "",
      parts_.keys.path(), count > kNamedMax ? "see" : "run", last_resort.Command());
  return problem;
}

absl::Status RecordStore::CheckKeys() {
  const std::shared_ptr<const RecordSnapshot> records = Current();
  MutexLock lock(mutex_);
  if (records != checked_) {
    std::map<std::string, std::string> samples;
    for (const RecordRow& row : records->All()) {
      const std::string sealed = ValueOf(row).sealed();
      if (!sealed.empty()) samples.emplace(SecretKeys::KeyOf(sealed), sealed);
    }
    samples_.clear();
    for (auto& [key, sealed] : samples) samples_.push_back(std::move(sealed));
    checked_ = records;
  }
  for (const std::string& sealed : samples_) {
    HOLDFAST_RETURN_IF_ERROR(parts_.keys.MayOpen(sealed));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
