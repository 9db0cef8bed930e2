#include "node/replication/peers/peer_gate.h"

#include <algorithm>
#include <array>
#include <utility>

#include "node/replication/peers/formation_check.h"
#include "raft/transport/error_detail.h"

namespace holdfast::node {
namespace {

std::string Milliseconds(uint64_t microseconds) { return format("{} ms", microseconds / 1000); }

absl::Status RemovedRefusal(NodeId peer) {
  return MakeStatus(
      absl::StatusCode::kFailedPrecondition,
      "node {} was removed from this cluster: stop it, and keep its data directory if that may "
      "have mail that the "
      "cluster lacks; `holdfastd salvage` exports it (docs/runbooks/lost-majority.md)",
      peer.value());
}

absl::Status ObsoleteStoreRefusal(NodeId peer) {
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "node {} uses a store from before its last rebuild", peer.value());
}

// ProposalGuard decides about each proposal.
bool IsServedAfterRemoval(peer_call::Request::KindCase kind) {
  using Request = peer_call::Request;
  return std::ranges::count(
             std::array{Request::kPropose, Request::kUnderWay, Request::kBeat, Request::kDidYouSee,
                        Request::kForward, Request::kShares, Request::kReadPoint,
                        Request::kSendAsks, Request::kProbe, Request::kTunnel},
             kind) > 0;
}

}  // namespace

void PeerGate::Serve(peer_call::Request::KindCase kind, CallServer server) {
  auto shared = std::make_shared<const CallServer>(std::move(server));
  MutexLock lock(mutex_);
  servers_[kind] = std::move(shared);
}

void PeerGate::SetLife(bool begun, std::string incarnation, uint64_t rebuild_count) {
  MutexLock lock(mutex_);
  begun_ = begun;
  incarnation_ = std::move(incarnation);
  own_count_.actual = rebuild_count;
}

void PeerGate::SetStore(const peer_call::StoreOrigin& store) {
  MutexLock lock(mutex_);
  store_ = store;
}

void PeerGate::SetStoredMessages(uint64_t messages) {
  MutexLock lock(mutex_);
  if (store_) store_->set_messages(messages);
}

void PeerGate::SetRebuildCounts(const std::map<NodeId, uint64_t>& counts, NodeId self) {
  if (counts.contains(self)) CheckOwnCount(counts.at(self)).IgnoreError();  // See OnAmnesia().
  MutexLock lock(mutex_);
  for (const auto& [node, count] : counts)
    counts_[node].required = std::max(counts_[node].required, count);
}

absl::Status PeerGate::CheckOwnCount(uint64_t count) {
  {
    MutexLock lock(mutex_);
    own_count_.required = std::max(own_count_.required, count);
    if (own_count_.actual >= own_count_.required || host_.load() == nullptr)
      return absl::OkStatus();
  }
  absl::Status obsolete = absl::DataLossError("the store is from before the node's last rebuild");
  if (on_amnesia_) on_amnesia_(obsolete);
  return obsolete;
}

absl::Status PeerGate::CheckRebuildCount(NodeId peer, const peer_call::Hello& said) {
  {
    MutexLock lock(mutex_);
    RebuildCount& known = counts_[peer];
    if (said.begun() && said.rebuild_count() < known.required) return ObsoleteStoreRefusal(peer);
    if (said.rebuild_count() <= known.actual) return absl::OkStatus();
    known.required = std::max(known.required, said.rebuild_count());
  }
  close_streams_(peer);
  MutexLock lock(mutex_);
  counts_[peer].actual = std::max(counts_[peer].actual, said.rebuild_count());
  return absl::OkStatus();
}

void PeerGate::SetRemoved(std::set<NodeId> removed) {
  MutexLock lock(mutex_);
  removed_ = std::move(removed);
}

void PeerGate::SetRemovalCheck(std::function<bool(NodeId)> is_removed) {
  MutexLock lock(mutex_);
  is_removed_ = std::move(is_removed);
}

void PeerGate::Open(raft::GroupHost& host) {
  std::set<NodeId> greeted;
  {
    MutexLock lock(mutex_);
    host_.store(&host, std::memory_order_release);
    greeted.swap(greeted_);
  }
  bool intact = CheckOwnCount(0).ok();
  for (const NodeId peer : greeted) intact &= Greet(host, peer, told_.Of(peer)).ok();
  store_checked_ = intact;
}

std::string PeerGate::Hello(NodeId peer) { return EncodeHello(MakeHello(peer)); }

peer_call::Hello PeerGate::MakeHello(NodeId peer) {
  peer_call::Hello hello;
  hello.set_tick_us(static_cast<uint64_t>(absl::ToInt64Microseconds(timing_.tick)));
  hello.set_heartbeat_us(static_cast<uint64_t>(absl::ToInt64Microseconds(timing_.heartbeat)));
  hello.set_election_min_us(static_cast<uint64_t>(absl::ToInt64Microseconds(timing_.election_min)));
  hello.set_wall_time_us(absl::ToUnixMicros(clock_.Now()));
  hello.set_feature_level_min(level_.build().min);
  hello.set_feature_level_max(level_.build().max);
  if (raft::GroupHost* const host = host_.load(std::memory_order_acquire)) {
    for (const raft::Acknowledgement& given : host->AcknowledgedBy(peer)) {
      if (hello.acknowledged_size() == kGroupsPerHelloMax) break;
      peer_call::Acknowledged& one = *hello.add_acknowledged();
      one.set_group(given.group.value());
      one.set_term(given.term);
      one.set_index(given.index);
    }
  }
  MutexLock lock(mutex_);
  hello.set_unverified(!store_checked_ || duplicate_);
  hello.set_begun(begun_);
  hello.set_incarnation(incarnation_);
  if (store_) *hello.mutable_store() = *store_;
  hello.set_rebuild_count(own_count_.actual);
  hello.set_receiver_rebuild_count(counts_[peer].required);
  hello.set_receiver_removed(removed_.contains(peer));
  return hello;
}

absl::Status PeerGate::OnHello(NodeId peer, std::string_view bytes) {
  absl::StatusOr<peer_call::Hello> said = DecodeHello(bytes);
  HOLDFAST_RETURN_IF_ERROR(said.status());
  if (absl::Status checked = CheckHello(peer, *said); !checked.ok()) {
    peer_call::Absence refusal;
    refusal.set_kind("node_refused");
    refusal.set_text(std::string(Message(checked)));
    NoteAbsence(peer, refusal);
    return raft::WithCallErrorDetail(checked, Hello(peer));
  }
  HOLDFAST_RETURN_IF_ERROR(CheckOwnCount(said->receiver_rebuild_count()));
  NoteSpeaks(peer, {said->feature_level_min(), said->feature_level_max()});
  Promises promised;
  for (const peer_call::Acknowledged& one : said->acknowledged()) {
    promised.push_back({GroupId(one.group()), one.term(), one.index()});
  }
  return TakePromises(peer, promised);
}

// Only of accepted connections: a copy of the peer that is refused must not silence the peer.
void PeerGate::NoteSpeaks(NodeId peer, LevelRange speaks) {
  MutexLock lock(mutex_);
  if (speaks_.size() >= kKnownNodesMax && !speaks_.contains(peer)) return;
  speaks_[peer] = speaks;
}

void PeerGate::NoteAbsence(NodeId peer, const peer_call::Absence& absence) {
  MutexLock lock(mutex_);
  if (absences_.size() < kKnownNodesMax || absences_.contains(peer)) absences_[peer] = absence;
}

std::map<NodeId, peer_call::Absence> PeerGate::Absences() {
  MutexLock lock(mutex_);
  return absences_;
}

void PeerGate::OnHeartbeatFailed(NodeId peer, const absl::Status& error) {
  const std::string detail = raft::CallErrorDetailOf(error);
  if (detail.empty()) return;
  const absl::StatusOr<peer_call::Hello> said = DecodeHello(detail);
  if (!said.ok()) return;
  const peer_call::Hello own = MakeHello(peer);
  MutexLock lock(mutex_);
  evidence_.OnRefusal(peer, *said, own, clock_.SinceBoot());
}

PeerEvidence::Findings PeerGate::Evidence() {
  MutexLock lock(mutex_);
  return evidence_.At(clock_.SinceBoot());
}

uint32_t PeerGate::SpokenByAll(const std::vector<NodeId>& peers) {
  uint32_t highest = level_.build().max;
  MutexLock lock(mutex_);
  for (const NodeId peer : peers) {
    const auto found = speaks_.find(peer);
    highest = std::min(highest, found == speaks_.end() ? kFirstFeatureLevel : found->second.max);
  }
  return highest;
}

absl::Status PeerGate::CheckPeer(NodeId peer, bool needs_current_store) {
  LevelRange speaks;
  {
    MutexLock lock(mutex_);
    // A node that is replaced while it runs keeps its connections, and learns of it only here.
    if (removed_.contains(peer)) return RemovedRefusal(peer);
    const RebuildCount& count = counts_[peer];
    if (needs_current_store && count.actual < count.required) return ObsoleteStoreRefusal(peer);
    const auto found = speaks_.find(peer);
    if (found == speaks_.end()) return absl::OkStatus();  // It has not said so: nobody refused it.
    speaks = found->second;
  }
  return level_.CheckPeer(peer, speaks);
}

absl::Status PeerGate::TakePromises(NodeId peer, const Promises& promised) {
  raft::GroupHost* host = nullptr;
  {
    MutexLock lock(mutex_);
    host = host_.load(std::memory_order_acquire);
    if (host == nullptr) {
      greeted_.insert(peer);
      for (const raft::Acknowledgement& one : promised) {
        if (told_.Of(peer).size() == kGroupsPerHelloMax) break;  // More than a peer of ours has.
        told_.Note(one.group, peer, one.term, one.index);
      }
      return absl::OkStatus();
    }
  }
  return Greet(*host, peer, promised);
}

absl::Status PeerGate::Greet(raft::GroupHost& host, NodeId peer, const Promises& promised) {
  absl::Status kept = host.Greeted(peer, promised);
  if (kept.code() == absl::StatusCode::kDataLoss && on_amnesia_) on_amnesia_(kept);
  return kept;
}

absl::Status PeerGate::CheckHello(NodeId peer, const peer_call::Hello& hello) {
  const peer_call::Hello* const said = &hello;
  const peer_call::Hello own = MakeHello(peer);
  {
    MutexLock lock(mutex_);
    evidence_.OnHello(peer, hello, own, clock_.SinceBoot());
  }
  if (own.receiver_removed() || CompareFormations(hello, own) == Formation::kPredecessor)
    return RemovedRefusal(peer);
  const auto refuse = [](absl::StatusCode code, std::string text) {
    return absl::Status(code, text);
  };
  if (said->tick_us() != own.tick_us() || said->heartbeat_us() != own.heartbeat_us() ||
      said->election_min_us() != own.election_min_us()) {
    return refuse(
        absl::StatusCode::kFailedPrecondition,
        format(
            "node {} has different timers (tick {}, heartbeat {}, election_min {}) than this one "
            "({}, {}, {}): give all nodes of a cluster the same `timing`",
            peer.value(), Milliseconds(said->tick_us()), Milliseconds(said->heartbeat_us()),
            Milliseconds(said->election_min_us()), Milliseconds(own.tick_us()),
            Milliseconds(own.heartbeat_us()), Milliseconds(own.election_min_us())));
  }
  HOLDFAST_RETURN_IF_ERROR(CheckSameFormation(peer, hello, own));
  const absl::Duration apart = absl::AbsDuration(absl::FromUnixMicros(said->wall_time_us()) -
                                                 absl::FromUnixMicros(own.wall_time_us()));
  if (apart > kClockDifferenceMax) {
    return refuse(absl::StatusCode::kFailedPrecondition,
                  format("the clocks of node {} and of this node are {} apart, more than {}: "
                         "synchronize them with NTP",
                         peer.value(), absl::FormatDuration(apart),
                         absl::FormatDuration(kClockDifferenceMax)));
  }
  HOLDFAST_RETURN_IF_ERROR(
      level_.CheckPeer(peer, {said->feature_level_min(), said->feature_level_max()}));
  return CheckRebuildCount(peer, hello);
}

void PeerGate::OnMessage(NodeId from, GroupId group, raft::Message message) {
  std::vector<raft::GroupMessage> one;
  one.push_back({group, std::move(message)});
  OnMessages(from, std::move(one));
}

void PeerGate::OnMessages(NodeId from, std::vector<raft::GroupMessage> messages) {
  raft::GroupHost* const host = host_.load(std::memory_order_acquire);
  if (host == nullptr || !CheckPeer(from).ok()) return;
  std::erase_if(messages, [from](const raft::GroupMessage& one) {
    const raft::Message& message = one.message;
    // Proposals come by calls, which check them; here they would pass every bound.
    if (message.type == raft::MessageType::kPropose) return true;
    // A follower passes the request for a transfer on, in the name of who made it.
    return message.from != from && message.type != raft::MessageType::kTransferLeader;
  });
  if (!messages.empty()) host->ReceiveAll(std::move(messages));
}

void PeerGate::OnUnreachable(NodeId peer) {
  raft::GroupHost* const host = host_.load(std::memory_order_acquire);
  if (host != nullptr) host->PeerUnreachable(peer);
  if (listener() != nullptr) listener()->OnUnreachable(peer);
}

void PeerGate::OnConnected(NodeId peer, uint64_t process) {
  MutexLock lock(mutex_);
  resets_.OnConnected(peer, process, clock_.SinceBoot());
}

void PeerGate::OnClosed(NodeId peer) {
  bool counts = false;
  {
    MutexLock lock(mutex_);
    counts = resets_.OnClosed(peer, clock_.SinceBoot());
  }
  if (counts) ReportClosed(peer);
  // Our own streams to it are gone too, or soon will be: only the next write tells.
  if (listener() != nullptr) listener()->OnUnreachable(peer);
}

void PeerGate::Tick() {
  std::vector<NodeId> closed;
  {
    MutexLock lock(mutex_);
    closed = resets_.TakeDue(clock_.SinceBoot());
  }
  for (const NodeId peer : closed) ReportClosed(peer);
}

void PeerGate::ReportClosed(NodeId peer) {
  raft::GroupHost* const host = host_.load(std::memory_order_acquire);
  // Below the minimum, a member may be too old to wait for the previous leader's lease to end.
  if (host != nullptr) host->PeerClosed(peer, /*elect_early=*/level_.HasMinimum());
}

absl::Status PeerGate::FillBodies(GroupId group, raft::Message& message) {
  raft::GroupHost* const host = host_.load(std::memory_order_acquire);
  if (host == nullptr) return absl::UnavailableError("the node is starting");
  return host->FillBodies(group, message);
}

absl::StatusOr<std::unique_ptr<raft::FetchSource>> PeerGate::OpenFetch(NodeId peer,
                                                                       std::string_view request) {
  raft::GroupHost* const host = host_.load(std::memory_order_acquire);
  if (host == nullptr) return absl::UnavailableError("the node is starting");
  HOLDFAST_RETURN_IF_ERROR(CheckPeer(peer));
  return host->OpenFetch(peer, request);
}

void PeerGate::OnCall(NodeId peer, std::string request, raft::CallReply reply) {
  absl::StatusOr<peer_call::Request> decoded = DecodeRequest(request);
  const bool needs_no_store = decoded.ok() && (decoded->has_absence() || decoded->has_forming() ||
                                               decoded->has_join() || decoded->has_rebuild() ||
                                               decoded->has_scrub() || decoded->has_compare_log());
  if (const absl::Status speaks = CheckPeer(peer, !needs_no_store); !speaks.ok())
    return reply(raft::WithCallErrorDetail(speaks, Hello(peer)));
  if (!decoded.ok()) {
    reply(decoded.status());
    return;
  }
  if (decoded->has_absence()) {
    NoteAbsence(peer, decoded->absence());
    return reply(EncodeAnswer({}));
  }
  std::shared_ptr<const CallServer> server;
  bool is_removed = false;
  {
    MutexLock lock(mutex_);
    if (decoded->has_beat()) absences_.erase(peer);
    is_removed = !IsServedAfterRemoval(decoded->kind_case()) && is_removed_ && is_removed_(peer);
    const auto found = servers_.find(decoded->kind_case());
    if (found != servers_.end()) server = found->second;
  }
  if (is_removed) return reply(RemovedRefusal(peer));
  if (server == nullptr) {
    reply(absl::UnavailableError("the node is starting"));
    return;
  }
  (*server)(peer, *std::move(decoded),
            [reply = std::move(reply)](absl::StatusOr<peer_call::Answer> answer) {
              if (!answer.ok()) {
                reply(answer.status());
              } else {
                reply(EncodeAnswer(*std::move(answer)));
              }
            });
}

}  // namespace holdfast::node
