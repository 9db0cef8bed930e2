#include "node/runtime/cluster/control_machine.h"

#include <optional>
#include <string>
#include <utility>

#include <fmt/ranges.h>
#include "base/check.h"
#include "base/log.h"
#include "node/common/audit_text.h"
#include "node/config/config_reader.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/control/pauses.h"
#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"
#include "raft/storage/store_keys.h"

namespace holdfast::node {
namespace {

constexpr size_t kScanRowsMax = 100'000;
constexpr std::string_view kWhatIsAtALevel = "this cluster";

// The control group's rows, read through a batch or through committed state.
class BatchTables final : public ControlTables {
 public:
  // `batch` is null for reading alone.
  BatchTables(const raft::StateReader& reader, raft::StateBatch* batch)
      : reader_(reader), batch_(batch) {}

  std::optional<std::string> Get(std::string_view key) const override {
    absl::StatusOr<std::optional<std::string>> row = reader_.Get(key);
    HOLDFAST_CHECK(row.ok()) << "control rows: " << row.status();
    return *std::move(row);
  }
  void Put(std::string_view key, std::string_view value) override {
    HOLDFAST_CHECK(batch_ != nullptr);
    batch_->Put(key, value);
  }
  void Delete(std::string_view key) override {
    HOLDFAST_CHECK(batch_ != nullptr);
    batch_->Delete(key);
  }
  void Scan(std::string_view prefix, std::string_view from,
            const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    const absl::StatusOr<raft::ScanEnd> end =
        reader_.Scan(from > prefix ? from : prefix, raft::PrefixEnd(prefix), kScanRowsMax, visit);
    HOLDFAST_CHECK(end.ok()) << "control rows: " << end.status();
  }

 private:
  const raft::StateReader& reader_;
  raft::StateBatch* const batch_;
};

// On each node, so that none need live for the collector to have it: `line` is the same on all of
// them, and of one that is told again.
void LogAudit(const AuditRow& row) {
  admin::AuditObjects objects;
  if (!objects.ParseFromString(row.objects)) objects.Clear();
  Log(LogLevel::kInfo, "audit",
      {{"line", row.number},
       {"actor", SaidActor(row.actor)},
       {"caller", CallerOf(row.actor)},
       {"verb", row.verb},
       {"detail", row.detail},
       {"reason", row.reason},
       {"changes", format("{}", fmt::join(AuditChangeLines(objects), "; "))}});
}

absl::Status StatusOfVerdict(const ControlResult& result) {
  switch (result.verdict) {
    case ControlVerdict::kApplied:
      return absl::OkStatus();
    case ControlVerdict::kConflict:
      return MakeStatus(absl::StatusCode::kAborted,
                        "the policy has changed to version {}: review it and apply again",
                        result.policy_version);
    case ControlVerdict::kTooLarge:
      return absl::InvalidArgumentError("the policy text is too large");
    case ControlVerdict::kKnownNode:
      return absl::AlreadyExistsError(
          "this node id was used before, and ids cannot be reused: choose another one");
    case ControlVerdict::kUnknownNode:
      return absl::NotFoundError("no such node was added to the cluster, or it was removed");
    case ControlVerdict::kListChanged:
      return absl::AbortedError(
          "the members changed concurrently: check `holdfast cluster status` and try again");
    case ControlVerdict::kOtherToken:
      return absl::FailedPreconditionError(
          "the joining node has begun before, with another data directory");
    case ControlVerdict::kReplacing:
      return absl::FailedPreconditionError(
          "this node is currently replacing another one: wait for that to finish, or replace it "
          "with a third node");
    case ControlVerdict::kOtherLevel:
      return absl::AbortedError(
          "the cluster's feature level or its members changed concurrently: check "
          "`holdfast cluster status` and try again");
    case ControlVerdict::kOtherRecord:
      return absl::AbortedError("it was changed concurrently: review it and try again");
  }
  return absl::InternalError("unknown verdict");
}

}  // namespace

std::vector<NodeRow> ReadNodes(const raft::StateReader& rows) {
  BatchTables tables(rows, nullptr);
  return ControlState(tables).Nodes();
}

ControlMachine::ControlMachine(std::unique_ptr<raft::StateReader> reader, PolicyHolder& holder,
                               RecordHolder& records, StsPolicyCache& destinations,
                               Admission& admission, FeatureLevel& level, TableStore& tables,
                               NodesCallback on_nodes)
    : reader_(std::move(reader)),
      holder_(holder),
      records_(records),
      destinations_(destinations),
      admission_(admission),
      level_(level),
      tables_(tables),
      on_nodes_(std::move(on_nodes)) {}

absl::Status ControlMachine::Load() {
  HOLDFAST_RETURN_IF_ERROR(level_.Check(StoredLevel(), kWhatIsAtALevel));
  PublishLevel();
  // Before the policy, which may name some.
  PublishRecords();
  PublishDestinations();
  HOLDFAST_RETURN_IF_ERROR(Publish());
  PublishNodes();
  tables_.OnAllRows(raft::LogIndex{}, BatchTables(*reader_, nullptr));
  return absl::OkStatus();
}

void ControlMachine::PublishRecords() {
  BatchTables tables(*reader_, nullptr);
  records_.Publish(std::make_shared<const RecordSnapshot>(ControlState(tables).Records()));
}

void ControlMachine::PublishDestinations() {
  BatchTables tables(*reader_, nullptr);
  std::vector<StsPolicyCache::Row> rows;
  for (auto& [domain, value] : ControlState(tables).KeptPolicies()) {
    rows.emplace_back(std::move(domain), std::move(value));
  }
  destinations_.OnAllRows(rows);
}

void ControlMachine::PublishPauses() {
  const std::shared_ptr<const PolicySnapshot> policy = holder_.Current();
  std::shared_ptr<const Pauses> pauses = ReadPauses(*records_.Current());
  if (pauses == nullptr && policy->pauses() == nullptr) return;
  holder_.Publish(std::make_shared<const PolicySnapshot>(
      policy->version(), policy->settings(), std::move(pauses), policy->hosted_domains()));
}

void ControlMachine::PublishNodes() {
  BatchTables tables(*reader_, nullptr);
  const ControlState state(tables);
  on_nodes_(state.Nodes(), state.NodesVersion());
}

uint32_t ControlMachine::StoredLevel() const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).FeatureLevel();
}

void ControlMachine::PublishLevel() {
  const uint32_t level = StoredLevel();
  if (level != level_.agreed()) Log(LogLevel::kInfo, "feature_level", {{"feature_level", level}});
  level_.Agree(level);
}

absl::Status ControlMachine::Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) {
  command::Command command;
  HOLDFAST_CHECK(
      command.ParseFromArray(entry.command.data(), static_cast<int>(entry.command.size())))
      << "control command at " << entry.index << " can't be parsed";
  HOLDFAST_CHECK(ControlState::Knows(command))
      << "control command at " << entry.index
      << " is newer than this build: upgrade this node before the cluster uses new features";
  BatchTables tables(batch, &batch);
  if (ControlState(tables).Raises(command)) {
    HOLDFAST_RETURN_IF_ERROR(
        level_.CheckOrEnd(command.raise_feature_level().level(), kWhatIsAtALevel));
  }
  if (command.has_change_tables()) {
    const absl::StatusOr<bool> changed =
        tables_.Apply(command.change_tables(), entry.index, tables);
    if (!changed.value_or(false)) return changed.status();
  }
  const ControlResult result =
      ControlState(tables).Apply(command, static_cast<int64_t>(entry.index));
  policy_changed_ |= result.policy_changed;
  nodes_changed_ |= result.nodes_changed;
  level_changed_ |= result.level_changed;
  records_changed_ |= result.records_changed;
  if (result.kept_policies_changed) {
    for (const command::RecordChange& change : command.set_records().changes()) {
      StsPolicyCache::Row& row = destinations_changed_.emplace_back(change.name(), std::nullopt);
      if (change.has_value()) row.second = change.value();
    }
  }
  if (result.audit) LogAudit(*result.audit);
  return StatusOfVerdict(result);
}

void ControlMachine::OnCommitted(raft::LogIndex last) {
  if (std::exchange(records_changed_, false)) {
    PublishRecords();
    PublishPauses();
  }
  if (!destinations_changed_.empty()) {
    destinations_.OnRows(std::exchange(destinations_changed_, {}));
  }
  if (std::exchange(policy_changed_, false)) PublishOrLog();
  if (std::exchange(nodes_changed_, false)) PublishNodes();
  if (std::exchange(level_changed_, false)) PublishLevel();
  tables_.OnCommitted(last, BatchTables(*reader_, nullptr));
}

absl::Status ControlMachine::LiveBodies(const raft::StateReader& /*rows*/,
                                        const BodyVisitor& /*visit*/) const {
  return absl::OkStatus();
}

void ControlMachine::OnSnapshotInstalled(raft::LogIndex last) {
  policy_changed_ = false;
  nodes_changed_ = false;
  level_changed_ = false;
  records_changed_ = false;
  destinations_changed_.clear();
  if (!level_.CheckOrEnd(StoredLevel(), kWhatIsAtALevel).ok()) return;
  PublishLevel();
  PublishRecords();
  PublishDestinations();
  PublishOrLog();
  PublishNodes();
  tables_.OnAllRows(last, BatchTables(*reader_, nullptr));
}

void ControlMachine::PublishOrLog() {
  if (absl::Status status = Publish(); !status.ok()) {
    // It was checked before it was proposed: this build knows less than the one that checked.
    Log(LogLevel::kError, "policy_not_usable", {{"reason", Message(status)}});
  }
}

void ControlMachine::OnLeaderChange(bool leader, raft::Term /*term*/) {
  leads_.store(leader, std::memory_order_release);
}

absl::Status ControlMachine::Publish() {
  BatchTables tables(*reader_, nullptr);
  const ControlState state(tables);
  const uint64_t version = state.CurrentPolicyVersion();
  std::string text;
  if (version != 0) {
    const std::optional<PolicyVersionRow> row = state.FindPolicy(version);
    HOLDFAST_CHECK(row.has_value()) << "policy " << version << " has no row";
    text = row->text;
  }
  const ConfigResult<PolicySettings> policy = ReadPolicy(text, {.in_force = true});
  if (!policy.ok()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "policy version {}: {}", version,
                      policy.ProblemText("policy"));
  }
  auto snapshot = std::make_shared<const PolicySnapshot>(
      version, policy.settings, ReadPauses(*records_.Current()),
      holder_.Current()->hosted_domains()->Under(policy.settings));
  HOLDFAST_RETURN_IF_ERROR(admission_.OnPolicy(snapshot));
  holder_.Publish(std::move(snapshot));
  if (version != 0) Log(LogLevel::kInfo, "policy_in_effect", {{"version", version}});
  for (const ConfigProblem& warning : policy.warnings) {
    Log(LogLevel::kWarn, "policy_warning",
        {{"version", version}, {"line", warning.line}, {"reason", warning.text}});
  }
  return absl::OkStatus();
}

uint64_t ControlMachine::PolicyVersion() const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).CurrentPolicyVersion();
}

std::optional<PolicyVersionRow> ControlMachine::FindPolicy(uint64_t version) const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).FindPolicy(version);
}

std::vector<PolicyVersionRow> ControlMachine::PolicyHistory(uint32_t versions_max) const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).PolicyHistory(versions_max);
}

uint64_t ControlMachine::LastAuditLine() const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).LastAuditLine();
}

std::vector<AuditRow> ControlMachine::AuditTrail(uint64_t number_from, uint32_t lines_max) const {
  BatchTables tables(*reader_, nullptr);
  return ControlState(tables).AuditTrail(number_from, lines_max);
}

}  // namespace holdfast::node
