// node/outbound/pools/source_usage.h
// SourceUsage adds up what all queue groups have sent from a source address, from this node's
// replicas (queue/state/source_rows.h).
// Threads: thread-compatible.
// Errors:  a row that cannot be read counts as absent.
// Limits:  OfAddress() reads kRowsPerGroupMax rows of each group.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proto/queue_rows.pb.h"
#include "queue/state/source_rows.h"
#include "queue/state/tables.h"

namespace holdfast::node {

class Groups;
struct IpPool;

class SourceUsage {
 public:
  static constexpr size_t kRowsPerGroupMax = 20'000;

  SourceUsage(const Groups& groups, uint32_t queue_groups);
  // One reader for each group; they outlive it.
  explicit SourceUsage(std::vector<const queue::TablesReader*> readers);

  // The counts are those of the latest day on which any group sent.
  queue::rows::SourceRow Of(const queue::SourceName& name, absl::Time now) const;
  // By receiver.
  std::map<std::string, queue::rows::SourceRow> OfAddress(const std::string& address,
                                                          absl::Time now) const;
  // The least number of days in which the pool can send `messages` to one receiver, if each
  // address is as warm there as it is anywhere. nullopt: warm-up does not limit the pool.
  std::optional<uint32_t> WarmUpDays(const IpPool& pool, uint64_t messages, absl::Time now) const;

 private:
  std::vector<std::shared_ptr<const void>> owned_;
  std::vector<const queue::TablesReader*> readers_;
};

}  // namespace holdfast::node
