// node/replication/groups/leader_table.h
// LeaderTable says which queue groups this node leads right now, and whom it takes for the leader
// of the others. Groups' state machines write the first (after their leader's first entry was
// applied), the node's tick the second; the submit path reads both for each message.
// Threads: thread-safe, atomics per group. An answer is a moment old: a proposal to a group that
//          was just lost answers kFailedPrecondition.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/strong_id.h"

namespace holdfast::node {

class LeaderTable {
 public:
  // Queue groups 1..queue_groups.
  explicit LeaderTable(uint32_t queue_groups) : leads_(queue_groups), known_(queue_groups) {}

  void Set(GroupId group, bool leads) {
    if (group.value() >= 1 && group.value() <= leads_.size()) {
      leads_[group.value() - 1].store(leads, std::memory_order_release);
    }
  }

  bool Leads(GroupId group) const {
    return group.value() >= 1 && group.value() <= leads_.size() &&
           leads_[group.value() - 1].load(std::memory_order_acquire);
  }

  // Another node that is known to lead; 0: nobody, or this node.
  void SetElsewhere(GroupId group, NodeId leader) {
    if (group.value() >= 1 && group.value() <= known_.size()) {
      known_[group.value() - 1].store(leader.value(), std::memory_order_release);
    }
  }

  // The queue group that takes mail while none has a leader, because it expects one at once.
  void SetFallback(std::optional<GroupId> group) {
    fallback_.store(group ? group->value() : 0, std::memory_order_release);
  }

  // While set, Next() does not prefer the groups that are led here, so that mail leaves from the
  // addresses of all nodes.
  void SetSpreads(bool spreads) { spreads_.store(spreads, std::memory_order_relaxed); }

  // Led here, or by another node that is known.
  bool HasLeader(GroupId group) const {
    return Leads(group) || (group.value() >= 1 && group.value() <= known_.size() &&
                            known_[group.value() - 1].load(std::memory_order_acquire) != 0);
  }

  // Groups in turn, so that messages spread evenly: of those led here, or else of those that
  // somebody leads, or else the fallback, if any. `in_company`: others are on their way. Then
  // kTogether go to one group before its turn is over: they share entries, syncs and frames there,
  // and again when they are delivered.
  std::optional<GroupId> Next(bool in_company = false) {
    const uint64_t start =
        turn_.fetch_add(in_company ? 1 : kTogether, std::memory_order_relaxed) / kTogether;
    std::optional<GroupId> elsewhere;
    for (size_t i = 0; i < leads_.size(); ++i) {
      const size_t place = (start + i) % leads_.size();
      const GroupId group{static_cast<uint32_t>(place) + 1};
      if (Leads(group) || (spreads_.load(std::memory_order_relaxed) && HasLeader(group)))
        return group;
      if (!elsewhere && known_[place].load(std::memory_order_acquire) != 0) elsewhere = group;
    }
    const uint32_t fallback = fallback_.load(std::memory_order_acquire);
    return elsewhere || fallback == 0 ? elsewhere : GroupId{fallback};
  }

  // Some group can take mail, here or by way of another node, or as the fallback.
  bool AnyHasLeader() const {
    for (size_t place = 0; place < leads_.size(); ++place) {
      if (leads_[place].load(std::memory_order_acquire)) return true;
      if (known_[place].load(std::memory_order_acquire) != 0) return true;
    }
    return fallback_.load(std::memory_order_acquire) != 0;
  }

  uint32_t queue_groups() const { return static_cast<uint32_t>(leads_.size()); }

  static constexpr uint64_t kTogether = 32;

 private:
  std::vector<std::atomic<bool>> leads_;
  std::vector<std::atomic<uint64_t>> known_;
  std::atomic<uint32_t> fallback_{0};  // 0: none.
  std::atomic<uint64_t> turn_{0};
  std::atomic<bool> spreads_{false};
};

}  // namespace holdfast::node
