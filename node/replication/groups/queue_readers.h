// node/replication/groups/queue_readers.h
// QueueReaders holds a reader of this node's rows for each queue group.
// Threads: one. Lifetime: the groups outlive it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/groups.h"

namespace holdfast::node {

class QueueReaders {
 public:
  QueueReaders(const Groups& groups, uint32_t queue_groups) {
    for (uint32_t group = 1; group <= queue_groups; ++group) {
      rows_.push_back(groups.Rows(GroupId(group)));
      readers_.push_back(std::make_unique<GroupReader>(*rows_.back()));
      all_.push_back(readers_.back().get());
    }
  }

  const queue::TablesReader& Of(GroupId group) const { return *all_[group.value() - 1]; }
  // Index i belongs to queue group i + 1.
  std::span<const queue::TablesReader* const> all() const { return all_; }
  uint32_t size() const { return static_cast<uint32_t>(all_.size()); }

 private:
  std::vector<std::unique_ptr<raft::StateReader>> rows_;
  std::vector<std::unique_ptr<GroupReader>> readers_;
  std::vector<const queue::TablesReader*> all_;
};

}  // namespace holdfast::node
