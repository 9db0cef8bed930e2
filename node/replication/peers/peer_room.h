// node/replication/peers/peer_room.h
// PeerRoom is this node's connection with the other nodes of its cluster: transport, gate, the
// forming of a new cluster, and the beats that nodes exchange. A node without `cluster` in its node
// file has none: its transport carries nothing.
//
//   room.Start();                          // listens, connects
//   first = room.Form(give_up);            // only with an empty directory
//   room.gate().Serve(...); room.Open(host, make_beat);
//   room.Tick();                           // in the timers context
//   room.Stop();                           // after the host's Stop()
//
// Threads:  Start(), Form(), Open() and Stop() from one thread, Tick() and SetNodes() in the
//           timers context. The rest is thread-safe.
// Lifetime: settings, level and clock outlive it; the host outlives Stop().
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <set>
#include "base/clock.h"
#include "base/context.h"
#include "base/status.h"
#include "node/common/metrics.h"
#include "node/config/settings.h"
#include "node/replication/peers/address_watch.h"
#include "node/replication/peers/beat_table.h"
#include "node/replication/peers/forming.h"
#include "node/replication/peers/packet_loss.h"
#include "node/replication/peers/peer_book.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "raft/transport/grpc_transport.h"

namespace holdfast::node {

// A cluster that is about to begin.
struct FirstNodes {
  std::string cluster_id;
  std::vector<NodeId> voters;
  // The highest that the builds of all of them speak. Of who joins a cluster: nothing is known.
  uint32_t feature_level = kFirstFeatureLevel;
};

class PeerRoom final : public Peers {
 public:
  PeerRoom(const NodeSettings& settings, const FeatureLevel& level, const Clock& clock,
           uint32_t queue_groups);
  ~PeerRoom() override;  // Stop().

  bool alone() const override { return !settings_.cluster.has_value(); }
  // The node's cluster, as certificate or node file say; empty when alone. After Start().
  const std::string& cluster_id() const { return cluster_id_; }

  // kInvalidArgument: unusable TLS files. kUnavailable: the address can't be listened on.
  // If `has_store` is an error, nothing is written, and the node takes part in no forming.
  absl::Status Start(const absl::StatusOr<bool>& has_store);
  // That error, or why Start() could not use the forming record. kFailedPrecondition: the store is
  // missing. This process can then only report its absence, and ask for a rebuild.
  const absl::Status& loaded() const { return loaded_; }

  // Waits until all first nodes are there with empty directories; alone at once. kCancelled:
  // `give_up` said true. kInvalidArgument: the node files differ. kFailedPrecondition: the cluster
  // has begun without this directory.
  absl::StatusOr<FirstNodes> Form(const std::function<bool()>& give_up);
  // Instead of Form(), for a node that joins: asks members until they let it begin, which takes an
  // operator's `cluster join`. kCancelled: `give_up`. kFailedPrecondition: it has begun before.
  absl::StatusOr<FirstNodes> Join(const std::function<bool()>& give_up);
  // Form() and Join() say, again and again while they wait, for what: a clause such as "this node
  // waits for nodes 2,3". Before either is called.
  void OnWaiting(std::function<void(const std::string&)> tell) { tell_waiting_ = std::move(tell); }
  // There is a store. Written down where a lost store is noticed at the next start.
  absl::Status SetFormed();
  // Before Open(), and also after a Start() that has refused the data directory. It does not wait,
  // and limits its own rate. Returns whether all peers have answered such a message.
  bool SendAbsence(peer_call::Absence absence);
  // For a node that may ask for a rebuild: until Resume(), its hellos claim no store. Before
  // Open().
  void Withdraw();
  void Resume();
  // Asks all known peers, and waits for their answers. Before Open().
  std::map<NodeId, absl::StatusOr<peer_call::Answer>> AskAll(const peer_call::Request& request,
                                                             absl::Duration timeout);

  // Messages go to the host, and peers are told `make_beat` once a second.
  void Open(raft::GroupHost& host, std::function<peer_call::Beat()> make_beat);
  void Tick() override;
  void BeatSoon() override { beat_soon_.store(true, std::memory_order_release); }
  std::vector<NodeId> peers() const override;

  void Call(NodeId to, peer_call::Request request, absl::Duration timeout,
            PeerAnswer done) override;

  void SetNodes(const std::vector<PeerChange>& changes) override;
  void SetRebuildCounts(const std::map<NodeId, uint64_t>& counts) override {
    gate_.SetRebuildCounts(counts, settings_.node_id);
  }

  // Whether peers of this cluster may have that address.
  absl::Status CheckAddress(const std::string& address) const;

  PeerGate& gate() { return gate_; }
  raft::Transport& transport();
  const BeatTable& beats() const override { return beats_; }
  // What this node sends to the others: frames of Raft messages by stream, and questions.
  void AddCounters(MetricRegistry& registry) const;
  // By the node file and what changed since, with this one; ascending.
  std::vector<NodeId> nodes() const override;
  std::string AddressOf(NodeId node) const;
  // Why the last connection to each peer failed; "" while there is one. It may quote the peer.
  std::map<NodeId, std::string> ConnectionErrors() const;
  // Greets each peer over a new connection, as after a restart. Does not wait.
  std::map<NodeId, std::unique_ptr<raft::PeerProbe>> ProbePeers();
  // For Beat.next_certificate.
  void SetNextCertificate(std::string chain);
  // Names and IP addresses of the other nodes; "" for one that is not known yet.
  // Also "ip:port" for each of their SMTP listeners.
  std::vector<std::string> HostsOfOthers() const;
  // A sentence for operators if two processes have one node ID; otherwise empty.
  std::string DuplicateWarning() const;
  // The same for lost packets. Once a second, in the timers context.
  std::string CheckPacketLoss();
  // See FormingRecord. After Start().
  FormingRecord record() const;
  std::string incarnation() const { return record().incarnation; }

  // As PeerBook::Assign(). This and the next take effect at the next Tick().
  void AssignAddresses(PeerBook::Addresses assigned);
  // For each address whose name cannot be resolved now, the one to connect to instead.
  void SubstituteAddresses(std::map<std::string, std::string> substitutes);

  void Stop();

 private:
  absl::Status LoadRecord(bool formed);
  void ServeCalls(const absl::Status& loaded);
  std::vector<PeerAnswer> TakeBeatAskers();
  // One question to every peer; what they said is in forming_.
  absl::Status FormingRound();
  // One question to every peer; OK: a member let us begin.
  absl::Status JoiningRound();
  // A peer says where it is.
  void OnTold(NodeId peer, const std::string& address);
  // Has the transport connect to those of the book.
  void UpdatePeers();
  std::vector<raft::PeerAddress> PeerAddresses() const;
  void LoadMoves();
  void FollowMoves();
  void SaveMoves();
  void OnRefusedAsDuplicate(NodeId by);
  peer_call::Forming SayForming();

  const NodeSettings& settings_;
  const Clock& clock_;
  const uint32_t queue_groups_;
  std::string cluster_id_;
  PeerGate gate_;
  BeatTable beats_;
  PacketLoss packet_loss_;
  AddressWatch addresses_{clock_};
  raft::NullTransport nobody_;
  std::unique_ptr<raft::GrpcTransport> transport_;
  mutable Mutex mutex_;
  PeerBook book_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> substitutes_ ABSL_GUARDED_BY(mutex_);
  absl::Duration refused_as_duplicate_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::string next_certificate_ ABSL_GUARDED_BY(mutex_);
  // They wait for Tick(), because heartbeats are made in the timers context.
  std::vector<PeerAnswer> beat_askers_ ABSL_GUARDED_BY(mutex_);
  std::set<NodeId> told_absence_ ABSL_GUARDED_BY(mutex_);
  absl::Duration next_absence_ = -absl::InfiniteDuration();
  std::atomic<bool> learns_addresses_{false};
  std::atomic<raft::GrpcTransport*> started_{nullptr};  // `transport_`, for its own threads.
  std::atomic<bool> told_{false};  // The book has somebody more: Tick() connects to it.
  std::unique_ptr<Forming> forming_ ABSL_GUARDED_BY(mutex_);
  absl::Status loaded_;
  std::function<peer_call::Beat()> make_beat_;
  std::function<void(const std::string&)> tell_waiting_ = [](const std::string&) {};
  absl::Duration next_beat_ = -absl::InfiniteDuration();
  std::atomic<bool> beat_soon_{false};
  std::atomic<bool> makes_beats_{false};  // From Open() to Stop().
  std::atomic<uint64_t> calls_{0};
  // Runs SaveMoves(), because a sync would delay Raft's clock. Started by the first move.
  std::unique_ptr<ThreadContext> saver_;
};

}  // namespace holdfast::node
