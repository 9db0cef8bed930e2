// Kept copies under crashes, cut links, leader changes and snapshots. Hosts, stores, the queue's
// state machine, CopySweeper and the steps of redelivery jobs are the product's. A workload stands
// in for clients, delivery and the operator, and builds its commands from any node's rows, however
// old they are.
//
//   content   whoever delivers a message or a redelivery has the original bytes
//   jobs      a job queues each copy at most once, and every copy that outlives the job, unless
//             another job has queued it (from state version 4)
//   expiry    no copy expires early, and none stays beyond its time
//   the end   all nodes have equal rows, the bytes of every copy, and no other body
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>

#include "base/log.h"
#include "base/text.h"
#include "node/backup_mx/kept/copy_sweeper.h"
#include "node/backup_mx/kept/redelivery.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/fake_groups.h"
#include "node/replication/groups/group_tables.h"
#include "queue/queue_view.h"
#include "queue/state/command_codec.h"
#include "queue/state/dead_letters.h"
#include "queue/state/invariants.h"
#include "queue/state/memory_tables.h"
#include "queue/state/queue_state.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"
#include "tests/sim/host_network.h"
#include "tests/sim/host_node.h"

namespace holdfast::raft_test {
namespace {

constexpr GroupId kKeptGroup{1};
constexpr uint32_t kBriefSeconds = 5;
constexpr uint32_t kLongSeconds = 86'400;

// A message's content follows from its Message-ID.
std::string KeptContentOf(const std::string& message_id) {
  return format("<{:-<300}>", message_id);
}

std::vector<queue::BodyRef> QueueBodiesOf(const raft::CommittedEntry& entry) {
  std::vector<queue::BodyRef> bodies;
  for (const raft::BodyRef& body : entry.bodies) {
    bodies.push_back({body.key.index, body.key.term, body.key.ordinal, body.bytes, body.crc32c});
  }
  return bodies;
}

struct KeptCounts {
  uint64_t snapshots = 0;  // With copies.
  uint64_t redelivered = 0;
  uint64_t repeated_steps = 0;
  uint64_t copies_left = 0;
  uint64_t dead_letters = 0;  // Left, on each node.
  std::map<command::DropCopies::Cause, uint64_t> drops;
};

// Follows the log from outside, on a replica of its own.
class KeptAccount {
 public:
  KeptAccount(HostChecker& checker, KeptCounts& counts) : checker_(checker), counts_(counts) {}

  void OnApplied(const raft::CommittedEntry& entry, const command::Command& command,
                 absl::Time now) {
    if (entry.index <= last_) return;
    last_ = entry.index;
    const command::KeptCopies& kept = command.kept_copies();
    if (kept.has_drop()) CheckDrop(kept.drop(), now);
    const queue::ApplyResult result =
        queue::QueueState().Apply(entry.index, entry.term, command, QueueBodiesOf(entry), rows_);
    for (const queue::BodyRef& body : result.ended_bodies) {
      checker_.OnEnded({kKeptGroup, body.index, body.term, body.ordinal}, entry.index);
    }
    if (!result.verdict.ok()) {
      counts_.repeated_steps += kept.has_redeliver() ? 1 : 0;
    } else if (kept.has_begin()) {
      jobs_[kept.begin().job()].due = Copies();
    } else if (kept.has_redeliver()) {
      OnRedeliver(kept.redeliver());
    } else if (kept.has_drop()) {
      ++counts_.drops[kept.drop().cause()];
    }
  }

  std::set<queue::CopyKey> Copies() const {
    std::set<queue::CopyKey> copies;
    for (const auto& [key, value] : rows_.rows()) {
      if (const auto copy = queue::DecodeCopyKey(key)) copies.insert(*copy);
    }
    return copies;
  }
  const queue::MemoryTables& rows() const { return rows_; }

 private:
  struct Job {
    std::set<queue::CopyKey> due;
    std::set<queue::CopyKey> queued;
  };

  void CheckDrop(const command::DropCopies& drop, absl::Time now) {
    for (const command::CopyId& id : drop.copies()) {
      const auto copy = queue::ReadCopy(rows_, *queue::FromCommand(id));
      if (!copy.ok() || drop.cause() != command::DropCopies::EXPIRED) continue;
      const absl::Duration age = now - absl::FromUnixMicros(id.ended_us());
      if (age < absl::Seconds(copy->keep_seconds())) checker_.Fail("a copy expires early");
    }
  }

  void OnRedeliver(const command::Redeliver& redeliver) {
    Job& job = jobs_.at(redeliver.job());
    for (const command::Enqueue& enqueue : redeliver.messages()) {
      queue::CopyKey source = *queue::FromCommand(enqueue.envelope().redelivery().source());
      for (const command::Recipient& recipient : enqueue.envelope().recipients()) {
        source.address = recipient.address();
        if (!job.queued.insert(source).second) checker_.Fail("a job queues a copy twice");
        ++counts_.redelivered;
      }
    }
    if (!redeliver.done()) return;
    for (const queue::CopyKey& copy : Copies()) {
      if (!job.due.contains(copy) || job.queued.contains(copy)) continue;
      const queue::rows::CopyRow row = *queue::ReadCopy(rows_, copy);
      if (row.redelivered_as().empty() && row.linked_us() == 0) checker_.Fail("a job skips a copy");
    }
  }

  HostChecker& checker_;
  KeptCounts& counts_;
  queue::MemoryTables rows_;
  raft::LogIndex last_ = 0;
  std::map<std::string, Job> jobs_;
};

class KeptReplica final : public NodeInside, private raft::StateMachine, public node::FakeGroups {
 public:
  // With `forgets_copies`, snapshots leave out the bodies of copies, which the checks must find.
  KeptReplica(HostNode& node, KeptAccount& account, KeptCounts& counts, bool forgets_copies)
      : node_(node),
        account_(account),
        counts_(counts),
        forgets_copies_(forgets_copies),
        env_(node::TestEnv(*this, node.apply_context(), health_, level_, node.clock(), policy_, 1)),
        sweeper_(env_) {
    level_.Agree(node::kMinimumLevel);
  }

  raft::StateMachine& Machine(GroupId) override { return *this; }  // Group 0 gets no commands.
  void Tick() override { env_.duties.Tick(); }
  void SetFreeBytes(uint64_t bytes) {
    health_.disk().BeginLook();
    health_.disk().EndLook(bytes, 0);
  }

 private:
  absl::Status Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) override {
    const command::Command command = *queue::DecodeCommand(entry.command);
    account_.OnApplied(entry, command, node_.clock().Now() + absl::Seconds(3));  // Clocks differ.
    node::GroupTables tables(batch);
    const queue::ApplyResult result =
        queue::QueueState().Apply(entry.index, entry.term, command, QueueBodiesOf(entry), tables);
    for (const queue::BodyRef& body : result.ended_bodies) {
      batch.DeleteBody({kKeptGroup, body.index, body.term, body.ordinal});
    }
    return result.verdict;
  }
  void OnCommitted(raft::LogIndex) override {}
  void OnLeaderChange(bool, raft::Term) override {}
  absl::Status LiveBodies(const raft::StateReader& rows, const BodyVisitor& visit) const override {
    const node::GroupReader reader(rows);
    return queue::VisitRowBodies(reader, [&](const queue::BodyRef& body) {
      if (forgets_copies_ && queue::ReadSharedContent(reader, queue::ToRow(body)).ok()) return true;
      return visit({{kKeptGroup, body.index, body.term, body.ordinal}, body.bytes, body.crc32c});
    });
  }
  void OnSnapshotInstalled(raft::LogIndex) override {
    const auto totals = queue::ReadKeptTotals(node::GroupReader(*Rows(kKeptGroup)));
    counts_.snapshots += totals.ok() && totals->periods_size() > 0 ? 1 : 0;
  }

  void ProposeEncoded(GroupId group, raft::Proposal proposal, absl::Duration,
                      raft::ProposeCallback done) override {
    node_.host().Propose(group, std::move(proposal), std::move(done));
  }
  node::KnownLeader LeaderOf(GroupId group) const override {
    const raft::Leadership known = node_.host().LeadershipOf(group);
    return {known.leader, known.leading};
  }
  std::unique_ptr<raft::StateReader> Rows(GroupId group) const override {
    return node_.store().Reader(group);
  }

  HostNode& node_;
  KeptAccount& account_;
  KeptCounts& counts_;
  const bool forgets_copies_;
  node::LeaderTable led_{1};
  node::NodeHealth health_{led_, 0};
  node::FeatureLevel level_{node::kBuildLevels, nullptr};
  node::PolicyHolder policy_;
  const node::NodeEnv env_;
  node::CopySweeper sweeper_;
};

class KeptSim {
 public:
  KeptSim(uint64_t seed, KeptCounts& counts, bool forgets_copies = false)
      : rng_(seed),
        upgrades_(seed % 2 == 0),
        counts_(counts),
        checker_(
            voters_, [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).durable(); },
            [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).disk().now(); },
            [this](NodeId id) -> raft::Store& { return NodeOf(id).store(); }),
        account_(checker_, counts) {
    nodes_ = network_.MakeNodes(voters_, 1, [this, forgets_copies](HostNode& node) {
      return std::make_unique<KeptReplica>(node, account_, counts_, forgets_copies);
    });
  }
  ~KeptSim() {
    for (const auto& node : nodes_) {
      if (node->running()) node->Crash();
    }
  }

  // Returns the first violation.
  std::string Run() {
    for (const auto& node : nodes_) node->Start();
    while (loop_.now() < absl::Seconds(40) && checker_.error().empty()) {
      RunFor(absl::Milliseconds(static_cast<int64_t>(rng_.Between(1, 50))));
      if (rng_.OneIn(50)) Disturb();
      Work();
    }
    network_.Mend();
    for (const auto& node : nodes_) {
      if (node->may_start()) node->Start();
      SetFreeBytes(*node, uint64_t{1} << 40);
    }
    RunFor(absl::Seconds(40));
    for (const auto& node : nodes_) {
      if (checker_.error().empty()) CheckSettled(*node);
    }
    counts_.copies_left += account_.Copies().size();
    return checker_.error();
  }

 private:
  HostNode& NodeOf(NodeId id) { return *nodes_[id.value() - 1]; }
  HostNode& AnyNode() { return *nodes_[rng_.Below(nodes_.size())]; }
  std::string NextId() { return queue::QueueId::FromParts(++ids_, 0, 0).ToString(); }

  void RunFor(absl::Duration time) {
    const absl::Duration end = loop_.now() + time;
    loop_.After(time, [] {});
    while (checker_.error().empty() && loop_.RunOne(end)) checker_.SetNow(loop_.now());
  }

  static void SetFreeBytes(HostNode& node, uint64_t bytes) {
    if (node.running()) static_cast<KeptReplica&>(node.inside()).SetFreeBytes(bytes);
  }

  void Disturb() {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const uint64_t kind = rng_.Below(6);
    if (kind == 0) return network_.CutOrMend();
    if (kind == 1) return SetFreeBytes(node, rng_.OneIn(2) ? 0 : uint64_t{1} << 40);
    if (kind < 4) return node.host().TransferLeadership(kKeptGroup, AnyNode().id());
    node.Crash();
    loop_.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(100, 4000))), [&node] {
      if (node.may_start()) node.Start();
    });
  }

  void Propose(command::Command command, const std::vector<raft::Body>& bodies = {}) {
    const std::string bytes = *queue::EncodeCommand(std::move(command));
    for (const auto& node : nodes_) {
      if (!node->running() || !node->host().LeadershipOf(kKeptGroup).leading) continue;
      node->host().Propose(kKeptGroup, {bytes, bodies}, [](const raft::ProposeResult&) {});
      node->AfterCall();
    }
  }

  void Work() {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const std::unique_ptr<raft::StateReader> state = node.store().Reader(kKeptGroup);
    const node::GroupReader rows(*state);
    command::Command command;
    const uint32_t version = upgrades_ && loop_.now() < absl::Seconds(10) ? queue::kKeptStateVersion
                                                                          : node::kMinimumLevel;
    if (*queue::ReadStateVersion(rows) < version) {
      command.mutable_raise_state_version()->set_version(version);
      return Propose(command);
    }
    if (node.host().LeadershipOf(kKeptGroup).leading) Deliver(node, rows);
    if (rng_.OneIn(4)) Submit(node.clock().Now());
    if (rng_.OneIn(3)) Step(rows, node.clock().Now());
    if (rng_.OneIn(100)) {
      command.mutable_kept_copies()->mutable_begin()->set_job(NextId());
      Propose(command);
    }
    if (rng_.OneIn(50)) {
      queue::rows::KeptTotalsRow::Period period;
      period.set_keep_seconds(kLongSeconds);
      Propose(queue::DropCommand(command::DropCopies::PURGED,
                                 queue::ListOldestCopies(rows, period, 0, INT64_MAX, 3)));
    }
  }

  void Submit(absl::Time now) {
    command::Command command;
    command::Enqueue& enqueue = *command.mutable_enqueue();
    enqueue.set_queue_id(NextId());
    enqueue.set_accepted_us(absl::ToUnixMicros(now));
    enqueue.set_body_count(2);
    command::Envelope& envelope = *enqueue.mutable_envelope();
    envelope.set_message_id(enqueue.queue_id());
    envelope.set_content_bytes(500'000);  // A round of eviction takes only a few.
    for (uint64_t number = rng_.Between(1, 6); number > 0; --number) {
      command::Recipient& recipient = *envelope.add_recipients();
      recipient.set_destination(format("d{}.test", rng_.Below(2)));
      recipient.set_address(format("r{}@{}", number, recipient.destination()));
    }
    const std::string content = KeptContentOf(envelope.message_id());
    Propose(command, {std::make_shared<const std::string>(content.substr(0, 100)),
                      std::make_shared<const std::string>(content.substr(100))});
  }

  template <typename Row>
  void CheckContent(HostNode& node, const Row& row) {
    std::string content;
    for (const queue::rows::BodyRefRow& ref : row.bodies()) {
      const auto body = node.store().ReadBody({kKeptGroup, ref.index(), ref.term(), ref.ordinal()});
      if (body.ok()) content += **body;
    }
    if (content == KeptContentOf(row.envelope().message_id())) return;
    checker_.Fail(
        format("node {} lacks the content of {}", node.id().value(), row.envelope().message_id()));
  }

  void Deliver(HostNode& node, const queue::TablesReader& rows) {
    command::Command command;
    const auto page = queue::ListMessages(rows, {}, node.clock().Now(), 20);
    for (const queue::MessageView& message : page->messages) {
      CheckContent(node, message.row);
      const queue::UnitView& unit = message.units[rng_.Below(message.units.size())];
      command::AttemptOutcome& outcome = *command.mutable_outcomes()->add_attempts();
      outcome.set_queue_id(message.queue_id.ToString());
      outcome.set_unit(unit.key.unit);
      outcome.set_ended_us(absl::ToUnixMicros(node.clock().Now()));
      for (const queue::rows::RecipientRow& row : unit.row.recipients()) {
        command::RecipientOutcome& one = *outcome.add_recipients();
        one.set_recipient(row.recipient());
        one.set_result(rng_.OneIn(8) ? command::RESULT_BOUNCED : command::RESULT_DELIVERED);
        if (!rng_.OneIn(8)) one.set_keep_seconds(rng_.OneIn(4) ? kBriefSeconds : kLongSeconds);
      }
    }
    if (command.has_outcomes()) Propose(command);
  }

  void Step(const queue::TablesReader& rows, absl::Time now) {
    for (const queue::QueueId& job : queue::ListRedeliveryJobs(rows)) {
      node::RedeliveryPlan plan{job, {}, std::nullopt};
      plan.selection.kind = node::MailSelection::Kind::kKept;
      plan.selection.domains = {"d0.test", "d1.test"};
      plan.selection.job = job.ToString();
      const auto command =
          node::NextRedelivery(rows, plan, *policy_.Current(), now, [this] { return NextId(); });
      if (command->has_value()) return Propose(**command);
    }
  }

  void CheckSettled(HostNode& node) {
    const queue::MemoryTables& rows = account_.rows();
    for (const std::string& finding : queue::CheckInvariants(rows)) checker_.Fail(finding);
    (void)node.store().WriteRows(kKeptGroup);  // A failure shows as different rows.
    const raft::SimGroup& stored = node.disk().now().groups.at(kKeptGroup);
    if (stored.current_rows() != rows.rows()) return checker_.Fail("the rows differ");
    for (const queue::CopyKey& key : account_.Copies()) {
      const queue::rows::CopyRow copy = *queue::ReadCopy(rows, key);
      counts_.dead_letters += copy.has_letter() ? 1 : 0;
      if (copy.keep_seconds() == kBriefSeconds) checker_.Fail("a copy has not expired");
      CheckContent(node, *queue::ReadSharedContent(rows, copy.content()));
    }
    size_t alive = 0;
    (void)queue::VisitRowBodies(rows, [&alive](const queue::BodyRef&) { return ++alive > 0; });
    if (stored.bodies.size() == alive) return;
    checker_.Fail(format("node {} stores {} bodies, and {} are needed", node.id().value(),
                         stored.bodies.size(), alive));
  }

  const std::vector<NodeId> voters_ = {NodeId(1), NodeId(2), NodeId(3)};
  Random rng_;
  const bool upgrades_;  // After ten seconds, to the state version with dead letters.
  KeptCounts& counts_;
  SimLoop loop_;
  SimTrace trace_{loop_, false};
  HostChecker checker_;
  KeptAccount account_;
  const SimShared shared_{loop_, trace_, rng_, checker_};
  HostNetwork network_{shared_};
  node::PolicyHolder policy_;
  uint64_t ids_ = 0;
  std::vector<std::unique_ptr<HostNode>> nodes_;
};

TEST(KeptSimTest, CopiesSurviveSnapshotsAndLeaderChanges) {
  SetLogLevel(LogLevel::kError);
  KeptCounts counts;
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    ASSERT_EQ(KeptSim(seed, counts).Run(), "") << "seed " << seed;
  }
  EXPECT_GT(counts.snapshots, 10u);
  EXPECT_GT(counts.redelivered, 1000u);
  EXPECT_GT(counts.repeated_steps, 10u);
  EXPECT_GT(counts.copies_left, 100u);
  EXPECT_GT(counts.dead_letters, 10u);
  EXPECT_EQ(counts.drops.size(), 3u);
}

TEST(KeptSimTest, FindsSnapshotsWithoutKeptBodies) {
  SetLogLevel(LogLevel::kError);
  KeptCounts counts;
  std::string error;
  // The copies of a snapshot may all have expired by the end.
  for (uint64_t seed = 1; seed <= 8 && error.empty(); ++seed) {
    error = KeptSim(seed, counts, /*forgets_copies=*/true).Run();
  }
  EXPECT_NE(error.find("lacks the content"), std::string::npos) << error;
}

}  // namespace
}  // namespace holdfast::raft_test
