// tests/sim/mail_tables.h
// MailTables uses the replicated tables while everything else happens. It
// runs concurrent loads of the same lists and increments a counter by
// compare-and-set. Each command goes to any node. Commands are repeated, also long afterwards, and
// some loads are abandoned or left unfinished.
//
//   lists     on any node at any time, and in each watcher's cache, a list has all rows of exactly
//             one load, whose commit was proposed
//   counter   no two increments of the same version succeed
//   reads     ReadCurrent() sees every increment that was acknowledged before
//   the end   all nodes have equal rows, and equal caches; each acknowledged load has switched all
//             its lists; no load and no unused row is left
//
// Threads: one. Lifetime: outlives the nodes' lives.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"
#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

class MailTables {
 public:
  struct Counts {
    uint64_t loads = 0;      // Whose commit was acknowledged.
    uint64_t abandoned = 0;  // Or left unfinished.
    uint64_t snapshots = 0;  // That a watcher was told of, with rows.
    uint64_t increments = 0;
    uint64_t conflicts = 0;  // Of increments.
    uint64_t current_reads = 0;
  };

  // With `loses_rows`, loads leave out a row, which the checks must find.
  MailTables(const SimShared& shared, uint64_t seed, std::vector<std::unique_ptr<HostNode>>& nodes,
             bool loses_rows)
      : shared_(shared), rng_(seed), nodes_(nodes), loses_rows_(loses_rows) {}

  // Acts until Finish().
  void Begin();
  void Finish() { finished_ = true; }
  // What is not so yet.
  std::string Unsettled() const;
  const Counts& counts() const { return counts_; }

 private:
  using Rows = std::map<std::string, std::string>;
  struct Plan {
    std::map<std::string, Rows> lists;
    bool commit_proposed = false;
    bool acknowledged = false;
  };
  struct Loader {
    uint64_t load = 0;
    std::vector<command::ChangeTables> steps;
    size_t next = 0;
    uint64_t generation = 0;
    absl::Duration retry_at;
  };
  struct Cache {
    uint64_t life = 0;
    std::map<std::string, Rows> lists;
    node::TableWatch watch;
  };

  static node::TableStore& TablesOf(HostNode& node);
  HostNode* AnyRunning();
  void Act();
  Loader PlanLoad();
  void Drive(Loader& loader, HostNode& node);
  void OnStep(uint64_t load, size_t step, const raft::ProposeResult& result);
  void Increment(HostNode& node);
  void ReadCurrent(HostNode& node);
  void Watch(HostNode& node);
  void OnUpdate(NodeId node, const node::TableUpdate& update);
  void CheckLists(HostNode& node);
  void CheckList(NodeId node, const std::string& list, const Rows& rows);
  std::string UnsettledAt(HostNode& node, const Rows& stored) const;

  const SimShared shared_;
  Random rng_;
  std::vector<std::unique_ptr<HostNode>>& nodes_;
  const bool loses_rows_;
  bool finished_ = false;
  std::map<std::string, Plan> plans_;  // By the value of their rows: the number of the load.
  std::map<uint64_t, Loader> loaders_;
  std::vector<command::ChangeTables> proposed_;
  std::map<NodeId, Cache> caches_;
  std::set<uint64_t> replaced_versions_;  // Of the counter.
  uint64_t acknowledged_version_ = 0;
  Counts counts_;
};

}  // namespace holdfast::raft_test
