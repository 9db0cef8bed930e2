// tests/sim/host_network.h
// The network between simulated nodes: it delays, loses, repeats and reorders messages, and cuts
// links one way or both. Fetches go piece by piece, and break. Bodies are filled in when a message
// leaves, some time after it was sent, as the real transport does it. After Limit(), messages
// and calls keep their order within each connection, and share the bandwidth of their sender.
// Threads:  one.
// Lifetime: the nodes given to Join() outlive it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/host_node.h"
#include "tests/sim/uplink.h"

namespace holdfast::raft_test {

struct NetworkWeather {
  uint64_t lose_permille = 0;
  uint64_t repeat_permille = 0;
  uint64_t late_permille = 0;                        // Take up to late_max instead of delay_max.
  absl::Duration queue_max = absl::Milliseconds(1);  // Before it leaves.
  absl::Duration delay_max = absl::Milliseconds(3);
  absl::Duration late_max = absl::Milliseconds(500);
  absl::Duration fetch_timeout = absl::Seconds(2);
};

struct LinkLimits {
  uint64_t bits_per_second = 1'000'000'000;      // Of each node's uplink.
  absl::Duration delay = absl::Milliseconds(1);  // One way.
  bool appends_overtake = false;                 // NodeMutation::kAppendsOvertake.
};

class HostNetwork {
 public:
  explicit HostNetwork(const SimShared& shared) : shared_(shared) {}

  // Whether nothing gets from one node to the other, because of what one of them knows.
  using Apart = std::function<bool(NodeId from, NodeId to)>;
  void SetApart(Apart apart) { apart_ = std::move(apart); }

  void Join(HostNode& node) { nodes_[node.id()] = &node; }
  // Makes and joins a node for each voter. Logs are short, so one that was away needs a snapshot.
  std::vector<std::unique_ptr<HostNode>> MakeNodes(const std::vector<NodeId>& voters,
                                                   uint32_t groups,
                                                   const HostNode::MakeInside& make);
  NetworkWeather& weather() { return weather_; }
  // Before the nodes start. Replaces the weather's delays, except for fetches.
  void Limit(const LinkLimits& limits) { limits_ = limits; }

  void Send(HostNode& from, NodeId to, GroupId group, raft::Message message);
  void Fetch(HostNode& from, NodeId peer, std::string request,
             std::shared_ptr<raft::FetchSink> sink);
  // As Transport::Call(): `done` is heard in the life that asked, or not at all.
  void Call(HostNode& from, NodeId to, std::string request, absl::Duration timeout,
            raft::CallReply done);
  // The node's life ends: its fetches and calls are dropped, and those to it break.
  void Forget(NodeId node);

  // One direction.
  void Cut(NodeId from, NodeId to) { cut_.insert({from, to}); }
  // Some kind of cut, or the end of all of them.
  void CutOrMend();
  void Mend() {
    cut_.clear();
    refused_until_.clear();
  }
  // Both nodes see the connections between them close. New ones are refused for `refused_for`.
  void Reset(NodeId a, NodeId b, absl::Duration refused_for);
  // For hosts without a node around them, whose feature level would decide that.
  void AllowEarlyElections() { elect_early_ = true; }
  // Both directions are open.
  bool Connects(NodeId a, NodeId b) const { return !IsCut(a, b) && !IsCut(b, a); }

  uint64_t delivered() const { return delivered_; }
  // In Raft messages with entries, from all nodes. Counted after Limit() only.
  uint64_t entry_bytes_sent() const { return entry_bytes_sent_; }

 private:
  struct Sent {
    NodeId from;
    uint64_t from_life = 0;
    NodeId to;
    GroupId group;
    raft::Message message;
    uint64_t rebuilds = 0;  // Of both nodes. No connection outlasts one.
  };

  // An answer that is being pulled. The source lives at `peer`, from its first piece on.
  struct Fetching {
    NodeId from;
    NodeId peer;
    std::string request;
    std::shared_ptr<raft::FetchSink> sink;
    std::unique_ptr<raft::FetchSource> source;
  };

  // A question without its answer.
  struct Calling {
    NodeId from;
    NodeId to;
    raft::CallReply done;
  };

  absl::Duration UpTo(absl::Duration most);
  NodeId AnyNode();
  uint64_t RebuildsOf(const Sent& sent) const;
  void CutOff(NodeId alone);
  void CutBridge(NodeId bridge);
  // The others see the end of its connections, while some of what it had sent is still on its way.
  void Close(NodeId gone);
  void CloseAt(HostNode& node, NodeId peer);
  bool IsRefused(NodeId a, NodeId b) const;
  void Leave(Sent sent);
  void LeaveByUplink(Sent sent);
  // After Limit(): runs `arrive` when the last byte has reached the other end.
  void Transmit(NodeId from, Uplink::Connection connection, uint64_t bytes,
                std::function<void()> arrive);
  void Arrive(Sent sent);
  // The sender may notice that something to `to` was lost.
  void Lost(const Sent& sent, bool surely);

  bool IsCut(NodeId from, NodeId to) const;
  bool Passes(NodeId from, NodeId to);
  // Runs `step` at `node` for fetch `number` after a while, unless it has broken by then.
  void FetchLater(uint64_t number, NodeId node, std::function<void(uint64_t)> step);
  void DeliverCall(uint64_t number, NodeId from, NodeId to, std::string request);
  void EndCall(uint64_t number, absl::StatusOr<std::string> answer);
  void GivePiece(uint64_t number);
  void TakePiece(uint64_t number, std::string piece);
  void EndFetch(uint64_t number, const absl::Status& status);

  const SimShared shared_;
  NetworkWeather weather_;
  std::optional<LinkLimits> limits_;
  std::map<NodeId, Uplink> uplinks_;
  uint64_t entry_bytes_sent_ = 0;
  Apart apart_;
  std::map<NodeId, HostNode*> nodes_;
  std::set<std::pair<NodeId, NodeId>> cut_;
  std::map<std::pair<NodeId, NodeId>, absl::Duration> refused_until_;
  bool elect_early_ = false;
  std::map<uint64_t, Fetching> fetches_;
  uint64_t next_fetch_ = 1;
  std::map<uint64_t, Calling> calls_;
  uint64_t next_call_ = 1;
  uint64_t delivered_ = 0;
};

}  // namespace holdfast::raft_test
