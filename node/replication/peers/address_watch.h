// node/replication/peers/address_watch.h
// AddressWatch runs a PeerLocator for each peer: it makes the probes, disconnects refused
// processes, and reports duplicates.
// Threads:  Tick() and Stop() from one thread at a time; the rest is thread-safe.
// Lifetime: the clock outlives it; the transport outlives Stop().
// Limits:   kKnownNodesMax peers. The processes of further nodes are admitted unchecked.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/replication/peers/peer_locator.h"
#include "raft/transport/grpc_transport.h"

namespace holdfast::node {

class AddressWatch {
 public:
  // A duplicate is reported for this long after it was last seen.
  static constexpr absl::Duration kWarnFor = absl::Minutes(10);

  explicit AddressWatch(const Clock& clock) : clock_(clock) {}

  // For GrpcTransportOptions::admit. kFailedPrecondition: a duplicate.
  absl::Status Admit(const raft::PeerProcess& process);
  // Whether a call failed because the peer's Admit() refused this process.
  static bool SaysDuplicate(const absl::Status& refusal);

  // Never waits. Fills in View::connected. Returns the peers that have moved.
  std::vector<raft::PeerAddress> Tick(raft::GrpcTransport& transport,
                                      std::map<NodeId, PeerLocator::View> peers);
  // Cancels the probes.
  void Stop() { rounds_.clear(); }

  // A sentence about a duplicate, for operators; empty if there is none.
  std::string Warning() const;

 private:
  struct ProbeRound {
    std::string current;
    std::vector<std::unique_ptr<raft::PeerProbe>> probes;
  };

  void StartRound(raft::GrpcTransport& transport, NodeId peer, const PeerLocator::View& view);
  // An empty verdict while a probe is running.
  PeerLocator::Verdict EndRound(NodeId peer);
  void LogDuplicates();

  const Clock& clock_;
  std::map<NodeId, ProbeRound> rounds_;
  std::map<NodeId, uint64_t> logged_;  // The process of the last duplicate.
  mutable Mutex mutex_;
  std::map<NodeId, PeerLocator> locators_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
