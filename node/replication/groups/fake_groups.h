// node/replication/groups/fake_groups.h
// FakeGroups is a test double for Groups. Proposals and reads stay pending until the test answers
// them, and the test sets leaders and statuses. To answer at once, override a method.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "node/replication/groups/groups.h"

namespace holdfast::node {

class FakeGroups : public Groups {
 public:
  struct Offered {
    GroupId group;
    raft::Proposal proposal;
    raft::ProposeCallback done;
    absl::Duration until;
    bool here = false;  // Proposed by ProposeEncodedHere().
  };
  struct AskedRead {
    GroupId group;
    raft::ReadCallback done;
    raft::PointCallback confirmed;
  };

  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration until,
                      raft::ProposeCallback done) override {
    proposals.push_back({group, std::move(proposal), std::move(done), until, false});
  }
  void ProposeEncodedHere(GroupId group, raft::Proposal proposal,
                          raft::ProposeCallback done) override {
    proposals.push_back(
        {group, std::move(proposal), std::move(done), absl::InfiniteDuration(), true});
  }
  // Answers the oldest proposal.
  void Answer(absl::Status status, raft::LogIndex index = {}) {
    const raft::ProposeCallback done = std::move(proposals.front().done);
    proposals.pop_front();
    done({std::move(status), index, 1});
  }

  void Read(GroupId group, raft::ReadCallback done, raft::PointCallback confirmed) override {
    reads.push_back({group, std::move(done), std::move(confirmed)});
  }
  void AnswerRead(const absl::StatusOr<raft::ReadPoint>& point) {
    const raft::ReadCallback done = std::move(reads.front().done);
    reads.pop_front();
    done(point);
  }

  // Answers at once from `left`. A group that is not in it has not lost its leader.
  void LeaveTerm(GroupId group, raft::LeaveCallback done) override {
    const auto found = left.find(group);
    if (found == left.end()) return done(absl::FailedPreconditionError("the leader is not lost"));
    statuses[group].left_term = true;
    done(found->second);
  }
  absl::StatusOr<std::vector<raft::Entry>> Entries(GroupId group, raft::LogIndex low,
                                                   raft::LogIndex high,
                                                   uint64_t /*bytes_max*/) const override {
    const auto found = logs.find(group);
    if (found == logs.end()) return absl::OutOfRangeError("not in the log");
    std::vector<raft::Entry> entries;
    for (const raft::Entry& entry : found->second) {
      if (entry.index >= low && entry.index < high) entries.push_back(entry);
    }
    return entries;
  }

  KnownLeader LeaderOf(GroupId group) const override {
    const auto found = leaders.find(group);
    return found == leaders.end() ? leader : found->second;
  }
  std::optional<raft::GroupStatus> Status(GroupId group) const override {
    const auto found = statuses.find(group);
    if (found == statuses.end()) return std::nullopt;
    return found->second;
  }
  std::vector<raft::GroupStatus> Statuses() const override {
    std::vector<raft::GroupStatus> all;
    for (const auto& [group, status] : statuses) all.push_back(status);
    return all;
  }
  std::unique_ptr<raft::StateReader> Rows(GroupId /*group*/) const override { return nullptr; }

  std::deque<Offered> proposals;
  std::deque<AskedRead> reads;
  KnownLeader leader;  // The default for groups that are not in `leaders`.
  std::map<GroupId, KnownLeader> leaders;
  std::map<GroupId, raft::GroupStatus> statuses;
  std::map<GroupId, raft::LeftTerm> left;
  std::map<GroupId, std::vector<raft::Entry>> logs;
};

}  // namespace holdfast::node
