// node/replication/peers/peer_evidence.h
// PeerEvidence keeps what the hellos of refused connections show about this node's membership.
//
// Only a refusal of this node's own call can fence it, because that comes from the member's known
// address. A hello that another process sends, such as a recovered copy of a member's disk on a
// test machine, is only reported.
//
// Threads: thread-compatible. Pure; times are Clock::SinceBoot().
// Limits:  kKnownNodesMax peers.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <set>

#include "base/strong_id.h"
#include "proto/peer_call.pb.h"

namespace holdfast::node {

// Why this node is no longer a part of the working cluster.
struct Exclusion {
  bool removed = false;
  std::set<NodeId> recovered = {};  // Members that were recovered from this node's incarnation.

  bool operator==(const Exclusion&) const = default;
};

class PeerEvidence {
 public:
  // Longer than the pause between two attempts to connect.
  static constexpr absl::Duration kLifetime = absl::Seconds(30);

  struct Findings {
    Exclusion exclusion;
    // Peers that were met within kLifetime, and are on the other side of a recovery.
    std::set<NodeId> split;
    std::set<NodeId> unrelated;  // The same for those of a separate formation.
  };

  // `own` is this node's hello for that peer.
  void OnHello(NodeId peer, const peer_call::Hello& said, const peer_call::Hello& own,
               absl::Duration now);
  // The peer has refused this node's call, and sent `said` with the error.
  void OnRefusal(NodeId peer, const peer_call::Hello& said, const peer_call::Hello& own,
                 absl::Duration now);
  // A peer that sends no hello with its errors has said so.
  Findings At(absl::Duration now) const;

 private:
  struct Meeting {
    absl::Duration at;
    bool is_split = false;
  };

  Exclusion exclusion_;
  std::map<NodeId, Meeting> other_formations_;
};

}  // namespace holdfast::node
