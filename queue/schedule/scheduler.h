// queue/schedule/scheduler.h
// Scheduler decides, on a group's leader, which units are attempted now: it knows who has work, and
// gives each its turn. It holds a bounded window of ready units of a bounded number of active
// destinations and reads the rest from the tables when there is room, so its memory does not depend
// on the queue.
//
//   scheduler.OnLeader(now);                             // the leader's own first entry is applied
//   scheduler.OnEvents(result.events, now);              // after each committed batch
//   for (Grant& grant : scheduler.Tick(now, reader)) ... // every 50 ms or so
//   ... scheduler.GoOn(now, reader) ...                  // after events, when permits come back
//   scheduler.OnAttemptEnded(ended);                     // once per grant, when its outcome
//                                                        // command was applied, refused or gone
//
// How many attempts at once a destination gets, and the next hop that it shares with others, and
// who rests because nothing there answers, AttemptPermits says: it knows what all groups of the
// node found out. Which way mail takes, RouteLookup says: of one destination's mail, what can't go
// its way now keeps back nothing that can.
//
// Each subqueue (queue/state/subqueue.h) is scheduled separately. Bulk mail gets the attempts that
// other mail leaves. A paused mailing costs one read at a time, however much mail it has.
//
// What it promises: a unit granted is not granted again before its OnAttemptEnded; destinations
// take turns, one grant each, so a destination with a million messages delays nobody; a due
// destination is found within one sweep of the wake index (options.wake_rows_per_tick rows a tick),
// or, where its row was written more than a second after its time, within five seconds more
// (a minute while many destinations wait for one next hop);
// a resting destination is probed by one attempt when its rest is over. It does not promise that a
// granted unit still exists: read its row, and end the attempt with kGone when it does not.
//
// Threads: owned by the apply context; pure.
// Limits:  every one in SchedulerOptions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/route_lookup.h"
#include "queue/schedule/scheduler_types.h"
#include "queue/state/events.h"
#include "queue/state/queue_types.h"
#include "queue/state/tables.h"

namespace holdfast::queue {

class Scheduler {
 public:
  // `ways` is asked inside of all calls; it and `permits` outlive the scheduler. `asker` is its
  // name there.
  Scheduler(const SchedulerOptions& options, const RouteLookup& route_lookup,
            AttemptPermits& permits, uint32_t asker);
  ~Scheduler();
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  // Begins to grant. Forgets everything of an earlier leadership but attempt ids and the grants
  // that have not ended: their units stay untouched until OnAttemptEnded.
  void OnLeader(absl::Time now);
  // Grants nothing from now on; attempts that run may still be reported.
  void OnFollower();

  // Of a committed batch, in order; other kinds of events are passed over.
  void OnEvents(std::span<const Event> events, absl::Time now);
  void OnAttemptEnded(const AttemptEnded& ended);
  // The attempt needs its connection no longer, though its outcome is not recorded yet. Optional:
  // what it found counts once.
  void OnConnectionFree(const AttemptEnded& ended);
  // The attempt has found out where it leads. The slot of its permit there, for a connection of its
  // own, which is given back with its others; nullopt: it has to wait, so end it as kNotSent.
  std::optional<uint32_t> TakeNextHop(const UnitKey& key, uint64_t attempt_id,
                                      const NextHopLimits& place);
  // The attempt is about to ask ReceiverLimits for its lease. False: it was granted before the
  // receiver was known and it is not its turn there, so end it as kNotSent.
  bool EnterReceiver(const UnitKey& key, uint64_t attempt_id, const std::string& id);

  // Starts what can start now. `reader` sees at least the batches passed to OnEvents().
  std::vector<Grant> Tick(absl::Time now, const TablesReader& reader);
  // The same without looking for destinations that came due by time alone.
  std::vector<Grant> GoOn(absl::Time now, const TablesReader& reader);

  // Pauses began or ended: destinations ask for their ways again. Attempts run on.
  void OnPauses();
  // What one destination's limits are may be known better now.
  void AskLimits(std::string_view destination);
  // Nothing at all is granted while paused (drain, outcomes can't be recorded).
  void SetPaused(bool paused);
  // The same for bulk mail only.
  void SetBulkPaused(bool paused);
  // How many more attempts of bulk mail the node can start now. Without room, the group still keeps
  // a few under way. Default: no limit.
  void SetBulkRoom(size_t attempts);
  // Policy changed: active destinations ask for their limits again, and all rests are over, for
  // routes may have changed.
  void OnPolicy();

  bool leading() const;
  SchedulerCounts counts() const;

 private:
  class Core;
  class Cores;
  std::unique_ptr<Cores> cores_;
};

}  // namespace holdfast::queue
