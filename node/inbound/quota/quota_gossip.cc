#include "node/inbound/quota/quota_gossip.h"

#include <utility>
#include <vector>

#include "node/replication/peers/peer_calls.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kFollowInterval = absl::Milliseconds(500);
constexpr absl::Duration kHeardLately = absl::Seconds(4);
constexpr absl::Duration kGossipTimeout = absl::Seconds(2);
// Connection counts are resent before they expire at other nodes (kConnectionsHeardFor).
constexpr absl::Duration kConnectionsInterval = absl::Seconds(1);

}  // namespace

void QuotaGossip::FollowPeers(absl::Duration now) {
  if (now - followed_ < kFollowInterval) return;
  followed_ = now;
  for (const auto& [peer, heard] : parts_.peers.beats().All()) {
    const auto known = peers_.find(peer);
    if (now - heard.heard > kHeardLately) {
      // A peer that returns receives the full state again, which is cheap and rare.
      if (known != peers_.end() && !known->second.calling) peers_.erase(known);
    } else if (known == peers_.end()) {
      peers_[peer].started_us = heard.beat.started_us();
    } else if (known->second.started_us != heard.beat.started_us() && !known->second.calling) {
      known->second = Told();
      known->second.started_us = heard.beat.started_us();
    }
  }
}

bool QuotaGossip::Tell(absl::Duration now, Told* told, peer_call::TrustNews* updates) const {
  bool has_updates = parts_.rates.Tell(&told->senders, kUpdatesPerCallMax, updates);
  for (peer_call::GuardedLogin& one : parts_.guard.Updates(&told->logins, kUpdatesPerCallMax)) {
    *updates->add_logins() = std::move(one);
    has_updates = true;
  }
  const uint64_t connections = parts_.rates.connections_version();
  const bool is_due = parts_.rates.has_connections() && now - told->at >= kConnectionsInterval;
  has_updates |= is_due || std::exchange(told->connections, connections) != connections;
  told->at = now;
  return has_updates;
}

void QuotaGossip::Tick() {
  if (parts_.peers.alone()) return;
  const absl::Duration now = parts_.clock.SinceBoot();
  std::vector<std::pair<NodeId, peer_call::Request>> calls;
  std::map<NodeId, Told> after;
  {
    MutexLock lock(mutex_);
    FollowPeers(now);
    for (auto& [peer, told] : peers_) {
      if (told.calling) continue;
      Told next = told;
      peer_call::Request request;
      if (!Tell(now, &next, request.mutable_trust_news())) continue;
      told.calling = true;
      after[peer] = next;
      calls.emplace_back(peer, std::move(request));
    }
  }
  for (auto& [peer, request] : calls) {
    parts_.peers.Call(peer, std::move(request), kGossipTimeout,
                      [this, peer = peer, next = after[peer]](const auto& answer) {
                        MutexLock lock(mutex_);
                        Told& told = peers_[peer];
                        if (answer.ok()) told = next;
                        told.calling = false;
                      });
  }
}

void QuotaGossip::Hear(NodeId peer, const peer_call::TrustNews& updates) {
  parts_.rates.Learn(peer, updates);
  for (const peer_call::GuardedLogin& one : updates.logins()) parts_.guard.Learn(one);
}

}  // namespace holdfast::node
