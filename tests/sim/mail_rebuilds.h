// tests/sim/mail_rebuilds.h
// MailRebuilds takes the store of one node at a time, and plays the process that then asks for a
// rebuild. The members' side and the hellos are the product's. A store is wiped, exchanged for the
// one from before its last rebuild, or cut off while a clone with an empty disk takes its place.
//
// Besides the usual checks: a store is replaced only after every other node has dropped it from all
// groups, no gate admits an obsolete store, and no current store is accused of amnesia.
// Threads: one. Lifetime: outlives the nodes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/mail_node.h"

namespace holdfast::raft_test {

class MailRebuilds {
 public:
  struct Parts {
    SimShared shared;
    const std::vector<std::unique_ptr<HostNode>>& nodes;
    std::function<void()> second_failure;
    node::NodeMutation mutation = node::NodeMutation::kNone;
  };
  MailRebuilds(Parts parts, uint64_t seed) : parts_(std::move(parts)), random_(seed) {}

  void Begin();
  // No further store is taken.
  void Finish() { is_finishing_ = true; }
  // Whether `to` refuses the messages of `from`. Two new processes exchange hellos first.
  bool Apart(NodeId from, NodeId to);
  void OnAmnesia(HostNode& node, const absl::Status& why);

  bool is_settled() const { return victim_ == nullptr; }
  uint64_t rebuilds() const { return rebuilds_; }

 private:
  enum class Stage { kAsking, kBegun, kReplaced, kAdmitted };

  void Step();
  void TakeStore();
  void Ask(HostNode& member);
  void Replace(uint64_t count);
  bool ExchangeHellos(HostNode& one, HostNode& other);
  std::string Token() const;

  const Parts parts_;
  Random random_;
  bool is_finishing_ = false;
  uint64_t rebuilds_ = 0;
  HostNode* victim_ = nullptr;
  Stage stage_ = Stage::kAsking;
  bool has_clone_ = false;
  uint64_t new_count_ = 0;
  std::set<NodeId> have_dropped_;
  std::map<std::pair<NodeId, NodeId>, std::pair<uint64_t, uint64_t>> greeted_lives_;
};

}  // namespace holdfast::raft_test
