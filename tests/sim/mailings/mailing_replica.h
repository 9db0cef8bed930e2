// tests/sim/mailings/mailing_replica.h
// A node of the simulation of mailings, and the observer that checks what its groups apply.
// Threads: the simulation's one.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "base/text.h"
#include "node/bulk/expansion/mailing_duties.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/command_codec.h"
#include "queue/state/mailing_status.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"
#include "tests/sim/host_node.h"

namespace holdfast::raft_test {

inline constexpr uint32_t kMailingGroups = 3;
inline constexpr char kSimCampaign[] = "Z000000000000001";

// These make the checks fail, to show that they can.
enum class MailingFault { kNone, kSnapshotsWithoutTemplates, kNoCopiesOfState };

struct MailingCoverage {
  uint64_t snapshots = 0;  // With waiting recipients.
  uint64_t expanded = 0;
  uint64_t refused_intents = 0;
  uint64_t in_doubt = 0;
  uint64_t recorded_cancellations = 0;
  uint64_t damaged_batches = 0;
  std::map<queue::RecipientEnd, uint64_t> ends;
};

inline std::string TemplateChunkOf(std::string_view mailing, uint32_t ordinal) {
  return format("<{} {:-<200}>", mailing, ordinal);
}

inline std::vector<queue::BodyRef> MailingBodiesOf(const raft::CommittedEntry& entry) {
  std::vector<queue::BodyRef> bodies;
  for (const raft::BodyRef& body : entry.bodies) {
    bodies.push_back({body.key.index, body.key.term, body.key.ordinal, body.bytes, body.crc32c});
  }
  return bodies;
}

// Follows the logs from outside, on replicas of its own.
class MailingAccount {
 public:
  struct Tally {
    std::set<std::string> queued;
    std::set<std::string> ended;
    std::map<queue::RecipientEnd, uint64_t> ends;
    uint64_t summaries = 0;
  };

  MailingAccount(HostChecker& checker, MailingCoverage& coverage)
      : checker_(checker), coverage_(coverage) {
    for (uint32_t i = 1; i <= kMailingGroups; ++i) readers_.push_back(&groups_[GroupId(i)].rows);
  }

  void OnApplied(GroupId id, const raft::CommittedEntry& entry, const command::Command& command) {
    Group& group = groups_.at(id);
    if (entry.index <= group.last) return;
    group.last = entry.index;
    const queue::ApplyResult result = queue::QueueState().Apply(entry.index, entry.term, command,
                                                                MailingBodiesOf(entry), group.rows);
    for (const queue::BodyRef& body : result.ended_bodies) {
      checker_.OnEnded({id, body.index, body.term, body.ordinal}, entry.index);
    }
    for (const queue::Event& event : result.events) {
      if (const auto* accepted = std::get_if<queue::MessageAccepted>(&event)) {
        OnAccepted(*queue::ReadMessage(group.rows, accepted->message.queue_id), command,
                   accepted->message.queue_id);
      } else if (const auto* ended = std::get_if<queue::RecipientFinal>(&event)) {
        OnEnded(*ended);
      } else if (const auto* opened = std::get_if<queue::IntentOpened>(&event)) {
        CheckIntent(group.rows, opened->key.queue_id, command.intents().intents(0).stamped_us());
      } else if (const auto* refused = std::get_if<queue::IntentRefused>(&event)) {
        coverage_.refused_intents += Message(refused->why).starts_with("the mailing") ? 1 : 0;
      }
    }
  }

  const queue::MemoryTables& rows(GroupId group) const { return groups_.at(group).rows; }
  queue::GroupReaders readers() const { return readers_; }
  Tally& TallyOf(const std::string& mailing) { return tallies_[mailing]; }

 private:
  struct Group {
    queue::MemoryTables rows;
    raft::LogIndex last = 0;
  };

  void OnAccepted(const queue::rows::MessageRow& message, const command::Command& command,
                  const queue::QueueId& id) {
    const command::Envelope& envelope = message.envelope();
    if (envelope.is_notice()) {
      ++tallies_[command.mailing().id()].summaries;
      return;
    }
    mailing_of_[id] = envelope.mailing();
    coverage_.expanded += envelope.has_variables() ? 1 : 0;
    if (!tallies_[envelope.mailing()].queued.insert(envelope.recipients(0).address()).second) {
      checker_.Fail("a recipient is expanded twice");
    }
  }

  void OnEnded(const queue::RecipientFinal& event) {
    if (event.message.is_notice) return;
    Tally& tally = tallies_[mailing_of_.at(event.message.queue_id)];
    if (!tally.ended.insert(event.address).second) checker_.Fail("a recipient ends twice");
    ++tally.ends[event.end];
    ++coverage_.ends[event.end];
  }

  void CheckIntent(const queue::TablesReader& rows, const queue::QueueId& message, int64_t now_us) {
    const auto mailing = mailing_of_.find(message);
    if (mailing == mailing_of_.end()) return;
    const command::MailingState state =
        *queue::ReadMailingState(rows, *queue::QueueId::Parse(mailing->second));
    if (state.phase() != command::MailingState::RUNNING ||
        (state.not_after_us() != 0 && now_us >= state.not_after_us())) {
      checker_.Fail("a stopped mailing gets an intent");
    }
  }

  HostChecker& checker_;
  MailingCoverage& coverage_;
  std::map<GroupId, Group> groups_;
  std::vector<const queue::TablesReader*> readers_;
  std::map<queue::QueueId, std::string> mailing_of_;
  std::map<std::string, Tally> tallies_;
};

struct MailingWorld {
  MailingAccount& account;
  MailingCoverage& coverage;
  MailingFault fault;
  // Offers a proposal to whoever leads the group, a moment later.
  std::function<void(GroupId, raft::Proposal)> forward;
  std::function<std::string()> next_id;
};

class MailingMachine final : public raft::StateMachine {
 public:
  MailingMachine(HostNode& node, GroupId group, const MailingWorld& world)
      : node_(node), group_(group), world_(world) {}

  absl::Status Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) override {
    const command::Command command = *queue::DecodeCommand(entry.command);
    world_.account.OnApplied(group_, entry, command);
    node::GroupTables tables(batch);
    const queue::ApplyResult result =
        queue::QueueState().Apply(entry.index, entry.term, command, MailingBodiesOf(entry), tables);
    for (const queue::BodyRef& body : result.ended_bodies) {
      batch.DeleteBody({group_, body.index, body.term, body.ordinal});
    }
    return result.verdict;
  }
  void OnCommitted(raft::LogIndex) override {}
  void OnLeaderChange(bool, raft::Term) override {}
  absl::Status LiveBodies(const raft::StateReader& rows, const BodyVisitor& visit) const override {
    const size_t chunk_bytes = TemplateChunkOf(kSimCampaign, 0).size();
    return queue::VisitRowBodies(node::GroupReader(rows), [&](const queue::BodyRef& body) {
      if (world_.fault == MailingFault::kSnapshotsWithoutTemplates && body.bytes == chunk_bytes) {
        return true;
      }
      return visit({{group_, body.index, body.term, body.ordinal}, body.bytes, body.crc32c});
    });
  }
  void OnSnapshotInstalled(raft::LogIndex) override {
    const auto totals = queue::ReadTotals(node::GroupReader(*node_.store().Reader(group_)));
    world_.coverage.snapshots += totals.ok() && totals->recipients() > 0 ? 1 : 0;
  }

 private:
  HostNode& node_;
  const GroupId group_;
  const MailingWorld& world_;
};

class MailingReplica final : public NodeInside, public node::FakeGroups {
 public:
  MailingReplica(HostNode& node, const MailingWorld& world) : node_(node), world_(world) {
    // Group 0 gets no commands.
    for (uint32_t i = 0; i <= kMailingGroups; ++i) machines_.emplace_back(node, GroupId(i), world);
    level_.Agree(node::kMinimumLevel);
    health_.disk().BeginLook();
    health_.disk().EndLook(uint64_t{1} << 40, 0);
  }

  raft::StateMachine& Machine(GroupId group) override { return machines_.at(group.value()); }
  void Tick() override {
    if (!duties_) {
      env_.emplace(node::TestEnv(*this, node_.apply_context(), health_, level_, policy_,
                                 node_.clock(), "relay.test", kMailingGroups));
      duties_.emplace(
          node::MailingDuties::Parts{*env_, node_.host(), node_.store(), world_.next_id});
    }
    env_->duties.Tick();
  }

 private:
  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration,
                      raft::ProposeCallback done) override {
    const bool is_lost = world_.fault == MailingFault::kNoCopiesOfState &&
                         queue::DecodeCommand(proposal.command)->mailing().has_copy();
    if (LeaderOf(group).here && !is_lost) {
      return node_.host().Propose(group, std::move(proposal), std::move(done));
    }
    if (!is_lost) world_.forward(group, std::move(proposal));
    done({absl::DeadlineExceededError("the answer was lost")});
  }
  node::KnownLeader LeaderOf(GroupId group) const override {
    const raft::Leadership known = node_.host().LeadershipOf(group);
    return {known.leader, known.leading};
  }
  std::unique_ptr<raft::StateReader> Rows(GroupId group) const override {
    return node_.store().Reader(group);
  }

  HostNode& node_;
  const MailingWorld& world_;
  std::deque<MailingMachine> machines_;
  node::LeaderTable led_{kMailingGroups};
  node::NodeHealth health_{led_, 0};
  node::FeatureLevel level_{node::kBuildLevels, nullptr};
  node::PolicyHolder policy_;
  std::optional<node::NodeEnv> env_;
  std::optional<node::MailingDuties> duties_;
};

// One node's committed rows of all groups.
class MailingNodeRows {
 public:
  explicit MailingNodeRows(HostNode& node) {
    for (uint32_t i = 1; i <= kMailingGroups; ++i) {
      states_.push_back(node.store().Reader(GroupId(i)));
      all_.push_back(&readers_.emplace_back(*states_.back()));
    }
  }
  const queue::TablesReader& Of(GroupId group) const { return *all_[group.value() - 1]; }
  queue::GroupReaders all() const { return all_; }

 private:
  std::vector<std::unique_ptr<raft::StateReader>> states_;
  std::deque<node::GroupReader> readers_;
  std::vector<const queue::TablesReader*> all_;
};

}  // namespace holdfast::raft_test
