#include "node/replication/peers/address_watch.h"

#include <optional>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

// The refused process looks for these words, so they must be the same in all releases.
constexpr std::string_view kDuplicateWords = "is a duplicate of node";

PeerLocator::Answer LocatorAnswer(const raft::ProbeResult& result) {
  if (!result.hello) return {result.process_id, false};
  const absl::StatusOr<peer_call::Hello> hello = DecodeHello(*result.hello);
  return {result.process_id, hello.ok() && !hello->unverified()};
}

std::string DuplicateText(NodeId node, const PeerLocator::Duplicate& duplicate) {
  return format(
      "a second process with the ID of node {}{}{} was refused: stop it, or restart it if the "
      "first one has been stopped (docs/guides/cluster.md#cloned-nodes)",
      node.value(), duplicate.address.empty() ? "" : " at ", duplicate.address);
}

}  // namespace

absl::Status AddressWatch::Admit(const raft::PeerProcess& process) {
  MutexLock lock(mutex_);
  if (locators_.size() >= kKnownNodesMax && !locators_.contains(process.node)) {
    return absl::OkStatus();
  }
  if (locators_[process.node].Admit(process.id, process.announced, clock_.SinceBoot())) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "the connecting process {} {}: another process answered at that node's address",
                    kDuplicateWords, process.node.value());
}

bool AddressWatch::SaysDuplicate(const absl::Status& refusal) {
  return Message(refusal).contains(kDuplicateWords);
}

void AddressWatch::StartRound(raft::GrpcTransport& transport, NodeId peer,
                              const PeerLocator::View& view) {
  std::vector<std::string> addresses;
  {
    MutexLock lock(mutex_);
    addresses = locators_[peer].StartRound(view, clock_.SinceBoot());
  }
  if (addresses.empty()) return;
  ProbeRound& round = rounds_[peer];
  round.current = view.current;
  for (const std::string& address : addresses) {
    round.probes.push_back(transport.Probe({peer, address}));
  }
}

PeerLocator::Verdict AddressWatch::EndRound(NodeId peer) {
  std::vector<PeerLocator::Answer> answers;
  for (const auto& probe : rounds_.at(peer).probes) {
    const std::optional<raft::ProbeResult> result = probe->result();
    if (!result) return {};
    answers.push_back(LocatorAnswer(*result));
  }
  rounds_.erase(peer);
  MutexLock lock(mutex_);
  return locators_[peer].EndRound(answers, clock_.SinceBoot());
}

std::vector<raft::PeerAddress> AddressWatch::Tick(raft::GrpcTransport& transport,
                                                  std::map<NodeId, PeerLocator::View> peers) {
  std::erase_if(rounds_, [&peers](const auto& round) {
    const auto found = peers.find(round.first);
    return found == peers.end() || found->second.current != round.second.current;
  });
  for (const raft::PeerCounts& counts : transport.Counts()) {
    if (peers.contains(counts.peer)) peers[counts.peer].connected = counts.control.connected;
  }
  std::vector<raft::PeerAddress> moved;
  for (const auto& [peer, view] : peers) {
    if (!rounds_.contains(peer)) {
      StartRound(transport, peer, view);
      continue;
    }
    const PeerLocator::Verdict verdict = EndRound(peer);
    for (const uint64_t process : verdict.refused) transport.Disconnect(peer, process);
    if (verdict.moved_to.empty()) continue;
    Log(LogLevel::kWarn, "peer_moved",
        {{"peer", peer.value()}, {"from", view.current}, {"to", verdict.moved_to}});
    moved.push_back({peer, verdict.moved_to});
  }
  LogDuplicates();
  return moved;
}

void AddressWatch::LogDuplicates() {
  MutexLock lock(mutex_);
  for (const auto& [peer, locator] : locators_) {
    const std::optional<PeerLocator::Duplicate>& one = locator.duplicate();
    if (!one || std::exchange(logged_[peer], one->process) == one->process) continue;
    Log(LogLevel::kError, "duplicate_node",
        {{"peer", peer.value()}, {"reason", DuplicateText(peer, *one)}});
  }
}

std::string AddressWatch::Warning() const {
  MutexLock lock(mutex_);
  for (const auto& [peer, locator] : locators_) {
    const std::optional<PeerLocator::Duplicate>& one = locator.duplicate();
    if (one && clock_.SinceBoot() - one->seen < kWarnFor) return DuplicateText(peer, *one);
  }
  return "";
}

}  // namespace holdfast::node
