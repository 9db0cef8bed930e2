// node/outbound/paths/route_fallbacks.h
// RouteFallbacks switches a route to its fallback, and back. The switch is a pause record
// (FallbackScope() in pauses.h), which PolicySnapshot::RouteFor() follows on every node.
//
// It begins ten seconds after a failure of the first next hop, unless some node delivers there
// meanwhile. One node then tests the first next hop each minute: with a probe if no session could
// be established, and otherwise with a message. A shorter first retry interval shortens both times.
//
// Threads:  owned by the apply context.
// Lifetime: everything in Parts outlives it. Stop the apply context and the io threads before
//           destroying it.
// Limits:   a route by MX records switches for each destination, for at most 200 at a time.
//           A switch retries the last 10,000 messages that this node has deferred on such routes.
#pragma once

#include <map>
#include <set>
#include <string>

#include <deque>
#include "node/outbound/delivery/attempt_runner.h"
#include "node/outbound/outcomes/attempt_facts.h"
#include "node/outbound/outcomes/pause_store.h"
#include "node/outbound/outcomes/recent_successes.h"
#include "node/outbound/paths/connect_fault_monitor.h"
#include "queue/state/events.h"

namespace holdfast::node {

class RouteFallbacks {
 public:
  struct Parts : NodeEnv {
    AttemptRunner& runner;
    ProviderAuthGate& logins;
    const ConnectFaultMonitor& connect_faults;
    RecentSuccesses& successes;
    std::function<void(GroupId, const std::set<std::string>& queue_ids)> retry = nullptr;
  };
  explicit RouteFallbacks(const Parts& parts) : parts_(parts), pause_store_(parts) {}

  // Just before an attempt. It may direct the task to the first next hop, as a trial. An error says
  // why this mail must not take the fallback.
  absl::Status Prepare(AttemptTask& task);
  // For every attempt of this node.
  void Observe(const AttemptTask& task, AttemptFacts* facts);
  // The task's first next hop has refused a series of mail. Returns whether the route switches.
  bool Divert(const AttemptTask& task, const std::string& why);
  // For a pause that stops such mail. An automatic one of the whole first next hop, or of our
  // addresses at an MX host, counts as a failure.
  void OnPaused(const Pause& pause, const std::string& destination, const std::string& sender);
  void OnSlow(const SlowAttempt& slow);
  // For the attempts of all nodes.
  void OnRecorded(const queue::AttemptRecorded& attempt, const std::string& sender);

  static constexpr absl::Duration kTickInterval = absl::Milliseconds(250);
  void Tick();

 private:
  struct Suspicion {
    PausedMail scope;
    PauseTest test;
    std::string reason;
    std::string next_hop_name;
    absl::Time since;
    bool is_proven = false;
  };

  struct Deferred {
    std::string record_name;
    GroupId group;
    std::string queue_id;
  };

  void RetryDeferred(const std::string& record_name, size_t count_max);
  // Returns the time until the switch; nullopt if there can be none.
  std::optional<absl::Duration> Suspect(const AttemptTask& task, const RouteSettings& route,
                                        const std::string& why, bool needs_message);
  // Returns whether the suspicion is over.
  bool Advance(const PolicySnapshot& policy, const Suspicion& suspicion);
  bool IsPaused(const PolicySnapshot& policy, const RouteSettings& fallback) const;
  bool ClaimTrial(Pause record, std::function<void(bool)> done);
  void Review(const PolicySnapshot& policy, const Pause& record);

  const Parts parts_;
  PauseStore pause_store_;
  // These are by record name.
  std::map<std::string, Suspicion> suspicions_;
  std::map<std::string, PauseTest> in_force_;
  std::set<std::string> working_;  // A test has passed, and the end is not written yet.
  std::deque<Deferred> deferred_;
  absl::Duration next_nudge_;
  absl::Duration next_claim_;
};

}  // namespace holdfast::node
