// node/backup_mx/outage/bounce_streaks.h
// BounceStreaks counts the messages that each hosted domain has refused since it last accepted one.
// Unknown recipients do not count, because spammers guess addresses.
// Threads: owned by the apply context; pure.
// Limits:  one entry for each domain, in memory: the count begins again after a restart.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "queue/state/events.h"

namespace holdfast::node {

struct BounceStreak {
  std::string domain;
  uint64_t messages = 0;
  absl::Time since = absl::InfiniteFuture();
  queue::QueueId last_message;
};

class BounceStreaks {
 public:
  static constexpr size_t kMessagesMin = 10;
  static constexpr size_t kListedMax = 10;

  void OnEnded(const queue::RecipientFinal& ended);
  // Those of at least kMessagesMin: the kListedMax with the newest mail, by domain.
  std::vector<BounceStreak> List() const;

 private:
  std::map<std::string, BounceStreak> streaks_;
};

}  // namespace holdfast::node
