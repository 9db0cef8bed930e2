#include "node/replication/control/control_nodes.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "node/replication/control/control_rows.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kNodePrefix = "node/";
constexpr std::string_view kVersionKey = "nodes/version";
// Bits of a row's second number.
constexpr uint64_t kRemoved = 1;
constexpr uint64_t kOddVoters = 2;  // Of feature level 2.

NodeRow ReadNodeRow(std::string_view value) {
  RowReader in(value);
  NodeRow row;
  row.node = NodeId(in.Number());
  const uint64_t bits = in.Number();
  row.removed = (bits & kRemoved) != 0;
  row.odd_voters = (bits & kOddVoters) != 0;
  row.address = in.Text();
  row.replaces = NodeId(in.Number());
  row.token = in.Text();
  if (in.at_end()) return row;
  row.rebuild.phase = static_cast<RebuildRow::Phase>(in.Number());
  row.rebuild.count = in.Number();
  row.rebuild.token = in.Text();
  row.rebuild.began_us = static_cast<int64_t>(in.Number());
  row.rebuild.reason = in.Text();
  for (std::set<NodeId>* nodes : {&row.rebuild.members, &row.rebuild.awaited}) {
    for (uint64_t left = in.Number(); left > 0; --left) nodes->emplace(in.Number());
  }
  return row;
}

std::string KeyOf(uint64_t node) { return NumberedKey(kNodePrefix, node); }

const NodeRow* Find(NodeId node, const std::vector<NodeRow>& rows) {
  const auto row = std::find_if(rows.begin(), rows.end(),
                                [node](const NodeRow& one) { return one.node == node; });
  return row == rows.end() ? nullptr : &*row;
}

}  // namespace

// Who was removed had no place left to take (see IsReplacing), or never began.
std::vector<NodeId> PlacesTakenBy(NodeId node, const std::vector<NodeRow>& rows) {
  std::vector<NodeId> places;
  const NodeRow* row = Find(node, rows);
  while (row != nullptr && row->replaces != NodeId{} && places.size() < rows.size()) {
    const NodeId place = row->replaces;
    row = Find(place, rows);
    if (row != nullptr && row->removed) break;
    places.push_back(place);
  }
  return places;
}

bool IsReplacing(NodeId node, const std::vector<NodeRow>& rows) {
  const NodeRow* row = Find(node, rows);
  return row != nullptr && !row->token.empty() && !PlacesTakenBy(node, rows).empty();
}

uint64_t ControlNodes::Version() const {
  const std::optional<std::string> row = tables_.Get(kVersionKey);
  return row ? RowReader(*row).Number() : 0;
}

void ControlNodes::Put(const NodeRow& row) {
  tables_.Put(kVersionKey, RowWriter().Number(Version() + 1).row());
  Write(row);
}

void ControlNodes::Write(const NodeRow& row) {
  RowWriter out;
  out.Number(row.node.value())
      .Number((row.removed ? kRemoved : 0) | (row.odd_voters ? kOddVoters : 0))
      .Text(row.address)
      .Number(row.replaces.value())
      .Text(row.token);
  if (const RebuildRow& rebuild = row.rebuild; rebuild.count > 0) {
    out.Number(static_cast<uint64_t>(rebuild.phase))
        .Number(rebuild.count)
        .Text(rebuild.token)
        .Number(static_cast<uint64_t>(rebuild.began_us))
        .Text(rebuild.reason);
    for (const std::set<NodeId>* nodes : {&rebuild.members, &rebuild.awaited}) {
      out.Number(nodes->size());
      for (const NodeId node : *nodes) out.Number(node.value());
    }
  }
  tables_.Put(KeyOf(row.node.value()), out.row());
}

void ControlNodes::RestartRebuilds(const NodeRow& changed) {
  for (NodeRow& row : All()) {
    RebuildRow& rebuild = row.rebuild;
    if (rebuild.awaited.empty()) continue;
    rebuild.members.insert(changed.node);
    if (changed.removed) rebuild.members.erase(changed.node);
    rebuild.phase = RebuildRow::Phase::kFencing;
    rebuild.awaited = rebuild.members;
    Write(row);
  }
}

ControlVerdict ControlNodes::Rebuild(const command::RebuildNode& step) {
  using Phase = RebuildRow::Phase;
  using Step = command::RebuildNode;
  NodeRow row = RowOfNode(NodeId(step.node_id()), All());
  RebuildRow& rebuild = row.rebuild;
  if (row.removed) return ControlVerdict::kUnknownNode;
  // Only BEGIN has a new token.
  if ((step.step() == Step::BEGIN) == (step.token() == rebuild.token))
    return ControlVerdict::kApplied;
  if (step.expected_list_version() != Version() + 1) return ControlVerdict::kListChanged;
  if (step.step() == Step::BEGIN) {
    std::set<NodeId> members;
    for (const uint64_t id : step.member_ids()) members.emplace(id);
    rebuild = {Phase::kFencing, rebuild.count + 1, step.token(), step.stamped_us(),
               step.reason(),   members,           members};
    row.token.clear();
    row.odd_voters = false;
    Put(row);
    return ControlVerdict::kApplied;
  }
  const auto completes = [&](Phase phase) {
    if (rebuild.phase != phase) return false;
    rebuild.awaited.erase(NodeId(step.reporter_id()));
    return rebuild.awaited.empty();
  };
  if (step.step() == Step::FENCED && completes(Phase::kFencing)) {
    rebuild.phase = Phase::kClearing;
    rebuild.awaited = rebuild.members;
  }
  if (step.step() == Step::CLEARED && completes(Phase::kClearing)) rebuild.phase = Phase::kJoining;
  if (step.step() == Step::FINISHED && completes(Phase::kJoining)) rebuild.phase = Phase::kNone;
  Write(row);
  return ControlVerdict::kApplied;
}

ControlVerdict ControlNodes::Add(const command::AddNode& add) {
  if (tables_.Get(KeyOf(add.node_id()))) return ControlVerdict::kKnownNode;
  Put({NodeId(add.node_id()), false, add.address(), NodeId(add.replaces_node_id()), "",
       add.odd_voters()});
  return ControlVerdict::kApplied;
}

ControlVerdict ControlNodes::Admit(const command::AdmitNode& admit) {
  const std::optional<std::string> value = tables_.Get(KeyOf(admit.node_id()));
  if (!value) return ControlVerdict::kUnknownNode;
  NodeRow row = ReadNodeRow(*value);
  if (row.removed) return ControlVerdict::kUnknownNode;
  if (!row.token.empty() && row.token != admit.token()) return ControlVerdict::kOtherToken;
  if (row.rebuild.count > 0 && (row.rebuild.token != admit.token() || !row.rebuild.awaited.empty()))
    return ControlVerdict::kOtherToken;
  row.token = admit.token();
  Put(row);
  RestartRebuilds(row);
  return ControlVerdict::kApplied;
}

ControlVerdict ControlNodes::Remove(const command::RemoveNode& remove) {
  const uint64_t expected = remove.expected_list_version();
  if (expected != 0 && expected != Version() + 1) return ControlVerdict::kListChanged;
  NodeRow row = RowOfNode(NodeId(remove.node_id()), All());
  if (!row.removed && IsReplacing(row.node, All())) return ControlVerdict::kReplacing;
  row.removed = true;
  row.rebuild = {};
  Put(row);
  RestartRebuilds(row);
  return ControlVerdict::kApplied;
}

std::vector<NodeRow> ControlNodes::All() const {
  std::vector<NodeRow> rows;
  tables_.Scan(kNodePrefix, kNodePrefix, [&rows](std::string_view, std::string_view value) {
    rows.push_back(ReadNodeRow(value));
    return true;
  });
  return rows;
}

NodeRow RowOfNode(NodeId node, const std::vector<NodeRow>& rows) {
  const NodeRow* const row = Find(node, rows);
  return row != nullptr ? *row : NodeRow{node, false, "", {}, ""};
}

std::map<NodeId, uint64_t> RebuildCounts(const std::vector<NodeRow>& nodes) {
  std::map<NodeId, uint64_t> counts;
  for (const NodeRow& row : nodes) {
    if (row.rebuild.count > 0) counts[row.node] = row.rebuild.count;
  }
  return counts;
}

std::set<NodeId> RemovedNodes(const std::vector<NodeRow>& nodes) {
  std::set<NodeId> removed;
  for (const NodeRow& row : nodes) {
    if (row.removed) removed.insert(row.node);
  }
  return removed;
}

}  // namespace holdfast::node
