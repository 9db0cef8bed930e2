// node/common/shutdown.h
// Shutdown stops what a node has started. Whoever creates a service registers its stop in the same
// place, so a node that fails halfway through its start stops exactly what exists.
//
//   scrubber_ = shutdown.Make<Scrubber>(StopPhase::kJobs, parts);
//
// The phases run in their order. Within a phase, what was registered last stops first.
// Threads: the thread that starts and stops the node.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

namespace holdfast::node {

// This is not the reverse of the start: sources of mail end while the groups can still commit, and
// operators are answered until the attempts have drained.
enum class StopPhase {
  kAnnounce,    // Health checks and operators learn that the node is stopping.
  kLeadership,  // Its groups go to other nodes.
  kClients,     // SMTP sessions and HTTP API requests finish.
  kSubmitters,  // So does what proposes on their behalf.
  kDeliveries,  // Attempts drain.
  kLookups,     // DNS and HTTPS requests are cancelled, so that nothing below waits for them.
  kJobs,        // Long-running work that an admin call may wait for.
  kAdmin,       // The admin API and the HTTP listeners.
  kConsensus,   // Duties, groups and the connections to other nodes.
  kThreads,     // The contexts and io threads.
  kStorage,     // What has timers in the stopped io contexts, and then the files.
};

class Shutdown {
 public:
  void Add(StopPhase phase, std::function<void()> stop) {
    stops_[phase].push_back(std::move(stop));
  }
  // Creates a service, and registers its Stop(). The result must live until Run() has returned.
  template <typename Service, typename... Arguments>
  std::unique_ptr<Service> Make(StopPhase phase, Arguments&&... arguments) {
    auto service = std::make_unique<Service>(std::forward<Arguments>(arguments)...);
    Add(phase, [made = service.get()] { made->Stop(); });
    return service;
  }

  // Runs each registered stop once.
  void Run() {
    for (const auto& [phase, stops] : std::exchange(stops_, {})) {
      for (auto stop = stops.rbegin(); stop != stops.rend(); ++stop) (*stop)();
    }
  }

 private:
  std::map<StopPhase, std::vector<std::function<void()>>> stops_;
};

}  // namespace holdfast::node
