// node/replication/peers/fake_peers.h
// FakePeers are other nodes for tests: calls wait in `calls` until the test answers them.
#pragma once

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "node/replication/peers/peers.h"

namespace holdfast::node {

class FakePeers : public Peers {
 public:
  struct Asked {
    NodeId to;
    peer_call::Request request;
    PeerAnswer done;
  };

  // Without `others`: this node is alone.
  explicit FakePeers(std::vector<NodeId> others = {}) : others_(std::move(others)) {}

  bool alone() const override { return others_.empty(); }
  void Call(NodeId to, peer_call::Request request, absl::Duration /*timeout*/,
            PeerAnswer done) override {
    calls.push_back({to, std::move(request), std::move(done)});
  }
  // Answers the oldest call.
  void Answer(absl::StatusOr<peer_call::Answer> answer) {
    const PeerAnswer done = std::move(calls.front().done);
    calls.pop_front();
    done(std::move(answer));
  }
  void Tick() override {}
  void BeatSoon() override { ++beats_asked; }
  void SetNodes(const std::vector<PeerChange>& /*changes*/) override {}
  std::vector<NodeId> peers() const override { return others_; }
  std::vector<NodeId> nodes() const override { return others_; }
  const BeatTable& beats() const override { return beat_table; }

  std::deque<Asked> calls;
  BeatTable beat_table;
  int beats_asked = 0;

 private:
  const std::vector<NodeId> others_;
};

}  // namespace holdfast::node
