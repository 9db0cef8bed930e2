#include "node/runtime/store/stored_settings.h"

#include "base/status.h"
#include "base/text.h"
#include "node/replication/control/control_state.h"
#include "proto/backup.pb.h"
#include "proto/command.pb.h"
#include "proto/record.pb.h"
#include "raft/storage/raw_store.h"

namespace holdfast::node {
namespace {

// Rows are not synced, so the latest changes may be only in the log.
absl::Status ReadControlRows(const std::string& data_dir, ControlTables& tables) {
  HOLDFAST_ASSIGN_OR_RETURN(
      const auto store, raft::RawStore::Open(data_dir + "/store", {.only_group = kControlGroup}));
  const raft::RawReplica replica = store->ReadReplica(kControlGroup);
  if (!store->damage().empty()) return absl::DataLossError(store->damage().front());
  for (const auto& [key, value] : replica.rows) tables.Put(key, value);
  for (raft::LogIndex index = replica.applied + 1; replica.log.contains(index); ++index) {
    const raft::LogHeader& entry = replica.log.at(index);
    if (entry.type != raft::EntryType::kNormal || entry.command.empty()) continue;
    command::Command command;
    if (!command.ParseFromString(entry.command) || !ControlState::Knows(command))
      return absl::UnimplementedError("a newer version has written it");
    if (!command.has_change_tables())
      ControlState(tables).Apply(command, static_cast<int64_t>(index));
  }
  return absl::OkStatus();
}

admin::Backup StoredSettingsOf(const ControlState& state) {
  admin::Backup stored;
  for (const PolicyVersionRow& row : state.PolicyHistory(ControlOptions().policy_versions_max)) {
    admin::BackupPolicy& policy = *stored.add_policies();
    policy.set_version(row.version);
    policy.set_applied_us(row.stamped_us);
    policy.set_actor(row.actor);
    policy.set_comment(row.comment);
    if (stored.policies_size() == 1)
      policy.set_text(state.FindPolicy(row.version).value_or(row).text);
  }
  for (const RecordRow& row : state.Records()) {
    record::Value value;
    if (!value.ParseFromString(row.value)) continue;
    value.clear_sealed();
    admin::BackupRecord& one = *stored.add_records();
    one.set_kind(row.kind);
    one.set_name(row.name);
    one.set_value(value.SerializeAsString());
  }
  return stored;
}

}  // namespace

int PrintStoredSettings(const std::string& data_dir, std::ostream& out, std::ostream& err) {
  MemoryControlTables tables;
  if (const absl::Status read = ReadControlRows(data_dir, tables); !read.ok()) {
    err << format("holdfastd: cannot read the settings in {}: {}\n", data_dir, Message(read));
    return 1;
  }
  return (out << StoredSettingsOf(ControlState(tables)).SerializeAsString() << std::flush) ? 0 : 1;
}

}  // namespace holdfast::node
