// node/admin/overview/overview_cache.h
// OverviewCache serves the overview. It reads the queue's rows on its own thread, only while there
// are requests, and for at most a twentieth of the time; concurrent callers share one result. It
// also saves the node's traffic statistics, and runs their FigureCopier.
//
//   Look()   waits for a result that is at most a few seconds old     gRPC
//   Json()   the same                                                 HTTP
//   metrics  the last samples, by destination and mailbox provider
//
// Whatever it costs, Look() shows every change that this node has answered before the call.
//
// Threads:  thread-safe. Lifetime: everything in Parts outlives Stop(), which is the last call.
// Errors:   Look(): kDeadlineExceeded, or the error of reading rows.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/admin/overview/overview_maker.h"
#include "node/admin/overview/queue_samples.h"
#include "node/admin/overview/traffic_stats.h"
#include "node/common/metrics.h"
#include "proto/overview.pb.h"

namespace grpc {
class Service;
}

namespace holdfast::node {

class OverviewCache {
 public:
  struct Parts {
    OverviewMaker::Parts maker;
    TrafficStats& figures;
    const History* history;  // Null: there is none.
    // Adds the mailings to a view; may be null. Runs on this object's thread.
    std::function<void(admin::OverviewResponse*)> add_mailings = nullptr;
  };

  explicit OverviewCache(const Parts& parts);
  ~OverviewCache();  // Stop().
  void Stop();

  // `destinations_max`: 0 is kDestinationsDefault.
  absl::StatusOr<admin::OverviewResponse> Look(uint32_t destinations_max, absl::Duration timeout);
  absl::Status Series(const admin::SeriesRequest& request, admin::SeriesResponse* response) const;
  // Look() as JSON, of mood MOOD_UNSET if that fails. Unless `logged_in`, see MakePublic().
  std::string Json(bool logged_in);
  // The registry must not be read after this object is destroyed.
  void AddMetrics(MetricRegistry& registry);

 private:
  // The longest scrape interval that is expected.
  static constexpr absl::Duration kScrapesAgainWithin = absl::Minutes(10);

  struct View {
    absl::Duration taken;  // Clock::SinceBoot().
    absl::Status status;
    admin::OverviewResponse response;
  };

  void Run();
  struct Due {
    bool view = false;
    bool samples = false;
    bool stop = false;
  };
  // Waits until a view or samples are due, or until the given time.
  Due Await(absl::Duration until);
  void Make(const Due& due);
  void CountApart(const QueueByDestination* queue);
  std::shared_ptr<const View> MakeView(const absl::StatusOr<QueueByDestination>& queue);
  QueueSamples MakeSamples(const QueueByDestination& queue) const;
  // The latest samples; empty at first.
  std::shared_ptr<const QueueSamples> Samples();
  bool SamplesAreDue(absl::Duration now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsDue(absl::Duration now) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Parts parts_;
  const Clock& clock_;
  OverviewMaker maker_;  // Used by the thread.
  mutable Mutex mutex_;
  CondVar changed_;
  std::shared_ptr<const View> view_ ABSL_GUARDED_BY(mutex_);
  absl::Duration view_for_ ABSL_GUARDED_BY(mutex_);    // How long a view is valid.
  uint64_t view_changes_ ABSL_GUARDED_BY(mutex_) = 0;  // `answered_changes` when it was begun.
  bool wanted_ ABSL_GUARDED_BY(mutex_) = false;        // A caller waits for a view.
  std::shared_ptr<const QueueSamples> samples_ ABSL_GUARDED_BY(mutex_);
  absl::Duration sampled_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  absl::Duration samples_for_ ABSL_GUARDED_BY(mutex_);
  absl::Duration scraped_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

std::unique_ptr<grpc::Service> MakeOverviewService(OverviewCache& cache, const Clock& clock);

}  // namespace holdfast::node
