// node/inbound/replay/open_outcomes.h
// OpenOutcomes tracks this node's submissions from their proposal until the group has decided them.
//
// A proposal that timed out may still commit, minutes later on a congested link. So it is followed
// by an Abandon command for the same queue id. Once that is applied, the message is either in the
// group's rows or can never be stored. Until then a duplicate submission must not be accepted.
//
// Threads: thread-compatible. No I/O, no clock: times are Clock::SinceBoot().
// Limits:  one entry for each session, and one for each timed-out proposal until `give_up`.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "node/inbound/replay/recent_submissions.h"

namespace holdfast::node {

class OpenOutcomes {
 public:
  // Without a result by `slow_at`, its client may soon get 451.
  void Add(const SeenMessage& message, absl::Duration slow_at);
  // The outcome is known, or no longer matters.
  void Remove(const std::string& queue_id) { entries_.erase(queue_id); }
  // Its proposal timed out: it is to be abandoned, until `give_up`.
  void TimedOut(const std::string& queue_id, absl::Duration give_up);
  // The Abandon was not applied, or that is not known.
  void AbandonAgain(const std::string& queue_id);

  struct Due {
    bool slow = false;                  // A proposal has passed its `slow_at`.
    std::vector<SeenMessage> abandon;   // Each is answered by Remove() or AbandonAgain().
    std::vector<std::string> given_up;  // Removed.
  };
  Due Take(absl::Duration now);

 private:
  enum class State { kProposed, kToAbandon, kAbandoning };
  struct Entry {
    GroupId group;
    State state = State::kProposed;
    absl::Duration due;  // `slow_at`, later `give_up`.
  };
  std::map<std::string, Entry> entries_;  // By queue id.
};

}  // namespace holdfast::node
