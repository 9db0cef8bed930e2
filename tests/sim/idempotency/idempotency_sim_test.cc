// Idempotency keys under crashes, cut links, leader changes and snapshots. Hosts, stores, the
// routing of proposals, SubmitPath, LocalSubmission, IdempotencyKeys and the queue's state machine
// are the product's. Clients send each request to several nodes, at the same time and later.
//
//   once      a key queues one message until it expires
//   answers   an accepted request names a message that its key queued with its content
//   reuse     a request is refused as a reuse only if its key queued other content
//   the end   every request is answered, all nodes have equal rows, and no key is left
#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <map>
#include <memory>

#include "base/log.h"
#include "base/text.h"
#include "node/inbound/api/idempotency.h"
#include "node/inbound/submit/local_submission.h"
#include "node/replication/env/test_env.h"
#include "node/replication/groups/group_service.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/routed_groups.h"
#include "node/replication/peers/fake_peers.h"
#include "node/replication/peers/peer_gate.h"
#include "queue/state/command_codec.h"
#include "queue/state/idempotency_rows.h"
#include "queue/state/invariants.h"
#include "queue/state/queue_state.h"
#include "queue/state/row_bodies.h"
#include "queue/state/rows.h"
#include "smtp/stream/timer.h"
#include "tests/sim/host_network.h"
#include "tests/sim/host_node.h"

namespace holdfast::raft_test {
namespace {

constexpr uint32_t kGroups = 2;
constexpr absl::Duration kKeepFor = absl::Seconds(15);

struct KeyCounts {
  uint64_t queued = 0;
  uint64_t repeated = 0;
  uint64_t refused_by_apply = 0;
  uint64_t reused = 0;
  uint64_t snapshots = 0;  // With keys.
};

// What the logs say of each key. A message's Message-ID is its key, and its tag is its content.
class KeyAccount {
 public:
  KeyAccount(HostChecker& checker, KeyCounts& counts) : checker_(checker), counts_(counts) {}

  void OnEnqueue(GroupId group, raft::LogIndex index, const command::Enqueue& enqueue,
                 bool accepted) {
    if (!seen_.insert({group, index}).second) return;
    ++(accepted ? counts_.queued : counts_.refused_by_apply);
    if (!accepted) return;
    std::vector<command::Enqueue>& queued = queued_[enqueue.envelope().message_id()];
    if (!queued.empty() &&
        absl::Microseconds(enqueue.accepted_us() - queued.back().accepted_us()) < kKeepFor) {
      checker_.Fail(format("{} is queued twice", enqueue.envelope().message_id()));
    }
    queued.push_back(enqueue);
  }

  // True if the client need not repeat the request.
  bool OnResult(const std::string& key, const std::string& content,
                const node::SubmitResult& result) {
    const std::string code = result.problem ? result.problem->code : "";
    if (result.problem && result.problem->status == 503) return false;
    const bool is_reuse = code == node::KeyReused().code;
    counts_.reused += is_reuse ? 1 : 0;
    counts_.repeated += result.repeated ? 1 : 0;
    for (const command::Enqueue& enqueue : queued_[key]) {
      const bool is_same = enqueue.envelope().tags(0) == content;
      if (is_reuse ? !is_same : is_same && enqueue.queue_id() == result.queue_id) return true;
    }
    checker_.Fail(format("{} has the wrong answer `{}{}`", key, result.queue_id, code));
    return true;
  }

 private:
  HostChecker& checker_;
  KeyCounts& counts_;
  std::set<std::pair<GroupId, raft::LogIndex>> seen_;
  std::map<std::string, std::vector<command::Enqueue>> queued_;
};

class KeyMachine final : public raft::StateMachine {
 public:
  // With `trusts_lookup`, apply accepts a key that it knows, which the checks must find.
  KeyMachine(HostNode& node, GroupId group, KeyAccount& account, KeyCounts& counts,
             bool trusts_lookup)
      : node_(node), group_(group), account_(account), counts_(counts), trusts_(trusts_lookup) {}

 private:
  absl::Status Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) override {
    command::Command command = *queue::DecodeCommand(entry.command);
    node::GroupTables tables(batch);
    if (trusts_) {
      queue::StoreIdempotencyKey(command, tables);
      command.clear_idempotency();
    }
    std::vector<queue::BodyRef> bodies;
    for (const raft::BodyRef& body : entry.bodies) {
      bodies.push_back({body.key.index, body.key.term, body.key.ordinal, body.bytes, body.crc32c});
    }
    const queue::ApplyResult result =
        queue::QueueState().Apply(entry.index, entry.term, command, bodies, tables);
    for (const queue::BodyRef& body : result.ended_bodies) {
      const raft::BodyKey key{group_, body.index, body.term, body.ordinal};
      node_.shared().checker.OnEnded(key, entry.index);
      batch.DeleteBody(key);
    }
    if (command.has_enqueue()) {
      account_.OnEnqueue(group_, entry.index, command.enqueue(), result.verdict.ok());
    }
    return result.verdict;
  }
  void OnCommitted(raft::LogIndex) override {}
  void OnLeaderChange(bool, raft::Term) override {}
  absl::Status LiveBodies(const raft::StateReader& rows, const BodyVisitor& visit) const override {
    return queue::VisitRowBodies(node::GroupReader(rows), [&](const queue::BodyRef& body) {
      return visit({{group_, body.index, body.term, body.ordinal}, body.bytes, body.crc32c});
    });
  }
  void OnSnapshotInstalled(raft::LogIndex) override {
    const std::unique_ptr<raft::StateReader> rows = node_.store().Reader(group_);
    counts_.snapshots += queue::FirstIdempotencyExpiry(node::GroupReader(*rows), 0) ? 1 : 0;
  }

  HostNode& node_;
  const GroupId group_;
  KeyAccount& account_;
  KeyCounts& counts_;
  const bool trusts_;
};

class KeyNode final : public NodeInside, private smtp::AdmissionPolicy, public node::FakePeers {
 public:
  KeyNode(HostNode& node, KeyAccount& account, KeyCounts& counts, bool trusts_lookup)
      : FakePeers(node.voters()),
        node_(node),
        gate_(node::TimingSettings(), level_, node.clock()),
        groups_({node.host(), node.store(), *this, node.clock(), node.id(), guard_, level_}, {}),
        path_({node::TestEnv(groups_, policy_, node.clock(), health_), leaders_, metrics_},
              node.id(), 64 << 20, node.life() << 20),
        keys_({node::TestEnv(groups_, *this, node.clock(), node.id(), kGroups), kKeepFor}) {
    for (uint32_t group = 0; group <= kGroups; ++group) {
      machines_.emplace_back(node, GroupId{group}, account, counts, trusts_lookup);
    }
    level_.Agree(node::kMinimumLevel);
    health_.disk().BeginLook();
    health_.disk().EndLook(uint64_t{1} << 40, 0);
  }
  ~KeyNode() override { groups_.Forget(); }

  raft::StateMachine& Machine(GroupId group) override { return machines_.at(group.value()); }
  void Begin() override {
    node::ServeGroups(groups_, guard_, beats(), gate_);
    gate_.Open(node_.host());
  }
  void Tick() override {
    groups_.Tick();
    if (++ticks_ % 20 != 0) return;
    keys_.Sweep();
    for (uint32_t group = 1; group <= kGroups; ++group) RaiseVersion(GroupId{group});
  }
  void End() override {
    ended_ = true;
    groups_.End();
  }
  void OnClosed(NodeId peer) override { gate_.OnClosed(peer); }
  void OnCall(NodeId peer, std::string request, raft::CallReply reply) override {
    gate_.OnCall(peer, std::move(request), std::move(reply));
  }

  void Poll() {
    node_.io_context().Post([this] {
      io_.restart();
      io_.poll();
    });
  }

  // `done` is not called if the node crashes first.
  void Submit(const std::string& key, const std::string& content,
              std::function<void(const node::SubmitResult&)> done) {
    node::ApiMessage message;
    message.sender = "shop@shop.example";
    message.recipients = {"anna@people.test"};
    message.content = format("Message-ID: {}\r\n\r\n{}\r\n", key, content);
    message.tags = {content};
    message.idempotency = keys_.Claim("shop", key, content);
    const auto submission = std::make_shared<node::LocalSubmission>(
        node::LocalSubmission::Parts{path_, *this, observer_, nullptr, keys_, node_.clock(),
                                     absl::Seconds(2)},
        smtp::SessionOptions(), smtp::ClientFacts(), std::move(message));
    boost::asio::co_spawn(
        io_, submission->Run(),
        [submission, done = std::move(done)](const std::exception_ptr&,
                                             const node::SubmitResult& result) { done(result); });
  }

 private:
  smtp::MailDecision OnMail(const smtp::ClientFacts&, const smtp::MailCommand&) override {
    return {};
  }
  smtp::RcptDecision OnRcpt(const smtp::ClientFacts&, const smtp::MailCommand&,
                            const smtp::RcptCommand&) override {
    return {};
  }
  void Call(NodeId to, peer_call::Request request, absl::Duration timeout,
            node::PeerAnswer done) override {
    if (!ended_) node::CallPeer(node_.wire(), to, std::move(request), timeout, std::move(done));
  }

  void RaiseVersion(GroupId group) {
    if (!groups_.LeaderOf(group).here) return;
    const uint32_t version = *queue::ReadStateVersion(node::GroupReader(*groups_.Rows(group)));
    if (version >= node::kMinimumLevel) return;
    command::Command command;
    command.mutable_raise_state_version()->set_version(node::kMinimumLevel);
    groups_.ProposeEncodedHere(group, {*queue::EncodeCommand(command), {}}, [](const auto&) {});
  }

  HostNode& node_;
  bool ended_ = false;
  uint64_t ticks_ = 0;
  std::deque<KeyMachine> machines_;
  node::FeatureLevel level_{node::kBuildLevels, nullptr};
  node::LeaderTable leaders_{kGroups};
  node::NodeHealth health_{leaders_, 0};
  node::PolicyHolder policy_;
  node::MetricRegistry registry_;
  node::NodeMetrics metrics_{registry_};
  smtp::SessionObserver observer_;
  node::PeerGate gate_;
  node::RecordHolder no_records_;
  node::ProposalGuard guard_{no_records_};
  node::RoutedGroups groups_;
  node::SubmitPath path_;
  node::IdempotencyKeys keys_;
  boost::asio::io_context io_{1};  // Its submissions end before the rest.
};

class KeySim {
 public:
  KeySim(uint64_t seed, KeyCounts& counts, bool trusts_lookup = false)
      : rng_(seed),
        checker_(
            voters_, [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).durable(); },
            [this](NodeId id) -> const raft::SimImage& { return NodeOf(id).disk().now(); },
            [this](NodeId id) -> raft::Store& { return NodeOf(id).store(); }),
        account_(checker_, counts) {
    smtp::TimerClock::Simulate(&timers_);
    nodes_ = network_.MakeNodes(voters_, kGroups, [this, &counts, trusts_lookup](HostNode& node) {
      return std::make_unique<KeyNode>(node, account_, counts, trusts_lookup);
    });
  }
  ~KeySim() {
    for (const auto& node : nodes_) {
      if (node->running()) node->Crash();
    }
    smtp::TimerClock::Simulate(nullptr);
  }

  // Returns the first violation.
  std::string Run() {
    for (const auto& node : nodes_) node->Start();
    while (Step(absl::Seconds(30))) {
      if (rng_.OneIn(120)) Disturb();
      if (rng_.OneIn(10)) answered_.push_back(false);
      // Mostly one of the latest, so that its repeats race.
      const uint64_t back = rng_.Below(rng_.OneIn(4) ? 200 : 2);
      if (back < answered_.size() && rng_.OneIn(2)) Send(answered_.size() - 1 - back);
    }
    network_.Mend();
    for (const auto& node : nodes_) {
      if (node->may_start()) node->Start();
    }
    for (size_t next = 0; Step(absl::Seconds(50)); next = (next + 1) % answered_.size()) {
      if (!answered_[next]) Send(next);
    }
    while (Step(absl::Seconds(60) + kKeepFor)) {
    }
    if (std::count(answered_.begin(), answered_.end(), false) > 0) checker_.Fail("no answer");
    for (uint32_t group = 1; group <= kGroups; ++group) CheckSettled(GroupId{group});
    return checker_.error();
  }

 private:
  HostNode& NodeOf(NodeId id) { return *nodes_[id.value() - 1]; }
  HostNode& AnyNode() { return *nodes_[rng_.Below(nodes_.size())]; }

  // Lets a few milliseconds pass. False at `end`, or after a violation.
  bool Step(absl::Duration end) {
    for (const auto& node : nodes_) {
      if (node->running()) static_cast<KeyNode&>(node->inside()).Poll();
    }
    const absl::Duration until =
        loop_.now() + absl::Milliseconds(static_cast<int64_t>(rng_.Between(1, 15)));
    while (checker_.error().empty() && loop_.RunOne(until)) checker_.SetNow(loop_.now());
    return checker_.error().empty() && loop_.now() < end;
  }

  void Disturb() {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const uint64_t kind = rng_.Below(6);
    const GroupId group{static_cast<uint32_t>(rng_.Between(1, kGroups))};
    if (kind == 0) return network_.CutOrMend();
    if (kind == 1) return network_.Mend();
    if (kind < 4) return node.host().TransferLeadership(group, AnyNode().id());
    node.Crash();
    loop_.After(absl::Milliseconds(static_cast<int64_t>(rng_.Between(100, 4000))), [&node] {
      if (node.may_start()) node.Start();
    });
  }

  void Send(size_t number) {
    HostNode& node = AnyNode();
    if (!node.running()) return;
    const std::string key = format("<{}@shop.example>", number);
    const std::string content = rng_.OneIn(20) ? "other" : "first";
    static_cast<KeyNode&>(node.inside())
        .Submit(key, content, [this, number, key, content](const node::SubmitResult& result) {
          if (account_.OnResult(key, content, result)) answered_[number] = true;
        });
  }

  void CheckSettled(GroupId group) {
    if (!checker_.error().empty()) return;
    for (const auto& node : nodes_) {
      (void)node->store().WriteRows(group);  // A failure shows as different rows.
      if (node->disk().now().groups.at(group).current_rows() !=
          nodes_[0]->disk().now().groups.at(group).current_rows()) {
        checker_.Fail("the rows differ");
      }
    }
    const std::unique_ptr<raft::StateReader> state = nodes_[0]->store().Reader(group);
    const node::GroupReader rows(*state);
    for (const std::string& finding : queue::CheckInvariants(rows)) checker_.Fail(finding);
    if (queue::FirstIdempotencyExpiry(rows, 0)) checker_.Fail("a key has not expired");
  }

  const std::vector<NodeId> voters_ = {NodeId(1), NodeId(2), NodeId(3)};
  Random rng_;
  SimLoop loop_;
  SimClock timers_{loop_, absl::ZeroDuration()};
  SimTrace trace_{loop_, false};
  HostChecker checker_;
  KeyAccount account_;
  const SimShared shared_{loop_, trace_, rng_, checker_};
  HostNetwork network_{shared_};
  std::vector<bool> answered_;  // For each key.
  std::vector<std::unique_ptr<HostNode>> nodes_;
};

TEST(IdempotencySimTest, EachKeyQueuesOneMessage) {
  SetLogLevel(LogLevel::kError);
  KeyCounts counts;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    ASSERT_EQ(KeySim(seed, counts).Run(), "") << "seed " << seed;
  }
  EXPECT_GT(counts.queued, 1500u);
  EXPECT_GT(counts.repeated, 1500u);
  EXPECT_GT(counts.refused_by_apply, 200u);
  EXPECT_GT(counts.reused, 100u);
  EXPECT_GT(counts.snapshots, 5u);
}

TEST(IdempotencySimTest, FindsAnApplyThatTrustsTheLookup) {
  SetLogLevel(LogLevel::kError);
  KeyCounts counts;
  const std::string error = KeySim(1, counts, /*trusts_lookup=*/true).Run();
  EXPECT_NE(error.find("is queued twice"), std::string::npos) << error;
}

}  // namespace
}  // namespace holdfast::raft_test
