// queue/schedule/scheduler_cores.h
// Scheduler::Cores runs one Scheduler::Core for the default subqueue, and one for each named
// subqueue that has due mail and is not paused. It divides the group's attempts among them.
// Threads: as Scheduler.
// Limits:  options.subqueues_active_max; further subqueues take turns.
#pragma once

#include <absl/time/time.h>

#include <array>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "queue/schedule/scheduler_core.h"

namespace holdfast::queue {

class Scheduler::Cores {
 public:
  Cores(const SchedulerOptions& options, const RouteLookup& route_lookup, AttemptPermits& permits,
        uint32_t asker);

  void OnLeader();
  void OnFollower();
  void OnEvent(const Event& event, absl::Time now);
  void OnAttemptEnded(const AttemptEnded& ended);
  void OnPolicy();
  std::vector<Grant> Tick(absl::Time now, const TablesReader& reader, bool sweep);
  void SetPaused(bool paused);
  void SetBulkPaused(bool paused) { bulk_paused_ = paused; }
  void SetBulkRoom(size_t attempts) { bulk_room_ = attempts; }

  // The core that granted the attempt; the default one if the attempt is unknown.
  Core& CoreOf(uint64_t attempt_id);
  // Visits the cores that are running.
  template <typename Visit>
  void ForEach(const Visit& visit) {
    visit(default_);
    for (auto& [subqueue, named] : named_) {
      if (named.core->leading()) visit(*named.core);
    }
  }
  bool leading() const { return default_.leading(); }
  SchedulerCounts counts() const;

 private:
  // A core is *running* while it is leading(). A stopped one stays until its attempts have ended.
  struct Named {
    std::unique_ptr<Core> core;
    absl::Time started;
    absl::Time busy;       // When it last had work.
    bool checked = false;  // Whether its mailing was seen to be open since it started.
  };
  // The search for bulk subqueues with due mail, or for the others.
  struct Search {
    bool may_find = false;
    std::string cursor;  // Empty: it begins anew.
    absl::Time ended = absl::InfinitePast();
    size_t running = 0;
  };

  Search& SearchOf(bool bulk) { return searches_.at(bulk ? 1 : 0); }
  Core* Running(const Subqueue& subqueue);
  Core& Start(const Subqueue& subqueue, absl::Time now);
  void Stop(Core& core);
  // Stops a core of this kind that has no work or has had its turn. False: there is none.
  bool StopOne(bool bulk, absl::Time now);
  // Stops the cores of closed mailings and those that have long been idle.
  void Review(absl::Time now, const TablesReader& reader, bool sweep);
  void FindSubqueues(bool bulk, absl::Time now, const TablesReader& reader);
  // How many attempts the cores of this kind may grant now.
  size_t RoomFor(bool bulk) const;
  void Run(bool bulk, absl::Time now, const TablesReader& reader, bool sweep,
           std::vector<Grant>* grants);

  const SchedulerOptions options_;
  const RouteLookup& route_lookup_;
  AttemptPermits& permits_;
  const uint32_t asker_;
  uint64_t next_attempt_id_;
  Core default_;
  std::map<Subqueue, Named> named_;
  std::map<uint64_t, Core*> attempts_;  // Of named subqueues, by attempt id.
  std::array<Search, 2> searches_;
  uint32_t cores_made_ = 0;
  uint64_t calls_ = 0;
  bool paused_ = false;
  bool bulk_paused_ = false;
  size_t bulk_room_ = std::numeric_limits<size_t>::max();
};

}  // namespace holdfast::queue
