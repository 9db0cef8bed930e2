// node/replication/control/control_nodes.h
// ControlNodes is the control group's list of nodes that were added or removed since the cluster
// was formed; its first nodes have a row only once they are removed or rebuilt. What each group
// makes of it is cluster/members.h's matter.
//
// Pure: no clock, no luck, no I/O but the rows.
// Threads: owned by the apply context, or over a read view.
// Limits:  one row for each node that ever came or went.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <map>
#include "base/strong_id.h"
#include "node/replication/control/control_tables.h"

namespace holdfast::command {
class AddNode;
class AdmitNode;
class RebuildNode;
class RemoveNode;
}  // namespace holdfast::command

namespace holdfast::node {

// The fate of one command, the same on all nodes.
enum class ControlVerdict {
  kApplied,
  kConflict,     // SetPolicy: expected_version is not the current one (kAborted to the caller).
  kTooLarge,     // SetPolicy: text over the bound.
  kKnownNode,    // AddNode: the id was used before.
  kUnknownNode,  // AdmitNode: nobody added it, or it was removed.
  kListChanged,  // RemoveNode, RebuildNode: decided by an older list.
  kReplacing,    // RemoveNode: it takes the place of a node that is not recorded as removed yet.
  kOtherToken,   // AdmitNode: it was admitted with another directory.
  kOtherLevel,   // RaiseFeatureLevel: the level, or the list of nodes, is not the expected one.
  kOtherRecord,  // SetRecords: one of the records is not the expected one.
};

// The last rebuild of a node's store (docs/design/rebuild.md).
struct RebuildRow {
  // The numbers are stored.
  enum class Phase : uint8_t {
    kNone = 0,
    kFencing = 1,   // The other members begin to refuse the old store.
    kClearing = 2,  // The node leaves all groups.
    kJoining = 3,   // It may begin with an empty store.
  };
  Phase phase = Phase::kNone;
  uint64_t count = 0;
  std::string token = {};
  int64_t began_us = 0;
  std::string reason = {};
  std::set<NodeId> members = {};  // All but the node itself.
  std::set<NodeId> awaited = {};  // Those that have not reported the end of this phase.

  bool operator==(const RebuildRow&) const = default;
};

struct NodeRow {
  NodeId node;
  bool removed = false;
  std::string address;  // "host:port"; empty for a first node.
  NodeId replaces;      // 0: nobody.
  std::string token;    // Of the directory with which it began; empty: not admitted yet.
  // It learns until it makes the number of a group's voters odd, alone or with others like it.
  bool odd_voters = false;
  RebuildRow rebuild = {};

  bool operator==(const NodeRow&) const = default;
};

std::set<NodeId> RemovedNodes(const std::vector<NodeRow>& nodes);
// Without the nodes that were never rebuilt.
std::map<NodeId, uint64_t> RebuildCounts(const std::vector<NodeRow>& nodes);
// For a first node without a row, an empty one.
NodeRow RowOfNode(NodeId node, const std::vector<NodeRow>& rows);

// Those in whose place `node` was added and who are not recorded as removed: whom it replaces, whom
// that one was to replace, and so on. The nearest comes first.
std::vector<NodeId> PlacesTakenBy(NodeId node, const std::vector<NodeRow>& rows);

// `node` was admitted in the place of another one that is not recorded as removed yet. It must not
// be removed: the other one might have left some groups for it without ever counting as removed.
bool IsReplacing(NodeId node, const std::vector<NodeRow>& rows);

class ControlNodes {
 public:
  explicit ControlNodes(ControlTables& tables) : tables_(tables) {}

  ControlVerdict Add(const command::AddNode& add);
  // Again with the same token: kApplied, and nothing changes.
  ControlVerdict Admit(const command::AdmitNode& admit);
  // Of an added node, or of one that nobody added: a first node. Again: nothing changes. Admission
  // and removal are in one order, so nobody is removed who has begun to take another's place.
  ControlVerdict Remove(const command::RemoveNode& remove);
  // A repeated or outdated step changes nothing.
  ControlVerdict Rebuild(const command::RebuildNode& step);

  // By id.
  std::vector<NodeRow> All() const;
  // Raised by every change of the list, but not by the reports of a rebuild.
  uint64_t Version() const;

 private:
  void Put(const NodeRow& row);
  void Write(const NodeRow& row);
  // After `changed` was admitted or removed, all members must report again.
  void RestartRebuilds(const NodeRow& changed);

  ControlTables& tables_;
};

}  // namespace holdfast::node
