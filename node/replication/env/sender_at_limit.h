// node/replication/env/sender_at_limit.h
// A user, or one of the policy's `clients`, whose rate limit refuses its mail.
// Threads: values.
#pragma once

#include <absl/time/time.h>

#include "node/common/problem.h"

namespace holdfast::node {

struct SenderAtLimit {
  Problem problem;  // Its target is the sender's name.
  absl::Time since;
};

}  // namespace holdfast::node
