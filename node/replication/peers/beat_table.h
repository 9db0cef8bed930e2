// node/replication/peers/beat_table.h
// BeatTable has what each peer last told of itself (peer_call::Beat), and how long ago.
// Threads: thread-safe. Limits: one beat for each peer ever heard of; the transport knows them all.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "base/strong_id.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

inline constexpr size_t kRoundTripSamples = 10;

struct HeardBeat {
  peer_call::Beat beat;
  absl::Duration heard;  // Clock::SinceBoot().
  // When the first of this node's own heartbeats was sent that the peer has not answered since.
  std::optional<absl::Duration> unanswered_since = std::nullopt;
  // Of this node's last kRoundTripSamples heartbeats that the peer answered.
  std::vector<absl::Duration> round_trips = {};
};

class BeatTable {
 public:
  void Put(NodeId peer, peer_call::Beat beat, absl::Duration now) {
    MutexLock lock(mutex_);
    HeardBeat& last = beats_[peer];
    if (last.beat.started_us() != beat.started_us()) last.unanswered_since.reset();
    last.beat = std::move(beat);
    last.heard = now;
  }
  // The result of a heartbeat that this node sent at `sent`.
  void OnSent(NodeId peer, bool answered, absl::Duration sent) {
    MutexLock lock(mutex_);
    if (answered) answered_[peer] = std::max(answered_[peer], sent);
    const auto found = beats_.find(peer);
    if (found == beats_.end()) return;
    std::optional<absl::Duration>& since = found->second.unanswered_since;
    since = answered ? std::nullopt : std::optional(since.value_or(sent));
  }
  void OnRoundTrip(NodeId peer, absl::Duration time) {
    MutexLock lock(mutex_);
    const auto found = beats_.find(peer);
    if (found == beats_.end()) return;
    std::vector<absl::Duration>& times = found->second.round_trips;
    if (times.size() == kRoundTripSamples) times.erase(times.begin());
    times.push_back(time);
  }
  // Whether the peer has answered a heartbeat that was sent at `since` or later. It has then
  // accepted this node's hello.
  bool HasAnswered(NodeId peer, absl::Duration since) const {
    MutexLock lock(mutex_);
    const auto found = answered_.find(peer);
    return found != answered_.end() && found->second >= since;
  }
  std::optional<HeardBeat> Of(NodeId peer) const {
    MutexLock lock(mutex_);
    const auto found = beats_.find(peer);
    if (found == beats_.end()) return std::nullopt;
    return found->second;
  }
  // Fitness.recovered_members of the heartbeats that arrived after `since`.
  std::set<NodeId> RecoveredMembers(absl::Duration since) const {
    std::set<NodeId> members;
    MutexLock lock(mutex_);
    for (const auto& [peer, last] : beats_) {
      if (last.heard <= since) continue;
      for (const uint64_t id : last.beat.fitness().recovered_members()) members.insert(NodeId{id});
    }
    return members;
  }
  std::map<NodeId, HeardBeat> All() const {
    MutexLock lock(mutex_);
    return beats_;
  }

 private:
  mutable Mutex mutex_;
  std::map<NodeId, HeardBeat> beats_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, absl::Duration> answered_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
