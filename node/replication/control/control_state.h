// node/replication/control/control_state.h
// ControlState is what the nodes agree on about themselves: group 0's state machine. It holds the
// versions of the policy, records of what has a name beside it (secrets, users, keys), nodes that
// came and went, the feature level, and the audit trail. It changes only in Apply(), one command at
// a time, in log order; equal histories give equal rows. It does not judge whether a policy makes
// sense: that is done by the leader before it proposes, for builds may differ in it. Pure: no
// clock, no luck, no I/O but the rows.
// Threads: owned by the apply context. Others see a PolicySnapshot, published after each apply.
// Limits:  keeps options.policy_versions_max versions and options.audit_lines_max lines; older ones
//          go, and from feature level 2 on each text of a line is cut
//          (node/replication/control/audit.h). Apply never refuses for size what a leader proposed,
//          but for a policy text over options.policy_bytes_max, which is a verdict like any other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/replication/control/audit.h"
#include "node/replication/control/control_nodes.h"
#include "node/replication/control/control_tables.h"

namespace holdfast::command {
class Command;
class SetPolicy;
class Audit;
class RaiseFeatureLevel;
class SetRecords;
}  // namespace holdfast::command

namespace holdfast::node {

// Records of this kind are leases, whose renewals would flood the audit log. Feature level 3.
inline constexpr std::string_view kLockKind = "lock";
// Nor are changes with this verb audited, such as the trials of a pause. Feature level 4.
inline constexpr std::string_view kUpkeepVerb = "upkeep";

// Replicated behaviour: the same on all nodes, so not configuration of one node.
struct ControlOptions {
  uint32_t policy_versions_max = 100;
  uint32_t audit_lines_max = kAuditLinesMax;
  size_t policy_bytes_max = 1 << 20;
};

struct AuditRow {
  uint64_t number = 0;  // 1, 2, 3, ... for ever.
  int64_t index = 0;    // Of the entry in the log.
  int64_t stamped_us = 0;
  std::string actor;
  std::string verb;
  std::string reason;
  std::string detail;
  std::string objects = {};  // As in command::Audit.
};

struct ControlResult {
  ControlVerdict verdict = ControlVerdict::kApplied;
  // The current policy version after the command.
  uint64_t policy_version = 0;
  bool policy_changed = false;
  bool nodes_changed = false;
  bool level_changed = false;
  bool records_changed = false;
  bool kept_policies_changed = false;
  // The line of the audit trail that it wrote.
  std::optional<AuditRow> audit = {};
};

struct PolicyVersionRow {
  uint64_t version = 0;
  std::string actor;
  std::string comment;
  int64_t stamped_us = 0;
  std::string text;
};

// A record: what it says is for those to know who write its kind.
struct RecordRow {
  std::string kind;
  std::string name;
  uint64_t version = 0;  // The log index of the entry that wrote it last.
  int64_t stamped_us = 0;
  std::string actor;
  std::string value;
};

class ControlState {
 public:
  // `tables` is the batch of the entry being applied (or a read view, for the questions below).
  explicit ControlState(ControlTables& tables, ControlOptions options = {});

  // Applies the entry at `index`. CHECK-fails on a command that the control group does not know:
  // skipping it would fork the cluster. Call Knows() first where stopping politely is possible.
  ControlResult Apply(const command::Command& command, int64_t index);
  // Whether this build understands the command wholly (kind, format and every field).
  static bool Knows(const command::Command& command);

  // 0 before any policy was applied.
  uint64_t CurrentPolicyVersion() const;
  // Nothing for version 0, for versions not made yet and for those forgotten.
  std::optional<PolicyVersionRow> FindPolicy(uint64_t version) const;
  // Newest first, without texts.
  std::vector<PolicyVersionRow> PolicyHistory(uint32_t versions_max) const;
  // Nodes that were added or removed since the cluster was formed, by id.
  std::vector<NodeRow> Nodes() const;
  uint64_t NodesVersion() const;
  // What the cluster has agreed to speak.
  uint32_t FeatureLevel() const;
  // Whether the cluster speaks more once `command` is applied.
  bool Raises(const command::Command& command) const;
  // By kind and name.
  std::vector<RecordRow> Records() const;
  // Of destinations (node/replication/control/kept_policies.h): name and value.
  std::vector<std::pair<std::string, std::string>> KeptPolicies() const;
  // The number of the newest line; 0: there is none.
  uint64_t LastAuditLine() const;
  // Oldest first, from `number_from` on.
  std::vector<AuditRow> AuditTrail(uint64_t number_from, uint32_t lines_max) const;

 private:
  ControlResult ApplyKind(const command::Command& command, int64_t index);
  ControlResult ApplySetPolicy(const command::SetPolicy& set, int64_t index);
  ControlResult ApplyNodes(const command::Command& command, int64_t index);
  ControlResult ApplyLevel(const command::RaiseFeatureLevel& raise, int64_t index);
  ControlResult ApplyKeptPolicies(const command::SetRecords& set);
  ControlResult ApplyRecords(const command::SetRecords& set, int64_t index);
  // What is told again, by the same actor, verb and time, replaces its line: so whoever does
  // something can say so before, and what came of it afterwards. Without a detail nothing came of
  // it, and there is no line.
  void TellAudit(const command::Audit& audit, int64_t index);
  void AppendAudit(const command::Audit& audit, int64_t index);
  AuditRow RowOf(const command::Audit& audit, int64_t index) const;
  void PutAudit(AuditRow row);
  uint64_t ReadCounter(std::string_view key) const;
  void WriteCounter(std::string_view key, uint64_t value);

  ControlTables& tables_;
  const ControlOptions options_;
  std::optional<AuditRow> told_;  // By the command that is being applied.
};

}  // namespace holdfast::node
