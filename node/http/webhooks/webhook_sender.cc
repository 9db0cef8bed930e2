#include "node/http/webhooks/webhook_sender.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <span>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/http/webhooks/event_json.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/http/webhooks/webhook_request.h"
#include "node/runtime/history/event_feed.h"
#include "node/runtime/history/event_reader.h"
#include "queue/state/queue_types.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kWebhookTimeout = absl::Seconds(20);
constexpr absl::Duration kWebhookBackoffMin = absl::Seconds(1);
constexpr absl::Duration kWebhookBackoffMax = absl::Minutes(5);
constexpr absl::Duration kWebhookIdleWait = absl::Milliseconds(250);
// While the filter skips all events, the cursor is committed this often.
constexpr absl::Duration kSkippedCommitInterval = absl::Seconds(10);
constexpr size_t kWebhookAnswerBytesMax = 1 << 20;
constexpr size_t kWebhookErrorBytesMax = 300;
constexpr int kGone = 410;

constexpr std::string_view kPausedByReceiver = "the receiver answered 410 Gone";

EventFilter FilterOf(const admin::WebhookSettings& settings) {
  EventFilter filter;
  if (!settings.user().empty()) filter.user = settings.user();
  filter.types.assign(settings.types().begin(), settings.types().end());
  filter.stream = settings.stream();
  return filter;
}

std::vector<MetricSample> GoneWebhooks(const RecordSnapshot& records) {
  std::vector<MetricSample> samples;
  for (const RecordRow& row : records.All(kWebhookKind)) {
    const bool gone = WebhookOf(row).paused() == kPausedByReceiver;
    samples.push_back({{{"webhook", row.name}}, gone ? 1.0 : 0.0});
  }
  return samples;
}

}  // namespace

// Sends for one version of one webhook's record.
class WebhookSender::Worker {
 public:
  Worker(WebhookSender& owner, RecordRow row)
      : owner_(owner),
        parts_(owner.parts_),
        row_(std::move(row)),
        webhook_(WebhookOf(row_)),
        group_(WebhookGroup(row_.name, parts_.queue_groups)),
        format_(
            ParseWebhookFormat(webhook_.settings().format()).value_or(WebhookFormat::kStandard)),
        filter_(FilterOf(webhook_.settings())),
        thread_([this] { Run(); }) {
    pthread_setname_np(thread_.native_handle(), "hf-webhook");
  }
  ~Worker() {
    Cancel();
    thread_.join();
  }

  void Cancel() {
    MutexLock lock(mutex_);
    cancelled_ = true;
    wake_.NotifyAll();
  }
  bool ended() const { return ended_; }
  uint64_t version() const { return row_.version; }
  int64_t failing_since_us() const { return failing_since_us_; }

 private:
  void Run() {
    while (!cancelled_) {
      const absl::Status status = Follow();
      if (!status.ok() && !cancelled_) BackOff(status);
    }
    ended_ = true;
  }

  // Sends from the committed cursor on, until it is cancelled or something other than a request
  // fails. OK also if the cursor could not be committed: another node may be the leader now.
  absl::Status Follow() {
    HOLDFAST_ASSIGN_OR_RETURN(cursor_, LoadWebhookCursor(parts_.groups, group_, row_));
    failing_since_us_ = cursor_.failing_since_us();
    if (parts_.history == nullptr) {
      return absl::FailedPreconditionError(
          "history is disabled on the node that sends this webhook; enable it on all nodes");
    }
    HOLDFAST_ASSIGN_OR_RETURN(secret_, parts_.records.Secret(row_));
    HOLDFAST_ASSIGN_OR_RETURN(EventFeed feed, OpenFeed());
    bool skipped = false;
    absl::Duration committed = parts_.clock.SinceBoot();
    for (uint64_t seen = 0; !cancelled_;) {
      seen = parts_.history->WaitForMore(seen, absl::ZeroDuration());
      HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events, feed.Next());
      const bool idle = events.empty();
      std::erase_if(events, [this](const admin::MailEvent& one) { return !filter_.Matches(one); });
      if (!SendAll(events)) break;
      skipped = skipped || !idle;
      // A failure of this node, such as a suspended history, is over without any request.
      const bool recovered = idle && cursor_.failing_since_us() != 0;
      const absl::Duration now = parts_.clock.SinceBoot();
      if (recovered || (skipped && now - committed >= kSkippedCommitInterval)) {
        if (!Advance(EventFeed::CursorOf(feed.positions()))) break;
        skipped = false;
        committed = now;
      }
      if (idle) (void)parts_.history->WaitForMore(seen, kWebhookIdleWait);
    }
    Sleep(kWebhookBackoffMin);
    return absl::OkStatus();
  }

  absl::StatusOr<EventFeed> OpenFeed() const {
    const absl::Time since = TimeOfStamp(webhook_.since());
    if (cursor_.cursor().empty()) return EventFeed(*parts_.history, since);
    HOLDFAST_ASSIGN_OR_RETURN(EventFeed::Positions places, EventFeed::ReadCursor(cursor_.cursor()));
    return EventFeed(*parts_.history, std::move(places), since);
  }

  // False if it was cancelled, or the cursor could not be committed.
  bool SendAll(std::span<const admin::MailEvent> events) {
    // The other formats have a request for each event, and their receivers cannot tell repeats.
    const size_t count_max = format_ == WebhookFormat::kStandard ? kWebhookBatchMax : 1;
    while (!events.empty()) {
      size_t count = 0;
      for (size_t bytes = 0;
           count < std::min(events.size(), count_max) && bytes < kWebhookBatchBytes; ++count) {
        bytes += events[count].ByteSizeLong();
      }
      const std::span<const admin::MailEvent> batch = events.first(count);
      events = events.subspan(count);
      const std::vector<WebhookMessage> messages =
          WebhookMessages(format_, webhook_.epoch(), batch);
      if (messages.empty()) continue;
      for (const WebhookMessage& message : messages) {
        if (!Send(message)) return false;
      }
      owner_.events_sent_.Increment(count);
      cursor_.set_events_sent(cursor_.events_sent() + count);
      cursor_.set_last_success_us(absl::ToUnixMicros(parts_.clock.Now()));
      if (!Advance(batch.back().cursor())) return false;
    }
    return true;
  }

  // False if it was cancelled first.
  bool Send(const WebhookMessage& message) {
    while (!cancelled_) {
      const absl::StatusOr<int> status = Post(message);
      if (status.ok() && *status / 100 == 2) return true;
      if (status.ok() && RefusesWebhookMessage(format_, *status)) {
        Log(LogLevel::kWarn, "webhook_event_refused",
            {{"webhook", row_.name}, {"status", *status}});
        return true;
      }
      if (cancelled_) break;
      if (status.ok() && *status == kGone) Pause();
      BackOff(status.ok() ? MakeStatus(absl::StatusCode::kUnavailable, "the receiver answered {}{}",
                                       *status, *status / 100 == 3 ? ", a redirect" : "")
                          : status.status());
    }
    return false;
  }

  absl::StatusOr<int> Post(const WebhookMessage& message) {
    HttpsRequest request = SignWebhookMessage(format_, message, secret_, parts_.clock.Now());
    request.url = webhook_.settings().url();
    request.timeout = kWebhookTimeout;
    request.answer_bytes_max = kWebhookAnswerBytesMax;
    request.plain_on_loopback = true;
    const auto answered = std::make_shared<std::promise<absl::StatusOr<HttpsAnswer>>>();
    std::future<absl::StatusOr<HttpsAnswer>> future = answered->get_future();
    owner_.https_.Fetch(std::move(request), [answered](absl::StatusOr<HttpsAnswer> answer) {
      answered->set_value(std::move(answer));
    });
    HOLDFAST_ASSIGN_OR_RETURN(const HttpsAnswer answer, future.get());
    return answer.code;
  }

  bool Advance(const std::string& position) {
    if (cursor_.failing_since_us() != 0) {
      Log(LogLevel::kInfo, "webhook_recovered", {{"webhook", row_.name}});
    }
    backoff_ = kWebhookBackoffMin;
    cursor_.set_cursor(position);
    cursor_.clear_failing_since_us();
    cursor_.clear_last_error();
    failing_since_us_ = 0;
    return CommitWebhookCursor(parts_.groups, parts_.clock, group_, cursor_).ok();
  }

  // Records the failure, so that every node can show it, and waits.
  void BackOff(const absl::Status& why) {
    owner_.failures_.Increment();
    if (cursor_.failing_since_us() == 0) {
      cursor_.set_failing_since_us(absl::ToUnixMicros(parts_.clock.Now()));
    }
    failing_since_us_ = cursor_.failing_since_us();
    cursor_.set_last_error(smtp::Printable(Message(why), kWebhookErrorBytesMax));
    Log(LogLevel::kWarn, "webhook_failed",
        {{"webhook", row_.name},
         {"reason", cursor_.last_error()},
         {"retry_seconds", absl::ToInt64Seconds(backoff_)}});
    // If this fails, so does the next Advance(), and the cursor is read again.
    (void)CommitWebhookCursor(parts_.groups, parts_.clock, group_, cursor_);
    Sleep(backoff_);
    backoff_ = std::min(2 * backoff_, kWebhookBackoffMax);
  }

  // The changed record ends this worker. If the change fails, the next 410 repeats it.
  void Pause() {
    admin::WebhookRecord paused = webhook_;
    paused.set_paused(std::string(kPausedByReceiver));
    const ChangeNote note{std::string(queue::kQueueActor), "webhook pause", paused.paused(),
                          row_.name};
    const absl::Time deadline = parts_.clock.Now() + kWebhookTimeout;
    if (!SaveWebhook(parts_.records, row_, paused, note, deadline).ok()) return;
    Log(LogLevel::kWarn, "webhook_paused", {{"webhook", row_.name}, {"reason", paused.paused()}});
  }

  void Sleep(absl::Duration duration) {
    const absl::Duration until = parts_.clock.SinceBoot() + duration;
    MutexLock lock(mutex_);
    while (!cancelled_ && parts_.clock.SinceBoot() < until) {
      wake_.WaitFor(mutex_, absl::ToChronoNanoseconds(until - parts_.clock.SinceBoot()));
    }
  }

  WebhookSender& owner_;
  const Parts& parts_;
  const RecordRow row_;
  const admin::WebhookRecord webhook_;
  const GroupId group_;
  const WebhookFormat format_;
  const EventFilter filter_;

  // Used only by the thread.
  std::string secret_;
  command::WebhookCursor cursor_;
  absl::Duration backoff_ = kWebhookBackoffMin;

  Mutex mutex_;
  CondVar wake_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<bool> ended_ = false;
  std::atomic<int64_t> failing_since_us_ = 0;
  std::thread thread_;
};

WebhookSender::WebhookSender(const Parts& parts)
    : parts_(parts),
      events_sent_(parts.registry.AddCounter("holdfast_webhook_events_total",
                                             "Events that webhook receivers took from this node.")),
      failures_(parts.registry.AddCounter("holdfast_webhook_failures_total",
                                          "Failed attempts of this node to post to a webhook.")) {
  parts.registry.AddSeriesFunction(
      "holdfast_webhook_failing_seconds",
      "How long a webhook has been failing; 0 while it works. Only the node that sends it has it.",
      MetricKind::kGauge, [this] { return FailingSeconds(); });
  parts.registry.AddSeriesFunction(
      "holdfast_webhook_gone", "1 while a webhook is paused because its receiver answered 410.",
      MetricKind::kGauge, [this] { return GoneWebhooks(*parts_.records.Current()); });
}

WebhookSender::~WebhookSender() { Stop(); }

void WebhookSender::Tick() {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const auto leads = [this](const std::string& name) {
    return parts_.groups.LeaderOf(WebhookGroup(name, parts_.queue_groups)).here;
  };
  MutexLock lock(mutex_);
  if (stopped_) return;
  std::erase_if(workers_, [](const auto& entry) { return entry.second->ended(); });
  for (const auto& [name, worker] : workers_) {
    const RecordRow* const row = records->Find(kWebhookKind, name);
    if (row == nullptr || row->version != worker->version() || !leads(name)) worker->Cancel();
  }
  for (const RecordRow& row : records->All(kWebhookKind)) {
    if (workers_.contains(row.name) || !leads(row.name)) continue;
    if (WebhookOf(row).paused().empty()) workers_[row.name] = std::make_unique<Worker>(*this, row);
  }
}

void WebhookSender::Stop() {
  std::map<std::string, std::unique_ptr<Worker>> workers;
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    workers.swap(workers_);
  }
  for (const auto& [name, worker] : workers) worker->Cancel();
  https_.Stop();
}

std::vector<MetricSample> WebhookSender::FailingSeconds() {
  std::vector<MetricSample> samples;
  const absl::Time now = parts_.clock.Now();
  MutexLock lock(mutex_);
  for (const auto& [name, worker] : workers_) {
    const int64_t since_us = worker->failing_since_us();
    const double seconds = absl::ToDoubleSeconds(now - absl::FromUnixMicros(since_us));
    samples.push_back({{{"webhook", name}}, since_us == 0 ? 0 : seconds});
  }
  return samples;
}

}  // namespace holdfast::node
