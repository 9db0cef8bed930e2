// node/replication/records/applying_groups.h
// For tests: a control group that applies proposals immediately.
// Threads: one.
#pragma once

#include <gtest/gtest.h>

#include <memory>

#include "node/replication/control/control_state.h"
#include "node/replication/control/control_tables.h"
#include "node/replication/control/records.h"
#include "node/replication/groups/fake_groups.h"
#include "proto/command.pb.h"

namespace holdfast::node {

class ApplyingGroups final : public FakeGroups {
 public:
  explicit ApplyingGroups(RecordHolder& records) : records_(records) {}

  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration,
                      raft::ProposeCallback done) override {
    EXPECT_EQ(group, kControlGroup);
    command::Command command;
    EXPECT_TRUE(command.ParseFromString(proposal.command));
    last = command.set_records();
    ControlState state(tables_);
    const ControlResult result = state.Apply(command, ++index_);
    records_.Publish(std::make_shared<const RecordSnapshot>(state.Records()));
    done({result.verdict == ControlVerdict::kApplied ? absl::OkStatus()
                                                     : absl::AbortedError("changed"),
          raft::LogIndex{}, 1});
  }

  command::SetRecords last;

 private:
  RecordHolder& records_;
  MemoryControlTables tables_;
  int64_t index_ = 0;
};

}  // namespace holdfast::node
