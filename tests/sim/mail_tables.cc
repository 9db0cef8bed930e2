#include "tests/sim/mail_tables.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/text.h"
#include "node/replication/control/features.h"
#include "node/replication/tables/table_rows.h"
#include "node/replication/tables/table_state.h"

namespace holdfast::raft_test {
namespace {

using command::ChangeTables;

constexpr char kLoadedTable[] = "loaded";
constexpr char kCounterTable[] = "counter";
// The lists of a large load lie between these, so that they are switched by different commands.
constexpr const char* kCheckedLists[] = {"a", "b", "y", "z"};
constexpr size_t kLoadersMax = 3;
// No answer comes from a node that crashes.
constexpr absl::Duration kStepPatience = absl::Seconds(2);

ChangeTables TableStep(ChangeTables::Step step, uint64_t batches = 0) {
  ChangeTables change;
  change.set_step(step);
  change.set_batches(batches);
  return change;
}

bool TakesTableCalls(const HostNode& node) {
  return node.running() && !node.stopping() && !node.dying();
}

std::map<std::string, std::string> StoredTableRows(HostNode& node) {
  std::map<std::string, std::string> rows;
  const auto take = [&rows](std::string_view key, std::string_view value) {
    rows.emplace(key, value);
    return true;
  };
  // After a failed read the rows differ from those of other nodes.
  (void)node.store()
      .Reader(kControlGroup)
      ->Scan(node::table_rows::kPrefix, "table0", std::numeric_limits<size_t>::max(), take);
  return rows;
}

}  // namespace

node::TableStore& MailTables::TablesOf(HostNode& node) {
  return static_cast<MailNode&>(node.inside()).tables();
}

HostNode* MailTables::AnyRunning() {
  HostNode& node = *nodes_[rng_.Below(nodes_.size())];
  return TakesTableCalls(node) ? &node : nullptr;
}

void MailTables::Begin() {
  shared_.loop.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(5, 60))), [this] {
    if (finished_) return;
    Act();
    Begin();
  });
}

void MailTables::Act() {
  for (const auto& node : nodes_) {
    if (TakesTableCalls(*node)) Watch(*node);
  }
  HostNode* const node = AnyRunning();
  if (node == nullptr) return;
  if (!static_cast<MailNode&>(node->inside()).level().HasMinimum()) return;
  CheckLists(*node);
  if (loaders_.size() < kLoadersMax && rng_.OneIn(4)) {
    Loader loader = PlanLoad();
    loaders_[loader.load] = std::move(loader);
  }
  if (rng_.OneIn(4)) Increment(*node);
  if (rng_.OneIn(4)) ReadCurrent(*node);
  if (!proposed_.empty() && rng_.OneIn(8)) {
    TablesOf(*node).Propose(proposed_[rng_.Below(proposed_.size())], std::nullopt,
                            [](const raft::ProposeResult&) {});
  }
  if (!loaders_.empty()) {
    const auto offset = static_cast<std::ptrdiff_t>(rng_.Below(loaders_.size()));
    Drive(std::next(loaders_.begin(), offset)->second, *node);
  }
  node->AfterCall();
}

MailTables::Loader MailTables::PlanLoad() {
  Loader loader;
  loader.load = plans_.size() + 1;
  const std::string value = format("{}", loader.load);
  Plan& plan = plans_[value];
  std::vector<node::TableBatch> batches(rng_.Between(1, 3));
  const auto add = [&](const std::string& list, const std::string& key) {
    const bool is_lost = loses_rows_ && plan.lists[list].size() == 1;
    plan.lists[list][key] = value;
    if (!is_lost) batches[rng_.Below(batches.size())].Put(kLoadedTable, list, key, value);
  };
  for (const char* const list : kCheckedLists) {
    if (rng_.OneIn(3)) continue;
    for (uint64_t row = rng_.Between(1, 6); row > 0; --row) {
      add(list, format("{}", rng_.Below(20)));
    }
  }
  // At most one in a run, because each costs much time.
  if (loader.load == 5 && rng_.OneIn(2)) {
    for (size_t list = 0; list < node::kTableSwitchListsMax; ++list) add(format("m{}", list), "k");
  }
  loader.steps.push_back(TableStep(ChangeTables::BEGIN));
  for (node::TableBatch& batch : batches) {
    loader.steps.push_back(TableStep(ChangeTables::STAGE, loader.steps.size()));
    batch.MoveTo(loader.steps.back());
  }
  if (rng_.OneIn(5)) {
    ++counts_.abandoned;
    if (rng_.OneIn(2)) loader.steps.push_back(TableStep(ChangeTables::ABANDON));
    return loader;
  }
  loader.steps.push_back(TableStep(ChangeTables::COMMIT, batches.size()));
  loader.steps.back().set_request_id(loader.load);
  if (rng_.OneIn(2)) loader.steps.push_back(TableStep(ChangeTables::SWITCH));
  return loader;
}

void MailTables::Drive(Loader& loader, HostNode& node) {
  if (shared_.loop.now() < loader.retry_at) return;
  loader.retry_at = shared_.loop.now() + kStepPatience;
  ChangeTables step = loader.steps[loader.next];
  step.set_generation(loader.generation);
  if (step.step() == ChangeTables::COMMIT) {
    plans_.at(format("{}", loader.load)).commit_proposed = true;
  }
  proposed_.push_back(step);
  TablesOf(node).Propose(
      std::move(step), std::nullopt,
      [this, &node, load = loader.load, next = loader.next](const raft::ProposeResult& result) {
        if (!node.dying()) OnStep(load, next, result);
      });
}

void MailTables::OnStep(uint64_t load, size_t step, const raft::ProposeResult& result) {
  const auto found = loaders_.find(load);
  if (found == loaders_.end() || found->second.next != step) return;
  Loader& loader = found->second;
  loader.retry_at = shared_.loop.now();
  if (result.index == raft::LogIndex{}) return;
  if (result.status.ok() && step == 0) loader.generation = result.index;
  if (result.status.ok() && loader.steps[step].step() == ChangeTables::COMMIT) {
    plans_.at(format("{}", load)).acknowledged = true;
    ++counts_.loads;
  }
  if (!result.status.ok() || ++loader.next == loader.steps.size()) loaders_.erase(found);
}

void MailTables::Increment(HostNode& node) {
  const auto found = TablesOf(node).reader().Find(kCounterTable, "", "n");
  if (!found.ok()) return;
  const uint64_t version = found->row ? found->row->version : 0;
  node::TableBatch batch;
  batch.Expect(kCounterTable, "", "n", version);
  batch.Put(kCounterTable, "", "n", format("after {}", version));
  TablesOf(node).Write(std::move(batch), [this, &node, version](const auto& written) {
    if (node.dying()) return;
    counts_.conflicts += absl::IsAborted(written.status());
    if (!written.ok()) return;
    ++counts_.increments;
    acknowledged_version_ = std::max(acknowledged_version_, *written);
    if (replaced_versions_.insert(version).second) return;
    shared_.checker.Fail(format("version {} of the counter was replaced twice", version));
  });
}

void MailTables::ReadCurrent(HostNode& node) {
  TablesOf(node).ReadCurrent(
      [this, &node, life = node.life(), wanted = acknowledged_version_](const absl::Status& may) {
        if (!may.ok() || node.life() != life || !TakesTableCalls(node)) return;
        const auto found = TablesOf(node).reader().Find(kCounterTable, "", "n");
        if (!found.ok()) return;
        ++counts_.current_reads;
        const uint64_t version = found->row ? found->row->version : 0;
        if (version >= wanted) return;
        shared_.checker.Fail(format("node {} reads version {} as current; {} was acknowledged",
                                    node.id().value(), version, wanted));
      });
}

void MailTables::Watch(HostNode& node) {
  Cache& cache = caches_[node.id()];
  if (cache.watch != nullptr && cache.life == node.life()) return;
  cache = {node.life(), {}, nullptr};
  cache.watch = TablesOf(node).Watch(
      kLoadedTable,
      [this, id = node.id()](const node::TableUpdate& update) { OnUpdate(id, update); });
}

void MailTables::OnUpdate(NodeId node, const node::TableUpdate& update) {
  Cache& cache = caches_.at(node);
  counts_.snapshots += update.reset && cache.watch != nullptr && !update.rows.empty();
  if (update.reset) cache.lists.clear();
  for (const std::string& list : update.cleared_lists) cache.lists.erase(list);
  for (const node::TableUpdate::Row& row : update.rows) {
    cache.lists[row.list][row.key] = row.value.value_or("deleted");
  }
  for (const char* const list : kCheckedLists) {
    if (cache.lists.contains(list)) CheckList(node, list, cache.lists.at(list));
  }
}

void MailTables::CheckLists(HostNode& node) {
  for (const char* const list : kCheckedLists) {
    const absl::StatusOr<node::TablePage> page =
        TablesOf(node).reader().Scan(kLoadedTable, list, {});
    if (!page.ok() || !page->list) continue;
    Rows rows;
    for (const node::TableRow& row : page->rows) rows[row.key] = row.value;
    CheckList(node.id(), list, rows);
  }
}

void MailTables::CheckList(NodeId node, const std::string& list, const Rows& rows) {
  const std::string load = rows.empty() ? "none" : rows.begin()->second;
  const auto plan = plans_.find(load);
  if (plan != plans_.end() && plan->second.commit_proposed && plan->second.lists.contains(list) &&
      plan->second.lists.at(list) == rows) {
    return;
  }
  shared_.checker.Fail(
      format("node {} shows {} rows in list {}, which are not a whole committed load (first: {})",
             node.value(), rows.size(), list, load));
}

std::string MailTables::UnsettledAt(HostNode& node, const Rows& stored) const {
  namespace table_rows = node::table_rows;
  uint64_t rows = 0;
  uint64_t counted = 0;
  for (const auto& [key, value] : stored) {
    if (key.starts_with(table_rows::kLoadPrefix) || key.starts_with(table_rows::kStagedPrefix) ||
        key.starts_with(table_rows::kUnusedPrefix)) {
      return "a load or its old rows remain";
    }
    rows += key.starts_with(table_rows::kRowPrefix);
    if (key.starts_with(table_rows::kHeadPrefix)) {
      counted += table_rows::ListHead::Decode(value).rows;
    }
  }
  if (rows != counted) return format("{} rows are stored, and the lists count {}", rows, counted);
  const node::TableReader& reader = TablesOf(node).reader();
  std::map<std::string, Rows> lists;
  const absl::Status read = reader.ForEachList(kLoadedTable, [&](const node::TableList& list) {
    return reader.ForEachRow(kLoadedTable, list.name, [&](const node::TableRow& row) {
      lists[list.name][row.key] = row.value;
      return absl::OkStatus();
    });
  });
  if (!read.ok()) return read.ToString();
  for (const auto& [load, plan] : plans_) {
    for (const auto& [list, its_rows] : plan.lists) {
      if (plan.acknowledged && !lists.contains(list)) return format("load {} lacks {}", load, list);
    }
  }
  const auto cache = caches_.find(node.id());
  const bool is_watched = cache != caches_.end() && cache->second.life == node.life();
  return is_watched && cache->second.lists != lists ? "the watcher's cache differs" : "";
}

std::string MailTables::Unsettled() const {
  std::string all;
  std::optional<Rows> first;
  for (const auto& node : nodes_) {
    if (!node->running() || node->retired()) continue;
    const Rows stored = StoredTableRows(*node);
    if (!first) first = stored;
    const std::string what =
        stored == *first ? UnsettledAt(*node, stored) : "they differ from those of the first node";
    if (!what.empty()) all += format("\n  tables of node {}: {}", node->id().value(), what);
  }
  return all;
}

}  // namespace holdfast::raft_test
