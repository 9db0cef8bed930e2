// queue/schedule/scheduler_fixture.h
// What the scheduler's tests share.
// Threads: those of the test.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/queue_rows.pb.h"
#include "queue/schedule/scheduler.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"
#include "queue/testing/test_queue.h"
#include "queue/testing/test_route_lookup.h"

namespace holdfast::queue {

using testing::AtSecond;
using testing::AttemptSpec;
using testing::MessageSpec;
using testing::TestQueue;

inline const LimitKey kOne = LimitKey::Destination("one.test");
inline const LimitKey kHost = LimitKey::NextHop("smart.test");

// A scheduler over a queue whose commands reach it as a node's would.
class Bench {
 public:
  explicit Bench(const SchedulerOptions& options = {}, bool check = false,
                 const HealthOptions& health = {.concurrency_initial = 5})
      : queue_(check),
        permits_({.health = health}, nullptr),
        scheduler_(options, route_lookup_, permits_, 1) {
    scheduler_.OnLeader(AtSecond(0));
  }

  // Queues `count` messages to `destination`, with ids from `first_id` on.
  void Queue(uint32_t first_id, uint32_t count, const std::string& destination, double at = 0,
             double expires = 432'000) {
    for (uint32_t i = 0; i < count; ++i) {
      MessageSpec spec{.id = first_id + i, .to = {"r@" + destination}, .at = at};
      spec.expires = expires;
      Tell(queue_.Enqueue(spec), at);
    }
  }
  void Tell(const ApplyResult& result, double at) {
    scheduler_.OnEvents(result.events, AtSecond(at));
  }
  std::vector<Grant> Tick(double at) {
    permits_.Advance(absl::Seconds(at));
    return scheduler_.Tick(AtSecond(at), queue_.tables());
  }

  // Ends a grant as a delivery, a deferral until `next`, or a failure to connect.
  void Deliver(const Grant& grant, double at) {
    Record(grant, at, command::RESULT_DELIVERED, 0);
    End(grant, at, AttemptEnded::Kind::kAnswered);
  }
  void Fail(const Grant& grant, double at, double next) {
    Record(grant, at, command::RESULT_DEFERRED, next);
    End(grant, at, AttemptEnded::Kind::kUnreachable, "connection refused");
  }
  void End(const Grant& grant, double at, AttemptEnded::Kind kind, const std::string& why = "") {
    permits_.Advance(absl::Seconds(at));
    scheduler_.OnAttemptEnded({grant.key, grant.attempt_id, kind, why});
  }

  TestQueue& queue() { return queue_; }
  Scheduler& scheduler() { return scheduler_; }
  AttemptPermits& permits() { return permits_; }

 private:
  void Record(const Grant& grant, double at, command::Result result, double next) {
    AttemptSpec spec;
    spec.id = static_cast<uint32_t>(absl::ToUnixMillis(grant.key.queue_id.time()));
    spec.attempt = grant.attempt_id;
    spec.at = at;
    spec.next = next;
    spec.results = {result};
    Tell(queue_.Outcome(spec), at);
  }

  TestQueue queue_;
  testing::TestRouteLookup route_lookup_;
  AttemptPermits permits_;
  Scheduler scheduler_;

 public:
  DestinationLimits& limits = route_lookup_.limits;
  std::function<std::optional<NextHopLimits>(std::string_view destination)>& next_hop_of =
      route_lookup_.next_hop_of;
};

inline std::map<std::string, int> ByDestination(const std::vector<Grant>& grants) {
  std::map<std::string, int> counts;
  for (const Grant& grant : grants) ++counts[grant.destination];
  return counts;
}

}  // namespace holdfast::queue
