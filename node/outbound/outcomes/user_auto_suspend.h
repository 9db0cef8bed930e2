// node/outbound/outcomes/user_auto_suspend.h
// UserAutoSuspend suspends a user who sends to too many nonexistent recipients, a sign of a
// purchased list or a stolen password. The policy sets the threshold
// (unknown_recipients_percent_max); it is off by default. `holdfast user start` lifts a suspension.
//
// The window is kAnswersWatched replies across the cluster. Each node watches an equal share, since
// a user's mail is spread over all nodes.
//
// Threads:  owned by the apply context.
// Lifetime: everything in NodeEnv outlives it. Stop the apply context before destroying it.
// Limits:   kUsersWatched users; further ones are not tracked.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>

#include "base/clock.h"
#include "base/context.h"
#include "node/outbound/delivery/attempt.h"
#include "node/replication/control/policy.h"
#include "node/replication/control/records.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peers.h"

namespace holdfast::node {

inline constexpr size_t kAnswersWatched = 200;
inline constexpr size_t kUsersWatched = 10'000;

class UserAutoSuspend {
 public:
  explicit UserAutoSuspend(const NodeEnv& env) : env_(env) {}

  // Takes the result of an attempt with this user's mail. `user` is empty for unauthenticated mail.
  void Hear(const AttemptTask& task, const AttemptReport& report);

 private:
  struct Answers {
    std::deque<bool> unknown;  // Oldest first.
    size_t count = 0;          // Number of true entries.
    uint64_t version = 0;      // Of the user's record.
  };
  void Stop(const std::string& user, const Answers& answers);

  const NodeEnv env_;
  std::map<std::string, Answers> users_;
  std::set<std::string> asked_;  // Suspensions that are being proposed.
};

}  // namespace holdfast::node
