#include "tests/sim/mail_node.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <cstdlib>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/outbound/pools/address_holders.h"
#include "node/replication/peers/peer_book.h"
#include "node/replication/peers/peer_calls.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/cluster/cluster_view.h"
#include "node/runtime/dispatch/dot_notes.h"
#include "proto/command.pb.h"
#include "queue/state/command_codec.h"
#include "smtp/stream/timer.h"

namespace holdfast::raft_test {

// Tells the checker what a machine was given and answered.
class MailNode::Watched final : public raft::StateMachine {
 public:
  Watched(HostNode& node, MailNode& inside, MailChecker& checker, GroupId group,
          raft::StateMachine& machine)
      : node_(node), inside_(inside), checker_(checker), group_(group), machine_(machine) {}

  absl::Status Apply(const raft::CommittedEntry& entry, raft::StateBatch& batch) override {
    absl::Status verdict = machine_.Apply(entry, batch);
    if (inside_.meets_foreign_) return verdict;  // It will not be written.
    node_.shared().trace.Note(
        "applies", {node_.id().value(), group_.value(), entry.index, entry.command.size(),
                    static_cast<uint64_t>(verdict.code())});
    if (group_ == kControlGroup) {
      if (verdict.ok()) NoteLevel(entry);
    } else {
      checker_.OnApplied(node_.id(), group_, entry, verdict);
      CheckBuild(entry.index);
    }
    return verdict;
  }
  void OnCommitted(raft::LogIndex last) override {
    machine_.OnCommitted(last);
    if (group_ == kControlGroup)
      inside_.cluster_.policies->OnApplied(inside_.policy_version(), node_.shared().loop.now());
  }
  void OnLeaderChange(bool leader, raft::Term term) override {
    node_.shared().trace.Note(leader ? "leads" : "led", {node_.id().value(), group_.value(), term});
    if (leader && !node_.dying()) {
      // The leader's clock may be 5 percent fast.
      const absl::Duration wait = inside_.cluster_.timing.election_min * 0.95;
      checker_.OnLeading(node_.id(), group_, term, node_.shared().loop.now() + wait);
    }
    machine_.OnLeaderChange(leader, term);
  }
  absl::Status LiveBodies(const raft::StateReader& rows, const BodyVisitor& visit) const override {
    return machine_.LiveBodies(rows, visit);
  }
  void OnSnapshotInstalled(raft::LogIndex last) override {
    node_.shared().trace.Note("installed", {node_.id().value(), group_.value(), last});
    machine_.OnSnapshotInstalled(last);
    inside_.cluster_.on_snapshot(group_);
    if (group_ != kControlGroup && !inside_.meets_foreign_) CheckBuild(last);
  }

 private:
  void NoteLevel(const raft::CommittedEntry& entry) {
    command::Command command;
    const bool parsed =
        command.ParseFromArray(entry.command.data(), static_cast<int>(entry.command.size()));
    if (parsed && command.has_raise_feature_level()) {
      checker_.OnLevel(command.raise_feature_level().level());
    }
  }
  void CheckBuild(raft::LogIndex index) {
    const uint32_t version = checker_.VersionAt(group_, index);
    if (inside_.level().build().Has(version)) return;
    node_.shared().checker.Fail(
        format("node {}, whose build speaks up to {}, applies entry {} of group {}, which is at {}",
               node_.id().value(), inside_.level().build().max, index, group_.value(), version));
  }

  HostNode& node_;
  MailNode& inside_;
  MailChecker& checker_;
  const GroupId group_;
  raft::StateMachine& machine_;
};

// Tells the checker when a dot is allowed.
class MailNode::WatchedFence final : public node::IntentRecorder {
 public:
  WatchedFence(HostNode& node, const MailNode& inside, const MailCluster& cluster,
               node::IntentRecorder& fence)
      : node_(node), inside_(inside), cluster_(cluster), fence_(fence) {}

  void RecordIntent(const node::AttemptTask& task,
                    std::function<void(absl::Status)> done) override {
    cluster_.on_intent(node_, task.group);
    if (inside_.policy_version() == 0) {
      node_.shared().checker.Fail(format("node {} attempts mail of group {} without a policy",
                                         node_.id().value(), task.group.value()));
    }
    fence_.RecordIntent(task, Watch(task, std::move(done)));
  }
  void ConfirmLeadership(const node::AttemptTask& task,
                         std::function<void(absl::Status)> done) override {
    fence_.ConfirmLeadership(task, Watch(task, std::move(done)));
  }

 private:
  std::function<void(absl::Status)> Watch(const node::AttemptTask& task,
                                          std::function<void(absl::Status)> done) {
    return [this, life = node_.life(), group = task.group,
            done = std::move(done)](const absl::Status& status) {
      if (status.ok() && node_.life() == life && !node_.dying()) {
        // The attempt may have begun before a pause.
        inside_.CheckPolicy("sends a final dot", inside_.started_at_);
        const std::optional<raft::GroupStatus> now = node_.host().Status(group);
        cluster_.checker.OnFenceOpens(node_.id(), group,
                                      now && now->leading ? now->term : raft::Term{},
                                      node_.shared().loop.now());
      }
      done(status);
    };
  }

  HostNode& node_;
  const MailNode& inside_;
  const MailCluster& cluster_;
  node::IntentRecorder& fence_;
};

// Beats go through the simulated network, as PeerRoom sends them.
class MailNode::SimPeers final : public node::Peers {
 public:
  SimPeers(HostNode& node, const std::vector<NodeId>& peers)
      : node_(node), book_(node.id(), FilePeers(node.id(), peers)) {}

  void Open(node::PeerGate& gate, std::function<peer_call::Beat()> make_beat) {
    make_beat_ = std::move(make_beat);
    gate.Serve(peer_call::Request::kBeat,
               [this, &gate](NodeId peer, peer_call::Request request, auto reply) {
                 if (gate.listener() != nullptr) gate.listener()->OnBeat(peer, request.beat());
                 (void)book_.OnTold(peer, request.beat().address());
                 beats_.Put(peer, std::move(*request.mutable_beat()), node_.clock().SinceBoot());
                 reply(peer_call::Answer());
               });
  }
  void End() { ended_ = true; }
  // What dies with a life may still want to ask.
  void Call(NodeId to, peer_call::Request request, absl::Duration timeout,
            node::PeerAnswer done) override {
    if (!ended_) {
      if (request.has_tunnel()) done = watch_tunnel(request.tunnel(), std::move(done));
      node::CallPeer(node_.wire(), to, std::move(request), timeout, std::move(done));
    }
  }
  void BeatSoon() override { next_beat_ = -absl::InfiniteDuration(); }
  bool alone() const override { return false; }
  void SetRebuildCounts(const std::map<NodeId, uint64_t>& counts) override {
    if (fence != nullptr) fence->SetRebuildCounts(counts, node_.id());
  }
  void SetNodes(const std::vector<node::PeerChange>& changes) override { book_.SetNodes(changes); }
  std::vector<NodeId> nodes() const override {
    std::vector<NodeId> all = peers();
    all.insert(std::lower_bound(all.begin(), all.end(), node_.id()), node_.id());
    return all;
  }
  std::vector<NodeId> peers() const override {
    std::vector<NodeId> all;
    for (const auto& [peer, address] : book_.peers()) all.push_back(peer);
    return all;
  }
  const node::PeerBook& book() const { return book_; }
  const node::BeatTable& beats() const override { return beats_; }
  void Tick() override {
    if (ended_ || node_.clock().SinceBoot() < next_beat_) return;
    next_beat_ = node_.clock().SinceBoot() + absl::Seconds(1);
    peer_call::Request question;
    *question.mutable_beat() = make_beat_();
    const std::string bytes = node::EncodeRequest(std::move(question));
    for (const NodeId peer : peers()) {
      node_.wire().Call(peer, bytes, absl::Seconds(3),
                        [this, peer, sent = node_.clock().SinceBoot()](const auto& answer) {
                          if (!ended_) beats_.OnSent(peer, answer.ok(), sent);
                        });
    }
  }

  std::function<node::PeerAnswer(const peer_call::Tunnel&, node::PeerAnswer)> watch_tunnel;
  node::PeerGate* fence = nullptr;

 private:
  static node::PeerBook::Addresses FilePeers(NodeId self, const std::vector<NodeId>& peers) {
    node::PeerBook::Addresses addresses;
    for (const NodeId peer : peers) {
      if (peer != self) addresses[peer] = format("node{}.test:7026", peer.value());
    }
    return addresses;
  }

  HostNode& node_;
  node::PeerBook book_;
  std::function<peer_call::Beat()> make_beat_;
  node::BeatTable beats_;
  absl::Duration next_beat_ = -absl::InfiniteDuration();
  bool ended_ = false;
};

namespace {

node::NodeSettings SettingsOf(NodeId id, const MailCluster& cluster) {
  node::NodeSettings settings;
  settings.node_id = id;
  settings.hostname = format("node{}.test", id.value());
  settings.policy_file = "policy";
  settings.storage.disk_reserve_bytes = 0;
  settings.sessions.memory_bytes_max = cluster.submission_memory_bytes;
  settings.attempts = cluster.attempts;
  settings.timing = cluster.timing;
  return settings;
}

// A crash here is a loss of power, which notes need not survive.
std::unique_ptr<node::AttemptNotes> OpenNotes(NodeId id, const MailCluster& cluster) {
  const std::string path = format("{}/{}.notes", cluster.notes_directory, id.value());
  auto opened = node::AttemptNotes::Open(path, {.units_max = 2 * cluster.attempts.connections_max});
  HOLDFAST_CHECK(opened.ok()) << opened.status();
  unlink(path.c_str());
  return *std::move(opened);
}

// Most starts find the notes of the previous process, as after kill -9.
std::shared_ptr<node::DotNotes> OpenDotNotes(NodeId id, const MailCluster& cluster, uint64_t seed) {
  return node::DotNotes::Open(
      format("{}/{}.dots", cluster.notes_directory, id.value()),
      {2 * cluster.attempts.connections_max, seed % 7 == 0 ? "other" : "same",
       [] { return absl::InfiniteFuture(); }});
}

}  // namespace

std::string MakeNotesDirectory() {
  const char* base = std::getenv("TEST_TMPDIR");
  std::string pattern = format("{}/nodesim.XXXXXX", base == nullptr ? "/tmp" : base);
  HOLDFAST_CHECK(mkdtemp(pattern.data()) != nullptr) << pattern;
  return pattern;
}

HostNode::Links MailLinks(HostNetwork& network, MailRemotes& remotes) {
  HostNode::Links links;
  links.send = [&](HostNode& from, NodeId to, GroupId group, raft::Message message) {
    network.Send(from, to, group, std::move(message));
  };
  links.fetch = [&](HostNode& from, NodeId peer, std::string request,
                    std::shared_ptr<raft::FetchSink> sink) {
    network.Fetch(from, peer, std::move(request), std::move(sink));
  };
  links.call = [&](HostNode& from, NodeId to, std::string request, absl::Duration timeout,
                   raft::CallReply done) {
    network.Call(from, to, std::move(request), timeout, std::move(done));
  };
  links.forget = [&](NodeId node) {
    network.Forget(node);
    remotes.Forget(node);
  };
  return links;
}

MailNode::MailNode(HostNode& node, const MailCluster& cluster, const std::vector<NodeId>& peers,
                   uint64_t seed)
    : node_(node),
      cluster_(cluster),
      boot_id_(seed),
      settings_(SettingsOf(node.id(), cluster)),
      guard_(node.clock()),
      clock_(cluster.mutation == node::NodeMutation::kFollowClockJumps
                 ? static_cast<const Clock&>(node.clock())
                 : guard_),
      state_(settings_, cluster.queue_groups, cluster.speaks(node.id()),
             [this](const absl::Status&) { OnForeignLevel(); }),
      gate_(cluster.timing, state_.level, node.clock()),
      peers_(std::make_unique<SimPeers>(node, peers)),
      notes_(OpenNotes(node.id(), cluster)) {
  if (cluster.mutation != node::NodeMutation::kNoRebuildFence) peers_->fence = &gate_;
  gate_.SetLife(/*begun=*/true, "", node.rebuild_count());
  gate_.OnAmnesia([this](const absl::Status& why) { cluster_.on_amnesia(node_, why); });
  node::RelayOptions options;
  options.queue_groups = cluster.queue_groups;
  // It knows nothing of what was before, either.
  const bool joined = node.voters().empty() || node.rebuild_count() > 0;
  options.restarted =
      (node.life() > 1 || joined) && cluster.mutation != node::NodeMutation::kForgetReplays;
  // Of the first nodes those with an even number have no policy file, nor has who joins.
  const bool has_file = !joined && node.id().value() % 2 == 1;
  options.seed_policy_text = has_file ? cluster.policy_text : "";
  options.mutation = cluster.mutation;
  options.tables = cluster.tables;
  if (!joined) options.first_level = cluster.first_level;
  if (cluster.has_dot_notes) options.dot_notes = OpenDotNotes(node.id(), cluster, seed);
  options.table_reads = &node.io_context();
  options.watch_intents = [this](node::IntentRecorder& intents) {
    return std::make_unique<WatchedFence>(node_, *this, cluster_, intents);
  };
  relay_ = std::make_unique<node::Relay>(settings_, state_, Edges(Random(seed)), options);
  for (uint32_t number = 0; number <= cluster.queue_groups; ++number) {
    const GroupId group{number};
    watched_[group] =
        std::make_unique<Watched>(node, *this, cluster.checker, group, relay_->Machine(group));
  }
  if (cluster.verifies) MakeVerifier();
  const absl::Status loaded = relay_->Load();
  HOLDFAST_CHECK(loaded.ok() || absl::IsUnimplemented(loaded)) << loaded;
  may_begin_ = loaded.ok();
}

MailNode::~MailNode() { relay_->Close(); }

void MailNode::MakeVerifier() {
  rates_ = std::make_unique<node::SenderRateLimiter>(
      node::SenderRateLimiter::Parts{relay_->env(), boot_id_});
  verifier_ = std::make_unique<node::Verifier>(
      node::Verifier::Parts{relay_->env(), state_.hosted_hooks, state_.outages, relay_->tables(),
                            relay_->queues().runner(), relay_->queues().shares(), *rates_});
  relay_->env().duties.AddTicked("rate_limits", at_once_, *rates_);
  gate_.Serve(peer_call::Request::kSendAsks,
              [this](NodeId, const peer_call::Request& request, const auto& reply) {
                rates_->Answer(request.send_asks(), reply);
              });
}

node::RelayEdges MailNode::Edges(Random luck) {
  const RemoteClient client{node_.id(), boot_id_,
                            [&node = node_, life = node_.life()] { return node.life() == life; },
                            [this] { WakeIo(); }};
  connector_ = cluster_.remotes.MakeConnector(client);
  node::AttemptEdges attempts;
  attempts.lanes.push_back({io_.get_executor(), cluster_.remotes.MakeResolver(node_.id())});
  attempts.connector = connector_.get();
  attempts.tls_opportunistic = cluster_.tls;
  attempts.local_addresses = [this, id = static_cast<uint8_t>(node_.id().value())](const auto&) {
    const smtp::IpAddress address = smtp::IpAddress::V4({192, 0, 2, id});
    return node::LocalAddresses{{address}, std::vector(cluster_.pools ? 1 : 0, address)};
  };
  own_hosts_ = std::make_unique<node::OwnHostRegistry>(node::NodeSettings{}, clock_,
                                                       [] { return std::vector<std::string>(); });
  // It is never ticked: what it measures are threads and disks of a real machine.
  load_ = std::make_unique<node::LoadWatch>(
      node::LoadWatch::Parts{clock_,
                             [&node = node_] { return node.store().Counters(); },
                             state_.health,
                             state_.registry,
                             {},
                             [] { return 0.0; },
                             [] { return false; },
                             node_.apply_context()},
      node::LoadWatch::Options{node_.id(), cluster_.timing.tick, {}, {}});
  return {node_.host(),
          node_.store(),
          *peers_,
          node_.apply_context(),
          at_once_,
          at_once_,
          clock_,
          *load_,
          std::move(attempts),
          *notes_,
          *own_hosts_,
          boot_id_,
          std::move(luck),
          /*applied=*/nullptr,
          &clock_ == &guard_ ? &guard_ : nullptr};
}

// The process ends: the next thing that it would write is not written.
void MailNode::OnForeignLevel() {
  if (cluster_.mutation == node::NodeMutation::kSkipForeign) return;
  node_.shared().trace.Note("meets a foreign level",
                            {node_.id().value(), state_.level.build().max});
  meets_foreign_ = true;
  node_.disk().FailAt(0, /*takes_effect=*/false);
}

std::vector<NodeId> MailNode::AllMembers() const {
  return node::AllMembers(*peers_, relay_->cluster().nodes(), node_.host().Statuses());
}

std::vector<node::SpokenLevels> MailNode::WhatMembersSpeak() const {
  return node::WhatMembersSpeak(AllMembers(), peers_->beats(), node_.id(), state_.level.build(),
                                node_.clock().SinceBoot());
}

raft::StateMachine& MailNode::Machine(GroupId group) { return *watched_.at(group); }

void MailNode::Begin() {
  peers_->watch_tunnel = [this](const peer_call::Tunnel& step, node::PeerAnswer done) {
    if (step.step() == peer_call::Tunnel::CONNECT) cluster_.on_tunnel();
    return [this, done = std::move(done)](absl::StatusOr<peer_call::Answer> answer) {
      done(std::move(answer));
      WakeIo();
    };
  };
  relay_->Serve(gate_);
  peers_->Open(gate_, [this] {
    peer_call::Beat beat = relay_->MakeBeat();
    if (cluster_.pools) beat.add_outgoing_addresses(format("192.0.2.{}", node_.id().value()));
    return beat;
  });
  gate_.Open(node_.host());
}

// What configuration bounds.
void MailNode::CheckBounds() {
  const node::AttemptSettings& attempts = cluster_.attempts;
  const auto bound = [this](const char* what, uint64_t is, uint64_t most) {
    if (is <= most) return;
    node_.shared().checker.Fail(
        format("node {}: {} {}, at most {} may be", node_.id().value(), is, what, most));
  };
  bound("bytes of submissions", relay_->submit().memory_used_bytes(),
        cluster_.submission_memory_bytes);
  bound("attempts under way", relay_->queues().gate().running(), attempts.connections_max);
  // The runner lets go of an attempt a moment after the gate.
  bound("attempts at the runner", relay_->queues().attempts_running(),
        2 * attempts.connections_max);
  bound("proposals at the router", relay_->groups().waiting(),
        node::ProposeRouterOptions().waiting_max);
}

void MailNode::ApplyPolicy(const std::string& text) {
  command::Command command;
  command::SetPolicy& set = *command.mutable_set_policy();
  set.set_expected_version(policy_version());
  set.set_policy_text(text);
  set.set_actor("operator");
  set.set_stamped_us(absl::ToUnixMicros(clock_.Now()));
  Decide(std::move(command), [](const absl::Status&) {});
}

void MailNode::Decide(command::Command command, std::function<void(const absl::Status&)> done) {
  if (absl::Status may = state_.health.MayStamp(); !may.ok()) return done(may);
  relay_->groups().Propose(
      kControlGroup, std::move(command), {},
      [done = std::move(done)](const raft::ProposeResult& result) { done(result.status); });
}

std::vector<NodeId> MailNode::nodes() const { return peers_->nodes(); }

bool MailNode::Knows(NodeId peer) const { return peers_->book().peers().contains(peer); }

bool MailNode::Refuses(NodeId peer) const { return peers_->book().removed().contains(peer); }

admin::ClusterStatusResponse MailNode::ClusterStatus() {
  node::ClusterFacts facts;
  facts.self = node_.id();
  facts.nodes = nodes();
  facts.address_of = [](NodeId) { return ""; };
  facts.own = relay_->MakeBeat();
  facts.heard = peers_->beats().All();
  facts.groups = relay_->groups().Statuses();
  facts.messages_in = facts.state_version_in = [](GroupId) { return 0; };
  facts.now = clock_.SinceBoot();
  admin::ClusterStatusResponse status;
  node::FillClusterStatus(facts, &status);
  return status;
}

void MailNode::SetFreeBytes(uint64_t bytes) {
  state_.health.disk().BeginLook();
  state_.health.disk().EndLook(bytes, 0);
}

void MailNode::Tick() {
  CheckBounds();
  resumed_at_ = ResumedAt();
  ticked_at_ = node_.shared().loop.now();
  relay_->env().duties.Tick();
  if (cluster_.mutation == node::NodeMutation::kNoFencing) state_.health.SetMembership({}, clock_);
  if (!ready() && state_.health.MayDeliver()) CheckPolicy("may start attempts", resumed_at_);
  WakeIo();
}

bool MailNode::ready() const {
  if (!state_.health.MayAccept().ok()) return false;
  CheckPolicy("accepts mail", ResumedAt());
  return true;
}

absl::Duration MailNode::ResumedAt() const {
  const absl::Duration now = node_.shared().loop.now();
  return now - ticked_at_ > PolicyChecker::SuspensionMin(cluster_.timing.election_min)
             ? now
             : resumed_at_;
}

void MailNode::CheckPolicy(const char* acts, absl::Duration known_at) const {
  const absl::Duration now = node_.shared().loop.now();
  known_at = std::max(known_at, now - PolicyChecker::AgeMax(cluster_.timing.election_min));
  if (const std::string fault = cluster_.policies->Check(policy_version(), known_at, now);
      !fault.empty())
    node_.shared().checker.Fail(format("node {} {} {}", node_.id().value(), acts, fault));
}

void MailNode::End() {
  ended_ = true;
  relay_->End();
  peers_->End();
}

void MailNode::OnCall(NodeId peer, std::string request, raft::CallReply reply) {
  gate_.OnCall(peer, std::move(request), std::move(reply));
  if (cluster_.pools) WakeIo();
}

void MailNode::WakeIo() {
  if (ended_ || std::exchange(io_waits_, true)) return;
  node_.io_context().Post([this] {
    io_waits_ = false;
    io_.restart();
    if (cluster_.timers != nullptr) smtp::TimerClock::Simulate(&node_.clock());
    io_.poll();
    if (cluster_.timers != nullptr) smtp::TimerClock::Simulate(cluster_.timers);
  });
}

namespace {

boost::asio::awaitable<absl::StatusOr<std::string>> Carry(
    std::unique_ptr<smtp::Submission> submission,
    std::vector<std::shared_ptr<const std::string>> pieces, smtp::FinalFacts facts) {
  for (const auto& piece : pieces) {
    absl::Status written = co_await submission->Write(piece);
    if (!written.ok()) co_return written;
  }
  co_return co_await submission->Commit(std::move(facts));
}

}  // namespace

void MailNode::Submit(std::shared_ptr<const smtp::Envelope> envelope,
                      std::vector<std::shared_ptr<const std::string>> pieces,
                      smtp::FinalFacts facts,
                      std::function<void(absl::StatusOr<std::string>)> done) {
  if (node::FindStream(state_.policy.Current()->settings(), kPooledStream) != nullptr) {
    auto pooled = std::make_shared<smtp::Envelope>(*envelope);
    pooled->stream = kPooledStream;
    pooled->trusted = true;
    envelope = std::move(pooled);
  }
  auto submission = relay_->submit().Begin(std::move(envelope));
  if (!submission.ok()) return done(submission.status());
  auto finish = [done = std::move(done)](std::exception_ptr error, absl::StatusOr<std::string> id) {
    HOLDFAST_CHECK(error == nullptr) << "a submission threw an exception";
    done(std::move(id));
  };
  boost::asio::co_spawn(io_, Carry(*std::move(submission), std::move(pieces), std::move(facts)),
                        std::move(finish));
  WakeIo();
}

void MailNode::HandOver(GroupId group, NodeId target) { relay_->queues().HandOver(group, target); }

std::string MailNode::Shares() {
  std::string all;
  for (const node::ShareExchange::View& view : relay_->queues().shares().Views(16)) {
    all += format("\n  node {}, {}: {} attempts, {} open of {:.0f}, {:.0f} wanted",
                  node_.id().value(), view.key.text(), view.running, view.demand.open,
                  view.allowed.connections, view.demand.wanted.connections);
  }
  return all;
}

std::string MailNode::Leftovers() const {
  std::string all;
  if (relay_->submit().memory_used_bytes() > 0) {
    all += format(" {} bytes of submissions,", relay_->submit().memory_used_bytes());
  }
  const node::AttemptGate& gate = relay_->queues().gate();
  if (gate.running() + gate.waiting() + relay_->queues().attempts_running() > 0) {
    all += format(" {} attempts at the gate and {} beyond it,", gate.waiting(),
                  relay_->queues().attempts_running());
  }
  if (relay_->groups().waiting() > 0)
    all += format(" {} proposals at the router,", relay_->groups().waiting());
  if (!relay_->queues().idle()) all += " duties that are not idle,";
  return all.empty() ? "" : format("\n  node {}:{}", node_.id().value(), all);
}

}  // namespace holdfast::raft_test
