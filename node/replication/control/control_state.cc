#include "node/replication/control/control_state.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/replication/control/control_rows.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/features.h"
#include "node/replication/control/kept_policies.h"
#include "node/replication/control/restored_policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

// The log of an old cluster is applied by the rules of its level.
constexpr uint32_t kAuditNotesLevel = 2;
constexpr uint32_t kAuditObjectsLevel = 5;

// Keys. Numbers in them are eight bytes, most significant first, so that they sort.
constexpr std::string_view kCurrentVersionKey = "policy/current";
constexpr std::string_view kVersionPrefix = "policy/version/";
constexpr std::string_view kLevelKey = "feature/level";
// Then kind, a slash and name.
constexpr std::string_view kRecordPrefix = "record/";
// Then the domain.
constexpr std::string_view kKeptPolicyPrefix = "mta-sts/";
constexpr std::string_view kAuditLastKey = "audit/last";
constexpr std::string_view kAuditPrefix = "audit/line/";
// Of lines that may be told again: then the time, who and what. The value is the line's number.
constexpr std::string_view kAuditToldPrefix = "audit/told/";

constexpr uint32_t kCommandFormat = 1;

PolicyVersionRow ReadVersionRow(std::string_view value, bool with_text) {
  RowReader in(value);
  PolicyVersionRow row;
  row.version = in.Number();
  row.stamped_us = static_cast<int64_t>(in.Number());
  row.actor = in.Text();
  row.comment = in.Text();
  if (with_text) row.text = in.Text();
  return row;
}

std::string VersionRow(const PolicyVersionRow& row) {
  return RowWriter()
      .Number(row.version)
      .Number(static_cast<uint64_t>(row.stamped_us))
      .Text(row.actor)
      .Text(row.comment)
      .Text(row.text)
      .row();
}

// nullopt: `change` is none, or can't be read.
std::optional<PolicyVersionRow> RestoredPolicy(const command::RecordChange& change) {
  command::SetPolicy set;
  PolicyVersionRow row;
  const char* const end = change.name().data() + change.name().size();
  const auto [rest, error] = std::from_chars(change.name().data(), end, row.version);
  if (error != std::errc() || rest != end || row.version == 0) return std::nullopt;
  if (!set.ParseFromString(change.value())) return std::nullopt;
  row.stamped_us = set.stamped_us();
  row.actor = set.actor();
  row.comment = set.comment();
  row.text = set.policy_text();
  return row;
}

// The current version afterwards, if it was `current` before.
uint64_t PutPolicies(ControlTables& tables, const std::vector<PolicyVersionRow>& policies,
                     uint64_t current, const ControlOptions& options) {
  uint64_t newest = current;
  for (const PolicyVersionRow& policy : policies) newest = std::max(newest, policy.version);
  const uint64_t forgotten = newest - std::min<uint64_t>(newest, options.policy_versions_max);
  for (const PolicyVersionRow& policy : policies) {
    if (policy.version <= forgotten) continue;
    tables.Put(NumberedKey(kVersionPrefix, policy.version), VersionRow(policy));
  }
  const uint64_t kept_before = current - std::min<uint64_t>(current, options.policy_versions_max);
  for (uint64_t version = kept_before + 1; version <= std::min(current, forgotten); ++version) {
    tables.Delete(NumberedKey(kVersionPrefix, version));
  }
  return newest;
}

std::string ToldKey(int64_t stamped_us, std::string_view actor, std::string_view verb) {
  return NumberedKey(kAuditToldPrefix, static_cast<uint64_t>(stamped_us)) +
         format("{}/{}", actor, verb);
}

AuditRow ReadAuditRow(std::string_view value) {
  RowReader in(value);
  AuditRow row;
  row.number = in.Number();
  row.index = static_cast<int64_t>(in.Number());
  row.stamped_us = static_cast<int64_t>(in.Number());
  row.actor = in.Text();
  row.verb = in.Text();
  row.reason = in.Text();
  row.detail = in.Text();
  if (!in.at_end()) row.objects = in.Text();
  return row;
}

std::string RecordKey(std::string_view kind, std::string_view name) {
  return format("{}{}/{}", kRecordPrefix, kind, name);
}

// `place` is the key behind kRecordPrefix.
RecordRow ReadRecordRow(std::string_view place, std::string_view value) {
  const size_t slash = place.find('/');
  HOLDFAST_CHECK(slash != std::string_view::npos) << "a record without a kind";
  RowReader in(value);
  RecordRow row;
  row.kind = place.substr(0, slash);
  row.name = place.substr(slash + 1);
  row.version = in.Number();
  row.stamped_us = static_cast<int64_t>(in.Number());
  row.actor = in.Text();
  row.value = in.Text();
  return row;
}

bool HasUnknownFields(const google::protobuf::Message& message) {
  const google::protobuf::Reflection* const reflection = message.GetReflection();
  return !reflection->GetUnknownFields(message).empty();
}

bool KnowsTableChange(const command::ChangeTables& change) {
  const auto knows_list = [](const command::TableListChange& list) {
    return !HasUnknownFields(list) &&
           std::none_of(list.conditions().begin(), list.conditions().end(), HasUnknownFields) &&
           std::none_of(list.rows().begin(), list.rows().end(), HasUnknownFields);
  };
  return !HasUnknownFields(change) && command::ChangeTables::Step_IsValid(change.step()) &&
         !HasUnknownFields(change.audit()) &&
         std::all_of(change.lists().begin(), change.lists().end(), knows_list);
}

// Fills `audit` if the step begins a phase.
ControlVerdict ApplyRebuild(const command::RebuildNode& step, ControlNodes& nodes,
                            command::Audit* audit) {
  constexpr const char* kPhases[] = {"finished", "began", "fenced the old store",
                                     "cleared all groups"};
  const NodeId node(step.node_id());
  const RebuildRow before = RowOfNode(node, nodes.All()).rebuild;
  const ControlVerdict verdict = nodes.Rebuild(step);
  const RebuildRow after = RowOfNode(node, nodes.All()).rebuild;
  if (after.phase == before.phase && after.count == before.count) return verdict;
  audit->set_actor(step.actor());
  audit->set_verb("node rebuild");
  audit->set_reason(step.reason());
  audit->set_detail(format("node {}: rebuild {} {}", node.value(), after.count,
                           kPhases[static_cast<size_t>(after.phase)]));
  audit->set_stamped_us(step.stamped_us());
  return verdict;
}

bool IsRise(const command::RaiseFeatureLevel& raise, uint32_t current, uint64_t list_version) {
  return raise.expected_level() == current && raise.level() > current &&
         raise.expected_list_version() == list_version + 1;
}

}  // namespace

ControlState::ControlState(ControlTables& tables, ControlOptions options)
    : tables_(tables), options_(options) {}

bool ControlState::Knows(const command::Command& command) {
  if (command.format() != kCommandFormat || HasUnknownFields(command)) return false;
  switch (command.kind_case()) {
    case command::Command::kSetPolicy:
      return !HasUnknownFields(command.set_policy());
    case command::Command::kAudit:
      return !HasUnknownFields(command.audit());
    case command::Command::kAddNode:
      return !HasUnknownFields(command.add_node());
    case command::Command::kAdmitNode:
      return !HasUnknownFields(command.admit_node());
    case command::Command::kRemoveNode:
      return !HasUnknownFields(command.remove_node());
    case command::Command::kRebuildNode:
      return !HasUnknownFields(command.rebuild_node()) &&
             command::RebuildNode::Step_IsValid(command.rebuild_node().step());
    case command::Command::kRaiseFeatureLevel:
      return !HasUnknownFields(command.raise_feature_level());
    case command::Command::kSetRecords:
      return !HasUnknownFields(command.set_records()) &&
             std::none_of(command.set_records().changes().begin(),
                          command.set_records().changes().end(), HasUnknownFields);
    case command::Command::kChangeTables:
      return KnowsTableChange(command.change_tables());
    default:
      return false;
  }
}

ControlResult ControlState::Apply(const command::Command& command, int64_t index) {
  HOLDFAST_CHECK(Knows(command)) << "the control group's entry " << index
                                 << " was written by a newer build; upgrade this node";
  told_.reset();
  ControlResult result = ApplyKind(command, index);
  result.audit = std::move(told_);
  return result;
}

ControlResult ControlState::ApplyKind(const command::Command& command, int64_t index) {
  switch (command.kind_case()) {
    case command::Command::kSetPolicy:
      return ApplySetPolicy(command.set_policy(), index);
    case command::Command::kAddNode:
    case command::Command::kAdmitNode:
    case command::Command::kRemoveNode:
    case command::Command::kRebuildNode:
      return ApplyNodes(command, index);
    case command::Command::kRaiseFeatureLevel:
      return ApplyLevel(command.raise_feature_level(), index);
    case command::Command::kSetRecords:
      return ApplyRecords(command.set_records(), index);
    case command::Command::kChangeTables:
      // node/replication/tables has changed the rows, and passes on only commands that took effect.
      if (command.change_tables().has_audit()) AppendAudit(command.change_tables().audit(), index);
      return ControlResult{ControlVerdict::kApplied, CurrentPolicyVersion()};
    default:
      TellAudit(command.audit(), index);
      return ControlResult{ControlVerdict::kApplied, CurrentPolicyVersion()};
  }
}

ControlResult ControlState::ApplyNodes(const command::Command& command, int64_t index) {
  ControlResult result{ControlVerdict::kApplied, CurrentPolicyVersion()};
  ControlNodes nodes(tables_);
  command::Audit audit;
  if (command.has_add_node()) {
    const command::AddNode& add = command.add_node();
    result.verdict = nodes.Add(add);
    audit.set_actor(add.actor());
    audit.set_verb("cluster join");
    audit.set_reason(add.reason());
    audit.set_detail(add.replaces_node_id() == 0
                         ? format("node {} at {}", add.node_id(), add.address())
                         : format("node {} at {} in the place of node {}", add.node_id(),
                                  add.address(), add.replaces_node_id()));
    audit.set_stamped_us(add.stamped_us());
  } else if (command.has_remove_node()) {
    const command::RemoveNode& remove = command.remove_node();
    result.verdict = nodes.Remove(remove);
    audit.set_actor(remove.actor());
    audit.set_verb("cluster remove");
    audit.set_reason(remove.reason());
    audit.set_detail(format("node {}", remove.node_id()));
    audit.set_stamped_us(remove.stamped_us());
  } else if (command.has_rebuild_node()) {
    result.verdict = ApplyRebuild(command.rebuild_node(), nodes, &audit);
  } else {
    result.verdict = nodes.Admit(command.admit_node());
  }
  result.nodes_changed = result.verdict == ControlVerdict::kApplied;
  if (result.nodes_changed && !audit.verb().empty()) AppendAudit(audit, index);
  return result;
}

ControlResult ControlState::ApplyLevel(const command::RaiseFeatureLevel& raise, int64_t index) {
  ControlResult result{ControlVerdict::kOtherLevel, CurrentPolicyVersion()};
  const uint32_t current = FeatureLevel();
  if (!IsRise(raise, current, NodesVersion())) return result;
  WriteCounter(kLevelKey, raise.level());
  command::Audit audit;
  audit.set_actor(raise.actor());
  audit.set_verb("cluster raise-level");
  audit.set_reason(raise.reason());
  audit.set_detail(format("from {} to {}", current, raise.level()));
  audit.set_stamped_us(raise.stamped_us());
  AppendAudit(audit, index);
  result.verdict = ControlVerdict::kApplied;
  result.level_changed = true;
  return result;
}

ControlResult ControlState::ApplyKeptPolicies(const command::SetRecords& set) {
  for (const command::RecordChange& change : set.changes()) {
    const std::string key = format("{}{}", kKeptPolicyPrefix, change.name());
    if (change.has_value()) {
      tables_.Put(key, change.value());
    } else {
      tables_.Delete(key);
    }
  }
  ControlResult result{ControlVerdict::kApplied, CurrentPolicyVersion()};
  result.kept_policies_changed = true;
  return result;
}

ControlResult ControlState::ApplyRecords(const command::SetRecords& set, int64_t index) {
  if (!set.changes().empty() && set.changes(0).kind() == kKeptPolicyKind) {
    return ApplyKeptPolicies(set);
  }
  ControlResult result{ControlVerdict::kOtherRecord, CurrentPolicyVersion()};
  std::vector<PolicyVersionRow> policies;
  for (const command::RecordChange& change : set.changes()) {
    if (change.kind() == kRestoredPolicyKind) {
      std::optional<PolicyVersionRow> policy = RestoredPolicy(change);
      if (!policy || change.expected_version() != result.policy_version) return result;
      policies.push_back(*std::move(policy));
      continue;
    }
    const std::optional<std::string> row = tables_.Get(RecordKey(change.kind(), change.name()));
    const uint64_t version = row ? RowReader(*row).Number() : 0;
    if (version != change.expected_version()) return result;
  }
  for (const command::RecordChange& change : set.changes()) {
    if (change.kind() == kRestoredPolicyKind) continue;
    const std::string key = RecordKey(change.kind(), change.name());
    if (!change.has_value()) {
      tables_.Delete(key);
      continue;
    }
    tables_.Put(key, RowWriter()
                         .Number(static_cast<uint64_t>(index))
                         .Number(static_cast<uint64_t>(set.stamped_us()))
                         .Text(SaidActor(set.actor()))
                         .Text(change.value())
                         .row());
  }
  command::Audit audit;
  audit.set_actor(set.actor());
  audit.set_verb(set.verb());
  audit.set_reason(set.reason());
  audit.set_detail(set.detail());
  audit.set_objects(set.objects());
  audit.set_stamped_us(set.stamped_us());
  const bool is_lock = !set.changes().empty() && set.changes(0).kind() == kLockKind;
  if (!is_lock && set.verb() != kUpkeepVerb) AppendAudit(audit, index);
  result.verdict = ControlVerdict::kApplied;
  result.records_changed = true;
  if (!policies.empty()) {
    result.policy_version = PutPolicies(tables_, policies, result.policy_version, options_);
    WriteCounter(kCurrentVersionKey, result.policy_version);
    result.policy_changed = true;
  }
  return result;
}

std::vector<RecordRow> ControlState::Records() const {
  std::vector<RecordRow> rows;
  tables_.Scan(kRecordPrefix, kRecordPrefix, [&rows](std::string_view key, std::string_view value) {
    rows.push_back(ReadRecordRow(key.substr(kRecordPrefix.size()), value));
    return true;
  });
  std::sort(rows.begin(), rows.end(), [](const RecordRow& a, const RecordRow& b) {
    return std::tie(a.kind, a.name) < std::tie(b.kind, b.name);
  });
  return rows;
}

std::vector<std::pair<std::string, std::string>> ControlState::KeptPolicies() const {
  std::vector<std::pair<std::string, std::string>> rows;
  tables_.Scan(kKeptPolicyPrefix, kKeptPolicyPrefix,
               [&rows](std::string_view key, std::string_view value) {
                 rows.emplace_back(key.substr(kKeptPolicyPrefix.size()), value);
                 return true;
               });
  return rows;
}

uint32_t ControlState::FeatureLevel() const {
  const uint64_t level = ReadCounter(kLevelKey);
  return level == 0 ? kFirstFeatureLevel : static_cast<uint32_t>(level);
}

bool ControlState::Raises(const command::Command& command) const {
  return command.has_raise_feature_level() &&
         IsRise(command.raise_feature_level(), FeatureLevel(), NodesVersion());
}

uint64_t ControlState::NodesVersion() const { return ControlNodes(tables_).Version(); }

std::vector<NodeRow> ControlState::Nodes() const { return ControlNodes(tables_).All(); }

ControlResult ControlState::ApplySetPolicy(const command::SetPolicy& set, int64_t index) {
  const uint64_t current = CurrentPolicyVersion();
  if (set.expected_version() != current) return {ControlVerdict::kConflict, current};
  if (set.policy_text().size() > options_.policy_bytes_max) {
    return {ControlVerdict::kTooLarge, current};
  }
  const uint64_t version = current + 1;
  const std::string_view actor =
      FeatureLevel() >= kAuditNotesLevel ? SaidActor(set.actor()) : std::string_view(set.actor());
  tables_.Put(NumberedKey(kVersionPrefix, version),
              VersionRow({version, std::string(actor), set.comment(), set.stamped_us(),
                          set.policy_text()}));
  WriteCounter(kCurrentVersionKey, version);
  if (version > options_.policy_versions_max) {
    tables_.Delete(NumberedKey(kVersionPrefix, version - options_.policy_versions_max));
  }
  command::Audit audit;
  audit.set_actor(set.actor());
  audit.set_verb("policy apply");
  audit.set_reason(set.comment());
  audit.set_detail(format("version {}", version));
  if (FeatureLevel() >= kAuditObjectsLevel)
    audit.set_objects(EncodeAuditObjects({{"policy", std::to_string(version)}}));
  audit.set_stamped_us(set.stamped_us());
  AppendAudit(audit, index);
  return {ControlVerdict::kApplied, version, /*policy_changed=*/true};
}

void ControlState::TellAudit(const command::Audit& audit, int64_t index) {
  if (FeatureLevel() < kAuditNotesLevel) return AppendAudit(audit, index);
  AuditRow row = RowOf(audit, index);
  const std::string key = ToldKey(row.stamped_us, row.actor, row.verb);
  const std::optional<std::string> told = tables_.Get(key);
  if (told) row.number = RowReader(*told).Number();
  if (row.detail.empty()) {
    if (!told) return;
    tables_.Delete(NumberedKey(kAuditPrefix, row.number));
    tables_.Delete(key);
    row.detail = "nothing was changed";
    told_ = std::move(row);
  } else if (told) {
    PutAudit(std::move(row));
  } else {
    AppendAudit(audit, index);
    WriteCounter(key, LastAuditLine());
  }
}

void ControlState::AppendAudit(const command::Audit& audit, int64_t index) {
  AuditRow row = RowOf(audit, index);
  row.number = LastAuditLine() + 1;
  WriteCounter(kAuditLastKey, row.number);
  if (row.number > options_.audit_lines_max) {
    const std::string oldest = NumberedKey(kAuditPrefix, row.number - options_.audit_lines_max);
    if (const std::optional<std::string> gone = tables_.Get(oldest)) {
      const AuditRow one = ReadAuditRow(*gone);
      if (FeatureLevel() >= kAuditNotesLevel) {
        tables_.Delete(ToldKey(one.stamped_us, one.actor, one.verb));
      }
      tables_.Delete(oldest);
    }
  }
  PutAudit(std::move(row));
}

AuditRow ControlState::RowOf(const command::Audit& audit, int64_t index) const {
  const bool cut = FeatureLevel() >= kAuditNotesLevel;
  const auto text = [cut](const std::string& whole) {
    return cut ? std::string(CutUtf8(whole, kAuditTextBytesMax)) : whole;
  };
  AuditRow row;
  row.index = index;
  row.stamped_us = audit.stamped_us();
  row.actor = text(audit.actor());
  row.verb = text(audit.verb());
  row.reason = text(audit.reason());
  row.detail = text(audit.detail());
  if (audit.objects().size() <= kAuditObjectsBytesMax) row.objects = audit.objects();
  return row;
}

void ControlState::PutAudit(AuditRow row) {
  RowWriter out;
  out.Number(row.number)
      .Number(static_cast<uint64_t>(row.index))
      .Number(static_cast<uint64_t>(row.stamped_us))
      .Text(row.actor)
      .Text(row.verb)
      .Text(row.reason)
      .Text(row.detail);
  if (!row.objects.empty()) out.Text(row.objects);
  tables_.Put(NumberedKey(kAuditPrefix, row.number), out.row());
  told_ = std::move(row);
}

uint64_t ControlState::LastAuditLine() const { return ReadCounter(kAuditLastKey); }

uint64_t ControlState::ReadCounter(std::string_view key) const {
  const std::optional<std::string> row = tables_.Get(key);
  return row ? RowReader(*row).Number() : 0;
}

void ControlState::WriteCounter(std::string_view key, uint64_t value) {
  tables_.Put(key, RowWriter().Number(value).row());
}

uint64_t ControlState::CurrentPolicyVersion() const { return ReadCounter(kCurrentVersionKey); }

std::optional<PolicyVersionRow> ControlState::FindPolicy(uint64_t version) const {
  const std::optional<std::string> row = tables_.Get(NumberedKey(kVersionPrefix, version));
  if (!row) return std::nullopt;
  return ReadVersionRow(*row, /*with_text=*/true);
}

std::vector<PolicyVersionRow> ControlState::PolicyHistory(uint32_t versions_max) const {
  std::vector<PolicyVersionRow> rows;
  for (uint64_t version = CurrentPolicyVersion(); version > 0 && rows.size() < versions_max;
       --version) {
    const std::optional<std::string> row = tables_.Get(NumberedKey(kVersionPrefix, version));
    if (!row) break;
    rows.push_back(ReadVersionRow(*row, /*with_text=*/false));
  }
  return rows;
}

std::vector<AuditRow> ControlState::AuditTrail(uint64_t number_from, uint32_t lines_max) const {
  std::vector<AuditRow> rows;
  if (lines_max == 0) return rows;
  tables_.Scan(kAuditPrefix, NumberedKey(kAuditPrefix, number_from),
               [&](std::string_view, std::string_view value) {
                 rows.push_back(ReadAuditRow(value));
                 return rows.size() < lines_max;
               });
  return rows;
}

}  // namespace holdfast::node
