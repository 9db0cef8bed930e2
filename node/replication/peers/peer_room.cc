#include "node/replication/peers/peer_room.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/random.h"
#include "node/config/memory_budgets.h"
#include "node/config/network_address.h"
#include "node/config/small_file.h"
#include "node/replication/peers/formation_check.h"
#include "node/replication/peers/forming_file.h"
#include "raft/transport/peer_address.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kBeatInterval = absl::Seconds(1);
constexpr absl::Duration kBeatTimeout = absl::Seconds(3);
constexpr absl::Duration kFormingTimeout = absl::Seconds(2);
constexpr absl::Duration kJoiningTimeout = absl::Seconds(6);  // It is a proposal.
constexpr absl::Duration kFormingPause = absl::Milliseconds(200);
constexpr absl::Duration kFormingNotice = absl::Seconds(10);
constexpr size_t kBeatAskersMax = 64;
constexpr char kMovesFile[] = "/peer_addresses";
constexpr char kOwnDuplicateText[] =
    "this process is refused because another one has the same node ID: stop it, or stop the other "
    "one and restart this one (docs/guides/cluster.md#cloned-nodes)";

// Appends "ip:port" for each SMTP listener of the node at `peer_host`. A wildcard stands for the
// node's known addresses. Loopback counts only if the node runs on this machine.
void AppendSmtpListeners(const peer_call::Beat& beat, const std::string& peer_host,
                         std::vector<std::string>* out) {
  using peer_call::Port;
  std::vector<std::string> known(beat.outgoing_addresses().begin(),
                                 beat.outgoing_addresses().end());
  known.insert(known.end(), beat.pool_addresses().begin(), beat.pool_addresses().end());
  if (ParseIpAddress(peer_host)) known.push_back(peer_host);
  const bool is_local = SocketAddress{peer_host, 0}.IsLoopback();
  const auto is_v6 = [](const std::string& ip) { return ip.find(':') != std::string::npos; };
  for (const Port& port : beat.ports().all()) {
    if (port.use() != Port::MX && port.use() != Port::SUBMISSION && port.use() != Port::TRUSTED)
      continue;
    const bool is_wildcard = port.ip() == "0.0.0.0" || port.ip() == "::";
    for (const std::string& ip : is_wildcard ? known : std::vector{port.ip()}) {
      const SocketAddress listener{ip, static_cast<uint16_t>(port.port())};
      if (is_v6(ip) == is_v6(port.ip()) && (is_local || !listener.IsLoopback()))
        out->push_back(listener.ToString());
    }
  }
}

std::string PeerText(const PeerSettings& peer) {
  return raft::HostAndPort{peer.host, peer.port}.ToString();
}

PeerBook::Addresses FilePeers(const NodeSettings& settings) {
  PeerBook::Addresses peers;
  if (!settings.cluster) return peers;
  for (const PeerSettings& peer : settings.cluster->peers) peers[peer.node_id] = PeerText(peer);
  return peers;
}

std::string Substituted(const std::map<std::string, std::string>& substitutes,
                        const std::string& address) {
  return substitutes.contains(address) ? substitutes.at(address) : address;
}

// Answers of one round of questions.
class Round {
 public:
  explicit Round(size_t expected) : missing_(expected) {}
  void Set(NodeId peer, absl::StatusOr<peer_call::Answer> answer) {
    MutexLock lock(mutex_);
    answers_.insert_or_assign(peer, std::move(answer));
    if (--missing_ == 0) changed_.NotifyAll();
  }
  std::map<NodeId, absl::StatusOr<peer_call::Answer>> Wait() {
    MutexLock lock(mutex_);
    while (missing_ > 0) changed_.Wait(mutex_);
    return answers_;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  size_t missing_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, absl::StatusOr<peer_call::Answer>> answers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

PeerRoom::PeerRoom(const NodeSettings& settings, const FeatureLevel& level, const Clock& clock,
                   uint32_t queue_groups)
    : settings_(settings),
      clock_(clock),
      queue_groups_(queue_groups),
      gate_(settings.timing, level, clock),
      book_(settings.node_id, FilePeers(settings)) {}

PeerRoom::~PeerRoom() { Stop(); }

std::vector<NodeId> PeerRoom::peers() const {
  std::vector<NodeId> all;
  MutexLock lock(mutex_);
  for (const auto& [node, address] : book_.peers()) all.push_back(node);
  return all;
}

std::vector<NodeId> PeerRoom::nodes() const {
  std::vector<NodeId> nodes = peers();
  nodes.insert(std::lower_bound(nodes.begin(), nodes.end(), settings_.node_id), settings_.node_id);
  return nodes;
}

FormingRecord PeerRoom::record() const {
  MutexLock lock(mutex_);
  return forming_ == nullptr ? FormingRecord() : forming_->record();
}

std::string PeerRoom::AddressOf(NodeId node) const {
  if (!settings_.cluster) return "";
  if (node == settings_.node_id) return settings_.cluster->address.ToString();
  MutexLock lock(mutex_);
  const auto found = book_.peers().find(node);
  return found == book_.peers().end() ? "" : found->second;
}

std::vector<std::string> PeerRoom::HostsOfOthers() const {
  std::vector<std::string> hosts;
  for (const NodeId node : nodes()) {
    if (node == settings_.node_id) continue;
    const std::optional<raft::HostAndPort> address = raft::ReadHostAndPort(AddressOf(node));
    if (address) hosts.push_back(address->host);
    const std::optional<HeardBeat> beat = beats_.Of(node);
    hosts.push_back(beat ? beat->beat.hostname() : "");
    if (!beat) continue;
    AppendSmtpListeners(beat->beat, address ? address->host : "", &hosts);
    // The first heartbeats of a new cluster have no addresses yet.
    if (beat->beat.outgoing_addresses().empty() && !beat->beat.store_only()) hosts.emplace_back();
  }
  return hosts;
}

void PeerRoom::SetNodes(const std::vector<PeerChange>& changes) {
  if (transport_ == nullptr) return;
  std::set<NodeId> removed;
  bool changed = false;
  {
    MutexLock lock(mutex_);
    const PeerBook::Addresses before = book_.peers();
    book_.SetNodes(changes);
    removed = book_.removed();
    changed = book_.peers() != before;
  }
  gate_.SetRemoved(std::move(removed));
  if (changed) UpdatePeers();
}

void PeerRoom::OnTold(NodeId peer, const std::string& address) {
  // Who is only forming begins with those of its node file, whoever else speaks to it.
  if (!learns_addresses_.load(std::memory_order_acquire)) return;
  const std::optional<raft::HostAndPort> parsed = raft::ReadHostAndPort(address);
  if (!parsed || parsed->port == 0 || !CheckAddress(address).ok()) return;
  MutexLock lock(mutex_);
  if (book_.OnTold(peer, address)) told_.store(true, std::memory_order_release);
}

void PeerRoom::AssignAddresses(PeerBook::Addresses assigned) {
  MutexLock lock(mutex_);
  const PeerBook::Addresses before = book_.peers();
  book_.Assign(std::move(assigned));
  if (book_.peers() != before) told_ = true;
}

void PeerRoom::SubstituteAddresses(std::map<std::string, std::string> substitutes) {
  MutexLock lock(mutex_);
  if (substitutes != substitutes_) told_ = true;
  substitutes_ = std::move(substitutes);
}

void PeerRoom::LoadMoves() {
  // Without the file, peers that have moved are found again when they connect.
  const std::string path = settings_.data_dir + kMovesFile;
  const absl::StatusOr<std::optional<std::string>> text = ReadSmallFile(path);
  if (!text.ok() || !text->has_value()) return;
  MutexLock lock(mutex_);
  book_.LoadMoves(**text, /*loopback_only=*/!settings_.cluster->tls);
  // A move that the node file has overridden must not return if the file is changed back.
  if (const std::string kept = book_.SaveMoves(); kept != **text) (void)WriteDurably(path, kept);
}

void PeerRoom::FollowMoves() {
  std::map<NodeId, PeerLocator::View> views;
  {
    MutexLock lock(mutex_);
    for (const auto& [node, address] : book_.peers())
      views[node] = {Substituted(substitutes_, address), book_.Configured(node)};
  }
  const std::vector<raft::PeerAddress> moved = addresses_.Tick(*transport_, std::move(views));
  if (moved.empty()) return;
  {
    MutexLock lock(mutex_);
    for (const raft::PeerAddress& peer : moved) book_.Move(peer.node, peer.address);
  }
  if (saver_ == nullptr) saver_ = std::make_unique<ThreadContext>("hf-addresses", 1);
  (void)saver_->TryPost([this] { SaveMoves(); });  // A task that is waiting saves this move too.
  UpdatePeers();
}

void PeerRoom::SaveMoves() {
  std::string text;
  {
    MutexLock lock(mutex_);
    text = book_.SaveMoves();
  }
  if (absl::Status saved = WriteDurably(settings_.data_dir + kMovesFile, text); !saved.ok()) {
    Log(LogLevel::kWarn, "peer_addresses_not_saved", {{"reason", Message(saved)}});
  }
}

void PeerRoom::OnRefusedAsDuplicate(NodeId by) {
  if (!gate_.SetDuplicate()) {
    Log(LogLevel::kError, "duplicate_node", {{"peer", by.value()}, {"reason", kOwnDuplicateText}});
  }
  MutexLock lock(mutex_);
  refused_as_duplicate_ = clock_.SinceBoot();
}

std::string PeerRoom::DuplicateWarning() const {
  {
    MutexLock lock(mutex_);
    if (clock_.SinceBoot() - refused_as_duplicate_ < 2 * kBeatTimeout) return kOwnDuplicateText;
  }
  return addresses_.Warning();
}

std::map<NodeId, std::string> PeerRoom::ConnectionErrors() const {
  std::map<NodeId, std::string> errors;
  if (transport_ == nullptr) return errors;
  for (const raft::PeerCounts& one : transport_->Counts()) errors[one.peer] = one.control.error;
  return errors;
}

std::map<NodeId, std::unique_ptr<raft::PeerProbe>> PeerRoom::ProbePeers() {
  std::map<NodeId, std::unique_ptr<raft::PeerProbe>> probes;
  if (transport_ == nullptr) return probes;
  for (const raft::PeerAddress& peer : PeerAddresses()) probes[peer.node] = transport_->Probe(peer);
  return probes;
}

void PeerRoom::SetNextCertificate(std::string chain) {
  MutexLock lock(mutex_);
  next_certificate_ = std::move(chain);
}

std::string PeerRoom::CheckPacketLoss() {
  if (transport_ == nullptr) return "";
  std::map<NodeId, raft::PacketCounts> counts;
  for (const auto& [peer, control, bulk] : transport_->Counts())
    counts[peer] = {control.packets.sent + bulk.packets.sent,
                    control.packets.lost + bulk.packets.lost};
  return packet_loss_.Add(std::move(counts));
}

std::vector<raft::PeerAddress> PeerRoom::PeerAddresses() const {
  std::vector<raft::PeerAddress> addresses;
  MutexLock lock(mutex_);
  for (const auto& [node, address] : book_.peers())
    addresses.push_back({node, Substituted(substitutes_, address)});
  return addresses;
}

void PeerRoom::UpdatePeers() {
  if (absl::Status status = transport_->UpdatePeers(PeerAddresses()); !status.ok()) {
    // It was checked before it was proposed, or when it was told.
    Log(LogLevel::kError, "peers_not_changed", {{"reason", Message(status)}});
  }
}

absl::Status PeerRoom::CheckAddress(const std::string& address) const {
  if (!settings_.cluster || settings_.cluster->tls) return absl::OkStatus();
  const std::optional<raft::HostAndPort> parsed = raft::ReadHostAndPort(address);
  if (parsed && parsed->IsLoopback()) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "without TLS a peer needs a loopback address, such as 127.0.0.1:7026, not `{}`",
                    address);
}

absl::Status PeerRoom::LoadRecord(bool formed) {
  HOLDFAST_ASSIGN_OR_RETURN(std::optional<FormingRecord> kept,
                            ReadFormingRecord(settings_.data_dir));
  FormingRecord record;
  if (kept) {
    record = *std::move(kept);
    if (record.formed && !formed) {
      return MakeStatus(
          absl::StatusCode::kFailedPrecondition,
          "{}: this node was a member of its cluster, but its store is missing, so it must not "
          "vote",
          settings_.data_dir);
    }
  } else {
    record.token = NewFormingToken();
    HOLDFAST_RETURN_IF_ERROR(WriteFormingRecord(settings_.data_dir, record));
  }
  gate_.SetLife(formed, record.incarnation, record.rebuild_count);
  if (formed) gate_.SetStore(OriginOfStore(settings_.data_dir, record));
  auto forming = std::make_unique<Forming>(settings_.node_id, nodes(), queue_groups_,
                                           std::move(record), formed);
  MutexLock lock(mutex_);
  forming_ = std::move(forming);
  return absl::OkStatus();
}

peer_call::Forming PeerRoom::SayForming() {
  MutexLock lock(mutex_);
  return forming_->Say();
}

void PeerRoom::ServeCalls(const absl::Status& loaded) {
  gate_.Serve(peer_call::Request::kForming, [this, loaded](NodeId, peer_call::Request, auto reply) {
    if (!loaded.ok()) return reply(loaded);
    peer_call::Answer answer;
    *answer.mutable_forming() = SayForming();
    reply(std::move(answer));
  });
  gate_.Serve(peer_call::Request::kBeat,
              [this](NodeId peer, peer_call::Request request, auto reply) {
                if (gate_.listener() != nullptr) gate_.listener()->OnBeat(peer, request.beat());
                if (!request.beat().address().empty()) OnTold(peer, request.beat().address());
                beats_.Put(peer, std::move(*request.mutable_beat()), clock_.SinceBoot());
                reply(peer_call::Answer());
              });
  gate_.Serve(peer_call::Request::kFreshBeat, [this](NodeId, peer_call::Request, auto reply) {
    {
      MutexLock lock(mutex_);
      if (makes_beats_ && beat_askers_.size() < kBeatAskersMax)
        return beat_askers_.push_back(std::move(reply));
    }
    reply(absl::UnavailableError("the node is starting, stopping or busy"));
  });
}

absl::Status PeerRoom::Start(const absl::StatusOr<bool>& has_store) {
  loaded_ = has_store.status();
  if (alone()) return absl::OkStatus();
  const ClusterSettings& cluster = *settings_.cluster;
  raft::GrpcTransportOptions options;
  options.self = settings_.node_id;
  options.listen = cluster.address.ToString();
  options.cluster_id = cluster.cluster_id;
  options.plain_text_on_loopback = !cluster.tls.has_value();
  if (cluster.tls) {
    options.tls = {cluster.tls->certificate_file, cluster.tls->key_file,
                   cluster.tls->authority_file};
    HOLDFAST_ASSIGN_OR_RETURN(const raft::PeerIdentity identity,
                              raft::IdentityOfCertificateFile(options.tls.certificate_file));
    options.cluster_id = identity.cluster_id;
  }
  LoadMoves();
  options.peers = PeerAddresses();
  options.process_id = Random::FromKernel().Next() | 1;
  options.admit = [this](raft::PeerProcess process) {
    if (process.announced && !CheckAddress(*process.announced).ok()) process.announced->clear();
    absl::Status admitted = addresses_.Admit(process);
    if (admitted.ok() && process.announced) gate_.OnConnected(process.node, process.id);
    return admitted;
  };
  gate_.OnRebuiltPeer([this](NodeId peer) {
    if (raft::GrpcTransport* const transport = started_) transport->Disconnect(peer, std::nullopt);
  });
  for (uint64_t* bytes : {&options.bulk_queue_bytes_max, &options.call_bytes_in_flight_max,
                          &options.call_bytes_served_per_peer_max}) {
    *bytes = ScaledBudget(settings_, *bytes, 2 * options.message_bytes_max);
  }
  cluster_id_ = options.cluster_id;
  // If this fails, the transport starts all the same, for SendAbsence().
  if (has_store.ok()) loaded_ = LoadRecord(*has_store);
  ServeCalls(loaded_);
  absl::StatusOr<std::unique_ptr<raft::GrpcTransport>> transport =
      raft::GrpcTransport::Start(options, gate_);
  if (!transport.ok()) return Annotate(transport.status(), "cluster.address");
  transport_ = *std::move(transport);
  started_ = transport_.get();
  return absl::OkStatus();
}

bool PeerRoom::SendAbsence(peer_call::Absence absence) {
  if (transport_ == nullptr) return true;
  const std::vector<NodeId> others = peers();
  if (clock_.SinceBoot() >= next_absence_) {
    next_absence_ = clock_.SinceBoot() + kFormingPause;
    peer_call::Request request;
    *request.mutable_absence() = std::move(absence);
    const std::string bytes = EncodeRequest(std::move(request));
    for (const NodeId peer : others) {
      transport_->Call(peer, bytes, kBeatTimeout, [this, peer](const auto& answer) {
        MutexLock lock(mutex_);
        if (answer.ok()) told_absence_.insert(peer);
      });
    }
  }
  MutexLock lock(mutex_);
  return told_absence_.size() >= others.size();
}

void PeerRoom::Withdraw() {
  gate_.SetLife(/*begun=*/false, incarnation(), record().rebuild_count);
  learns_addresses_ = true;  // The node file may name no current member.
}

void PeerRoom::Resume() {
  gate_.SetLife(/*begun=*/true, incarnation(), record().rebuild_count);
  // Connections from meanwhile were not checked as those of a store.
  if (transport_ == nullptr) return;
  for (const NodeId peer : peers()) transport_->Disconnect(peer, std::nullopt);
  transport_->UpdatePeers({}).IgnoreError();
  UpdatePeers();
  MutexLock lock(mutex_);
  told_absence_.clear();
}

std::map<NodeId, absl::StatusOr<peer_call::Answer>> PeerRoom::AskAll(
    const peer_call::Request& request, absl::Duration timeout) {
  if (told_.exchange(false)) UpdatePeers();
  const std::vector<NodeId> others = peers();
  auto round = std::make_shared<Round>(others.size());
  for (const NodeId peer : others) {
    Call(peer, request, timeout, [round, peer](absl::StatusOr<peer_call::Answer> answer) {
      round->Set(peer, std::move(answer));
    });
  }
  return round->Wait();
}

absl::Status PeerRoom::FormingRound() {
  peer_call::Request question;
  {
    MutexLock lock(mutex_);
    forming_->StartRound();
    *question.mutable_forming() = forming_->Say();
  }
  for (const auto& [peer, answer] : AskAll(question, kFormingTimeout)) {
    if (!answer.ok()) continue;  // Asked again in the next round.
    MutexLock lock(mutex_);
    absl::Status agreed = forming_->OnSaid(peer, answer->forming());
    if (agreed.ok()) continue;
    // Between two new nodes, only the node files can be at fault.
    return answer->forming().formed() ? agreed : absl::InvalidArgumentError(agreed.message());
  }
  for (const auto& [peer, last] : beats_.All()) {
    if (!AddressOf(peer).empty() || last.beat.address().empty()) continue;
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "node {} has joined a running cluster, in which this node took part with "
                      "another data directory than this empty one",
                      peer.value());
  }
  return absl::OkStatus();
}

absl::StatusOr<FirstNodes> PeerRoom::Form(const std::function<bool()>& give_up) {
  if (alone()) return FirstNodes{"", {settings_.node_id}, gate_.SpokenByAll({})};
  // It might be that of a node whose disk was lost while others go on.
  if (settings_.cluster->peers.empty()) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "{}: the directory is empty, and the node file's `cluster` names no peers. "
                      "If this node was a member of a cluster, leave the file as it is. For a new "
                      "cluster, list all other initial nodes; for a single node, remove `cluster`",
                      settings_.data_dir);
  }
  absl::Duration next_notice = clock_.SinceBoot();
  while (true) {
    HOLDFAST_RETURN_IF_ERROR(FormingRound());
    if (give_up()) return absl::CancelledError("stopped while it waited for the other nodes");
    std::string missing;
    FormingRecord record;
    {
      MutexLock lock(mutex_);
      for (const NodeId node : forming_->Missing()) {
        missing += format("{}{}", missing.empty() ? "" : ",", node.value());
      }
      record = forming_->record();
    }
    if (missing.empty()) {
      HOLDFAST_RETURN_IF_ERROR(WriteFormingRecord(settings_.data_dir, record));
      gate_.SetLife(/*begun=*/true, record.incarnation, record.rebuild_count);
      return FirstNodes{cluster_id_, nodes(), gate_.SpokenByAll(peers())};
    }
    if (clock_.SinceBoot() >= next_notice) {
      next_notice = clock_.SinceBoot() + kFormingNotice;
      Log(LogLevel::kInfo, "forming",
          {{"waiting_for_nodes", missing},
           {"advice", "a new cluster forms when all its nodes have been started"}});
    }
    tell_waiting_(format("this node waits for node{} {}: a new cluster forms when all are running",
                         missing.find(',') == std::string::npos ? "" : "s", missing));
    std::this_thread::sleep_for(absl::ToChronoMilliseconds(kFormingPause));
  }
}

absl::Status PeerRoom::JoiningRound() {
  peer_call::Request question;
  {
    MutexLock lock(mutex_);
    question.mutable_join()->set_token(forming_->record().token);
  }
  absl::Status why = absl::UnavailableError("no member of the cluster is reachable");
  for (const auto& [peer, answer] : AskAll(question, kJoiningTimeout)) {
    if (!answer.ok()) {
      const absl::StatusCode code = answer.status().code();
      const bool says_no =
          code == absl::StatusCode::kFailedPrecondition || code == absl::StatusCode::kNotFound ||
          code == absl::StatusCode::kUnimplemented || code == absl::StatusCode::kDeadlineExceeded;
      if (says_no) why = Annotate(answer.status(), format("refused by node {}", peer.value()));
      continue;
    }
    std::vector<PeerChange> changes;
    for (const peer_call::KnownNode& node : answer->join().nodes()) {
      changes.push_back({NodeId{node.node_id()}, false, node.address()});
    }
    for (const uint64_t id : answer->join().removed_node_ids())
      changes.push_back({NodeId{id}, true, ""});
    SetNodes(changes);
    for (const auto& [id, count] : answer->join().rebuild_counts())
      SetRebuildCounts({{NodeId{id}, count}});
    // Before the store is there: whoever has one never speaks for another incarnation.
    FormingRecord record;
    {
      MutexLock lock(mutex_);
      forming_->SetIncarnation(answer->join().incarnation());
      record = forming_->record();
    }
    HOLDFAST_RETURN_IF_ERROR(WriteFormingRecord(settings_.data_dir, record));
    gate_.SetLife(/*begun=*/true, record.incarnation, record.rebuild_count);
    return absl::OkStatus();
  }
  return why;
}

absl::StatusOr<FirstNodes> PeerRoom::Join(const std::function<bool()>& give_up) {
  learns_addresses_ = true;
  absl::Duration next_notice = clock_.SinceBoot();
  while (true) {
    const absl::Status begun = JoiningRound();
    // No voters: the leaders of the groups say who they are.
    if (begun.ok()) return FirstNodes{cluster_id_, {}};
    if (begun.code() == absl::StatusCode::kFailedPrecondition) return begun;
    if (clock_.SinceBoot() >= next_notice) {
      next_notice = clock_.SinceBoot() + kFormingNotice;
      Log(LogLevel::kInfo, "joining",
          {{"waiting_because", Message(begun)},
           {"advice",
            format("on a member run: holdfast cluster join --node {} --address HOST:PORT; "
                   "`peers` here must name nodes that are members now",
                   settings_.node_id.value())}});
    }
    tell_waiting_("this node is waiting to be added to its cluster");
    std::this_thread::sleep_for(absl::ToChronoMilliseconds(kFormingPause));
    if (give_up()) return absl::CancelledError("stopped while it waited to join");
  }
}

absl::Status PeerRoom::SetFormed() {
  FormingRecord record;
  {
    MutexLock lock(mutex_);
    if (forming_ == nullptr) return absl::OkStatus();
    forming_->SetFormed();
    record = forming_->record();
  }
  HOLDFAST_RETURN_IF_ERROR(SaveFormedRecord(settings_.data_dir, record));
  gate_.SetStore(OriginOfStore(settings_.data_dir, record));
  return absl::OkStatus();
}

void PeerRoom::Open(raft::GroupHost& host, std::function<peer_call::Beat()> make_beat) {
  make_beat_ = std::move(make_beat);
  makes_beats_ = true;
  gate_.Open(host);
  learns_addresses_.store(true, std::memory_order_release);
}

std::vector<PeerAnswer> PeerRoom::TakeBeatAskers() {
  MutexLock lock(mutex_);
  return std::exchange(beat_askers_, {});
}

void PeerRoom::Tick() {
  if (transport_ == nullptr || make_beat_ == nullptr) return;
  if (told_.exchange(false, std::memory_order_acq_rel)) UpdatePeers();
  gate_.Tick();
  FollowMoves();
  for (const PeerAnswer& reply : TakeBeatAskers()) {
    peer_call::Answer answer;
    *answer.mutable_fresh_beat() = make_beat_();
    reply(std::move(answer));
  }
  const bool soon = beat_soon_.exchange(false, std::memory_order_acq_rel);
  if (!soon && clock_.SinceBoot() < next_beat_) return;
  next_beat_ = clock_.SinceBoot() + kBeatInterval;
  peer_call::Request question;
  *question.mutable_beat() = make_beat_();
  {
    MutexLock lock(mutex_);
    question.mutable_beat()->set_next_certificate(next_certificate_);
  }
  const std::string bytes = EncodeRequest(std::move(question));
  const absl::Duration sent = clock_.SinceBoot();
  for (const NodeId peer : peers()) {
    // Not by Call(), which takes the empty answer for an error.
    calls_.fetch_add(1, std::memory_order_relaxed);
    transport_->Call(peer, bytes, kBeatTimeout,
                     [this, peer, sent](const absl::StatusOr<std::string>& answer) {
                       beats_.OnSent(peer, answer.ok(), sent);
                       if (answer.ok()) beats_.OnRoundTrip(peer, clock_.SinceBoot() - sent);
                       if (AddressWatch::SaysDuplicate(answer.status())) OnRefusedAsDuplicate(peer);
                       if (!answer.ok()) gate_.OnHeartbeatFailed(peer, answer.status());
                     });
  }
}

void PeerRoom::Call(NodeId to, peer_call::Request request, absl::Duration timeout,
                    PeerAnswer done) {
  if (transport_ == nullptr) return done(absl::UnavailableError("this node has no peers"));
  calls_.fetch_add(1, std::memory_order_relaxed);
  CallPeer(*transport_, to, std::move(request), timeout, std::move(done));
}

raft::Transport& PeerRoom::transport() {
  if (transport_ == nullptr) return nobody_;
  return *transport_;
}

void PeerRoom::AddCounters(MetricRegistry& registry) const {
  const auto frames = [this](raft::StreamCounts raft::PeerCounts::*stream) {
    double sum = 0;
    if (transport_ == nullptr) return sum;
    for (const raft::PeerCounts& peer : transport_->Counts()) {
      sum += static_cast<double>((peer.*stream).frames);
    }
    return sum;
  };
  constexpr char kFrames[] = "holdfast_peer_frames_total";
  constexpr char kFramesHelp[] = "Frames of Raft messages sent to other nodes.";
  registry.AddCounterFunction(kFrames, kFramesHelp,
                              [frames] { return frames(&raft::PeerCounts::control); },
                              {{"stream", "control"}});
  registry.AddCounterFunction(kFrames, kFramesHelp,
                              [frames] { return frames(&raft::PeerCounts::bulk); },
                              {{"stream", "bulk"}});
  registry.AddCounterFunction(
      "holdfast_peer_calls_total", "Calls and proposals sent to other nodes.",
      [this] { return static_cast<double>(calls_.load(std::memory_order_relaxed)); });
}

void PeerRoom::Stop() {
  makes_beats_ = false;
  for (const PeerAnswer& reply : TakeBeatAskers())
    reply(absl::UnavailableError("the node is stopping"));
  addresses_.Stop();
  saver_.reset();
  if (transport_ != nullptr) transport_->Stop();
}

}  // namespace holdfast::node
