// node/admin/core/queue_position.h
// The position in the queue at which the next admin call continues, and the reporting of groups
// whose latest entries may be missing.
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/replication/groups/fresh_rows.h"
#include "proto/admin.pb.h"

namespace holdfast::node {

// "7:token": the next group, and the position in it.
struct QueuePosition {
  uint32_t group = 1;
  std::string token;

  static absl::StatusOr<QueuePosition> Parse(const std::string& text);
  std::string ToString() const;
};

void TellLate(const LateGroup& late, google::protobuf::RepeatedPtrField<admin::LateGroup>* out);
void TellLate(const std::vector<LateGroup>& late,
              google::protobuf::RepeatedPtrField<admin::LateGroup>* out);

}  // namespace holdfast::node
