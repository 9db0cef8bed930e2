// node/replication/tables/fake_tables.h
// FakeTables is a real TableStore for tests, over a control group of one node in memory. Proposals
// are applied inside the call, and Read() runs its job there too.
// Threads: one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/context.h"
#include "node/replication/control/control_tables.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/features.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/peers/fake_peers.h"
#include "node/replication/tables/table_store.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class FakeTables : public FakeGroups {
 public:
  explicit FakeTables(const TableStore::Options& options = {})
      : store({.groups = *this,
               .peers = peers,
               .clock = clock,
               .self = NodeId{1},
               .reads = &inline_reads},
              options) {
    level.Agree(kMinimumLevel);
    leader = {NodeId{1}, true};
    statuses[kControlGroup].leader = NodeId{1};
    statuses[kControlGroup].leading = true;
  }

  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration /*until*/,
                      raft::ProposeCallback done) override {
    ProposeEncodedHere(group, std::move(proposal), std::move(done));
  }
  void ProposeEncodedHere(GroupId /*group*/, raft::Proposal proposal,
                          raft::ProposeCallback done) override {
    if (!refusal.ok()) return done({refusal});
    command::Command command;
    HOLDFAST_CHECK(command.ParseFromString(proposal.command) && command.has_change_tables());
    const raft::ProposeResult result = Apply(command.change_tables());
    done(loses_answer() ? raft::ProposeResult{absl::DeadlineExceededError("no answer")} : result);
  }
  // Appends a command to the log and applies it.
  raft::ProposeResult Apply(const command::ChangeTables& change) {
    const raft::LogIndex index = ++statuses[kControlGroup].applied;
    const absl::StatusOr<bool> changed = store.Apply(change, index, rows);
    if (changed.value_or(false) && change.has_audit()) audit.push_back(change.audit());
    store.OnCommitted(index, rows);
    if (polls) store.ReadCurrent([](const absl::Status&) {});
    return {changed.status(), index, 1};
  }

  void Read(GroupId group, raft::ReadCallback done, raft::PointCallback confirmed) override {
    if (holds_reads) return FakeGroups::Read(group, std::move(done), std::move(confirmed));
    if (!refusal.ok()) return done(refusal);
    done(raft::ReadPoint{statuses[kControlGroup].applied, clock.SinceBoot()});
  }
  std::unique_ptr<raft::StateReader> Rows(GroupId /*group*/) const override {
    return std::make_unique<Reader>(*this);
  }

  // If not OK, the answer to all proposals and read index requests.
  absl::Status refusal;
  // Whether the proposer of a command that was just applied hears that the outcome is unknown.
  std::function<bool()> loses_answer = [] { return false; };
  // Read index requests wait for AnswerRead().
  bool holds_reads = false;
  // Each command renews the confirmation that CheckCurrent() needs, as store.Tick() would.
  bool polls = true;
  // Called before each read of a TableReader.
  std::function<void()> before_read = [] {};
  std::vector<command::Audit> audit;

  MemoryControlTables rows;
  ManualClock clock{absl::FromUnixSeconds(1'800'000'000)};
  FakePeers peers;
  FeatureLevel level{kBuildLevels, [](const absl::Status&) {}};
  InlineContext inline_reads;
  TableStore store;

 private:
  class Reader final : public raft::StateReader {
   public:
    explicit Reader(const FakeTables& fake) : fake_(fake) {}

    absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
      fake_.before_read();
      return fake_.rows.Get(key);
    }
    absl::StatusOr<raft::ScanEnd> Scan(std::string_view from, std::string_view to, size_t rows_max,
                                       const Visitor& visitor) const override {
      fake_.before_read();
      raft::ScanEnd end{0, true};
      fake_.rows.Scan("", from, [&](std::string_view key, std::string_view value) {
        if (!to.empty() && key >= to) return false;
        end.complete = end.rows < rows_max;
        if (!end.complete) return false;
        ++end.rows;
        return end.complete = visitor(key, value);
      });
      return end;
    }

   private:
    const FakeTables& fake_;
  };
};

}  // namespace holdfast::node
