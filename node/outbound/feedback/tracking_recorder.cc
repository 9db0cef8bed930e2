#include "node/outbound/feedback/tracking_recorder.h"

#include <sys/resource.h>
#include <unistd.h>

#include <utility>
#include <vector>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/replication/control/policy.h"
#include "queue/state/feedback.h"

namespace holdfast::node {
namespace {

// The commands of a batch share their syncs. A backlog is counted at about 100 a second on each
// node, in rare batches, so that most mail meets none of them. Few requests wait only briefly.
constexpr size_t kTrackingBatchMax = 50;
constexpr size_t kTrackingFewMax = 10;
constexpr absl::Duration kTrackingShortPause = absl::Milliseconds(100);
constexpr absl::Duration kTrackingLongPause = absl::Milliseconds(500);
constexpr absl::Duration kTrackingStopTimeout = absl::Seconds(2);
// For setpriority(2). Mail has priority. At 19, this thread would hold shared locks for too long.
constexpr int kTrackingNiceness = 10;

// "https://shop.example". The rest of a link may be a credential.
std::string SiteOfLink(std::string_view url) {
  const size_t host = url.find("://") + 3;
  const std::string_view authority = url.substr(host, url.find_first_of("/\\?#", host) - host);
  return format("{}{}", url.substr(0, host), authority.substr(authority.rfind('@') + 1));
}

}  // namespace

TrackingRecorder::TrackingRecorder(Parts parts)
    : parts_(std::move(parts)),
      dropped_(parts_.registry.AddCounter(
          "holdfast_tracking_dropped_total",
          "Opens and clicks that were answered but not counted, because too many were waiting, or "
          "because the cluster does not know their mail.")),
      waiting_count_(parts_.registry.AddGauge(
          "holdfast_tracking_waiting",
          "Opens and clicks that this node has answered, but not yet counted.")),
      context_("hf-tracking", 2) {}

void TrackingRecorder::Add(const Token& token, TokenPurpose purpose, std::string text) {
  std::string key =
      format("{}{}{}", static_cast<char>(purpose), token.queue_id.text(), token.address_hash);
  MutexLock lock(mutex_);
  if (keys_.contains(key)) return;
  if (keys_.size() >= kTrackingWaitingMax || stop_at_) return dropped_.Increment();
  keys_.insert(key);
  waiting_count_.Add(1);
  waiting_.push_back({std::move(key), purpose, std::move(text)});
  if (!is_running_) is_running_ = context_.TryPost([this] { RecordWaiting(); });
}

void TrackingRecorder::Stop() {
  {
    MutexLock lock(mutex_);
    stop_at_ = parts_.clock.SinceBoot() + kTrackingStopTimeout;
    stopped_.NotifyAll();
  }
  context_.Stop();
}

bool TrackingRecorder::IsPastStop() const {
  MutexLock lock(mutex_);
  return stop_at_ && parts_.clock.SinceBoot() > *stop_at_;
}

void TrackingRecorder::RecordWaiting() {
  (void)setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), kTrackingNiceness);
  while (!IsPastStop()) {
    const bool is_done = RecordBatch();
    MutexLock lock(mutex_);
    if (!stop_at_ || !is_done) {
      const bool is_quiet = is_done && waiting_.size() <= kTrackingFewMax;
      const absl::Duration pause = is_quiet ? kTrackingShortPause : kTrackingLongPause;
      stopped_.WaitFor(mutex_, absl::ToChronoNanoseconds(pause));
    }
    is_running_ = !waiting_.empty();
    if (!is_running_) return;
  }
}

bool TrackingRecorder::RecordBatch() {
  std::vector<std::pair<Request, Awaited<absl::Status>>> batch;
  while (batch.size() < kTrackingBatchMax && !IsPastStop()) {
    std::optional<Request> request = Take();
    if (!request) break;
    if (const std::optional<Awaited<absl::Status>> result = Propose(*request)) {
      batch.emplace_back(*std::move(request), *result);
    } else {
      Finish(*std::move(request), /*is_done=*/true);
    }
  }
  bool all_done = true;
  for (auto& [request, result] : batch) {
    const auto status = result.Wait(absl::InfiniteDuration(), [this] { return IsPastStop(); });
    const bool is_done = status && status->ok();
    all_done &= is_done;
    Finish(std::move(request), is_done);
  }
  return all_done;
}

std::optional<Awaited<absl::Status>> TrackingRecorder::Propose(const Request& request) {
  const Awaited<absl::Status> result;
  const absl::StatusOr<ResolvedToken> resolved =
      parts_.suppressions.Resolve(request.token, request.purpose);
  if (absl::IsNotFound(resolved.status())) {
    dropped_.Increment();
    return std::nullopt;
  }
  if (!resolved.ok()) {
    result.Set(resolved.status());
    return result;
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const StreamSettings* const stream = FindStream(policy->settings(), resolved->origin.stream);
  const absl::Duration age = parts_.clock.Now() - resolved->token.queue_id.time();
  if (stream == nullptr || !stream->allow_tracking || age >= queue::kFeedbackRememberedFor) {
    return std::nullopt;
  }
  command::Feedback feedback = FeedbackAbout(*resolved);
  feedback.set_kind(command::Feedback::OPEN);
  if (request.purpose == TokenPurpose::kClick) {
    feedback.set_kind(command::Feedback::CLICK);
    feedback.set_url(resolved->token.target);
    feedback.set_text(SiteOfLink(resolved->token.target));
  }
  if (parts_.recorder.IsRecorded(feedback)) return std::nullopt;
  parts_.recorder.RecordHere(std::move(feedback), result.Callback());
  return result;
}

std::optional<TrackingRecorder::Request> TrackingRecorder::Take() {
  MutexLock lock(mutex_);
  if (waiting_.empty()) return std::nullopt;
  Request request = std::move(waiting_.front());
  waiting_.pop_front();
  return request;
}

void TrackingRecorder::Finish(Request request, bool is_done) {
  MutexLock lock(mutex_);
  if (!is_done) return waiting_.push_back(std::move(request));
  keys_.erase(request.key);
  waiting_count_.Add(-1);
}

}  // namespace holdfast::node
