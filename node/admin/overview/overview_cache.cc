#include "node/admin/overview/overview_cache.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/overview/figure_copier.h"
#include "node/admin/overview/public_view.h"
#include "node/admin/overview/rejection_series.h"
#include "node/admin/overview/series_query.h"
#include "node/http/monitor/admin_json.h"
#include "node/replication/groups/answered_changes.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kDestinationsDefault = 20;
constexpr absl::Duration kViewFor = absl::Seconds(1);
// A view stays valid for this multiple of the time that it took to make, which bounds CPU use.
constexpr int kViewForFactor = 20;
constexpr absl::Duration kViewForMax = absl::Minutes(1);
// The same for metrics, which are scraped continuously.
constexpr absl::Duration kSamplesFor = absl::Seconds(10);
constexpr int kSamplesForFactor = 50;
constexpr absl::Duration kSamplesForMax = absl::Minutes(5);
// Destinations that get their own counters because of their traffic in the last hour.
constexpr size_t kBusyMax = 50;
constexpr absl::Duration kSaveInterval = absl::Minutes(1);
// A node's counters must be read shortly before it restarts, even if nobody is watching.
constexpr absl::Duration kTrafficInterval = absl::Seconds(1);
// The dashboard gives up after 15 seconds.
constexpr absl::Duration kJsonTimeout = absl::Seconds(10);
constexpr absl::Duration kLookInterval = absl::Milliseconds(500);

void Shorten(uint32_t destinations_max, admin::OverviewResponse* response) {
  auto& all = *response->mutable_destinations();
  const auto left = static_cast<int>(destinations_max);
  if (all.size() > left) all.DeleteSubrange(left, all.size() - left);
}

}  // namespace

OverviewCache::OverviewCache(const Parts& parts)
    : parts_(parts),
      clock_(parts.maker.clock),
      maker_(parts.maker),
      view_for_(kViewFor),
      samples_for_(kSamplesFor),
      thread_([this] { Run(); }) {
  pthread_setname_np(thread_.native_handle(), "hf-overview");
}

OverviewCache::~OverviewCache() { Stop(); }

void OverviewCache::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

bool OverviewCache::IsDue(absl::Duration now) const {
  return wanted_ &&
         (view_ == nullptr || now - view_->taken >= view_for_ || view_changes_ < answered_changes);
}

bool OverviewCache::SamplesAreDue(absl::Duration now) const {
  return now - scraped_ < kScrapesAgainWithin && now - sampled_ >= samples_for_;
}

OverviewCache::Due OverviewCache::Await(absl::Duration until) {
  MutexLock lock(mutex_);
  const absl::Duration now = clock_.SinceBoot();
  if (now - scraped_ < kScrapesAgainWithin) until = std::min(until, sampled_ + samples_for_);
  const absl::Duration wait = std::max(until - now, kLookInterval);
  if (!stopping_ && !IsDue(now) && !SamplesAreDue(now)) {
    changed_.WaitFor(mutex_, absl::ToChronoMilliseconds(wait));
  }
  const absl::Duration then = clock_.SinceBoot();
  return {IsDue(then), SamplesAreDue(then), stopping_};
}

void OverviewCache::Run() {
  absl::Duration next_save = clock_.SinceBoot() + kSaveInterval;
  maker_.NoteTraffic();
  parts_.figures.Recall(parts_.history);
  FigureCopier copier({parts_.figures, parts_.maker.peers, clock_});
  while (true) {
    const Due due = Await(clock_.SinceBoot() + kTrafficInterval);
    if (due.stop) return;
    maker_.NoteTraffic();
    copier.Tick();
    if (due.view || due.samples) Make(due);
    if (clock_.SinceBoot() < next_save) continue;
    next_save = clock_.SinceBoot() + kSaveInterval;
    CountApart(nullptr);
    parts_.figures.Save();
  }
}

void OverviewCache::Make(const Due& due) {
  const absl::Duration begun = clock_.SinceBoot();
  const uint64_t changes = answered_changes;
  const absl::StatusOr<QueueByDestination> queue = maker_.SummarizeQueue();
  std::shared_ptr<const QueueSamples> samples;
  if (due.samples && queue.ok()) {
    CountApart(&*queue);
    samples = std::make_shared<const QueueSamples>(MakeSamples(*queue));
  }
  std::shared_ptr<const View> view = due.view ? MakeView(queue) : nullptr;
  const absl::Duration cost = clock_.SinceBoot() - begun;
  MutexLock lock(mutex_);
  if (due.samples) {
    samples_ = std::move(samples);
    sampled_ = begun;
    samples_for_ = std::clamp(cost * kSamplesForFactor, kSamplesFor, kSamplesForMax);
  }
  if (view == nullptr) return;
  view_ = std::move(view);
  view_changes_ = changes;
  view_for_ = std::clamp(cost * kViewForFactor, kViewFor, kViewForMax);
  wanted_ = false;
  changed_.NotifyAll();
}

void OverviewCache::CountApart(const QueueByDestination* queue) {
  std::vector<std::string> large;
  if (queue != nullptr) large = LargestOf(*queue, QueueSamples::kDestinationsMax);
  const std::vector<std::string> busy = parts_.figures.Ask(
      [now = clock_.Now()](const MailFigures& one) { return one.Busiest(kBusyMax, now); });
  large.insert(large.end(), busy.begin(), busy.end());
  parts_.figures.CountApart(large);
}

QueueSamples OverviewCache::MakeSamples(const QueueByDestination& queue) const {
  std::unordered_map<std::string, std::string> hosts;
  for (DestinationFigures& one : parts_.figures.Ask(
           [now = clock_.Now()](const MailFigures& all) { return all.Destinations(now); })) {
    if (!one.host.empty()) hosts.emplace(std::move(one.destination), std::move(one.host));
  }
  return SamplesOf(queue, hosts);
}

std::shared_ptr<const OverviewCache::View> OverviewCache::MakeView(
    const absl::StatusOr<QueueByDestination>& queue) {
  auto view = std::make_shared<View>();
  view->taken = clock_.SinceBoot();
  using Made = absl::StatusOr<admin::OverviewResponse>;
  Made made = queue.ok() ? maker_.Make(*queue) : Made(queue.status());
  view->status = made.status();
  if (!made.ok()) {
    Log(LogLevel::kWarn, "no_overview", {{"reason", Message(made.status())}});
    return view;
  }
  view->response = *std::move(made);
  if (parts_.add_mailings) parts_.add_mailings(&view->response);
  return view;
}

absl::StatusOr<admin::OverviewResponse> OverviewCache::Look(uint32_t destinations_max,
                                                            absl::Duration timeout) {
  const absl::Duration asked = clock_.SinceBoot();
  const uint64_t changes = answered_changes;
  std::shared_ptr<const View> view;
  {
    MutexLock lock(mutex_);
    while (!stopping_ &&
           (view_ == nullptr || asked - view_->taken > view_for_ || view_changes_ < changes)) {
      // Notify only once, or waiting callers would wake each other forever.
      if (!std::exchange(wanted_, true)) changed_.NotifyAll();
      const absl::Duration left = asked + timeout - clock_.SinceBoot();
      if (left <= absl::ZeroDuration()) break;
      changed_.WaitFor(mutex_, absl::ToChronoMilliseconds(left) + std::chrono::milliseconds(1));
    }
    if (view_changes_ >= changes) view = view_;
  }
  if (view == nullptr || asked - view->taken > kViewForMax) {
    return absl::DeadlineExceededError("the node is busy or shutting down; try again");
  }
  HOLDFAST_RETURN_IF_ERROR(view->status);
  admin::OverviewResponse response = view->response;
  // Clients use this as the node's current time, for ages and to select the mail up to now.
  SetTimestamp(clock_.Now(), response.mutable_at());
  Shorten(destinations_max == 0 ? kDestinationsDefault : destinations_max, &response);
  return response;
}

absl::Status OverviewCache::Series(const admin::SeriesRequest& request,
                                   admin::SeriesResponse* response) const {
  absl::Status status = parts_.figures.Ask([&](const MailFigures& figures) {
    return QuerySeries(figures.series(), request, clock_.Now(), response);
  });
  if (status.ok() && request.with_rejections()) {
    AskForRejections(parts_.maker, parts_.figures.rejections(), response);
  }
  return status;
}

std::string OverviewCache::Json(bool logged_in) {
  if (auto seen = Look(kDestinationsDefault, kJsonTimeout); seen.ok()) {
    if (!logged_in) MakePublic(parts_.maker.policy.Current()->settings().reply_rules, &*seen);
    return AdminJson(*seen);
  }
  admin::OverviewResponse response;
  SetTimestamp(clock_.Now(), response.mutable_at());
  response.set_headline("The queue is being read.");
  return AdminJson(response);
}

}  // namespace holdfast::node
