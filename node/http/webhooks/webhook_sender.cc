#include "node/http/webhooks/webhook_sender.h"

#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <optional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/http/webhooks/event_json.h"
#include "node/http/webhooks/set_aside_events.h"
#include "node/http/webhooks/webhook_records.h"
#include "node/http/webhooks/webhook_window.h"
#include "node/runtime/history/event_feed.h"
#include "node/runtime/history/event_reader.h"
#include "queue/state/queue_types.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kWebhookIdleWait = absl::Milliseconds(250);
// While requests overlap, the cursor is committed this often.
constexpr absl::Duration kBusyCommitInterval = absl::Milliseconds(100);
// While the filter skips all events, the cursor is committed this often.
constexpr absl::Duration kSkippedCommitInterval = absl::Seconds(10);
// A node keeps a failing webhook for as long as it had failed before, within these bounds. Each
// move restarts the backoff, so moves become rare while the receiver is down for all nodes.
constexpr absl::Duration kWebhookTurnMin = absl::Seconds(10);
constexpr absl::Duration kWebhookTurnMax = absl::Minutes(10);
constexpr absl::Duration kSealingTimeout = absl::Seconds(2);
constexpr absl::Duration kSealingRetryWait = absl::Seconds(10);
constexpr size_t kWebhookErrorBytesMax = 300;
constexpr int kGone = 410;

constexpr std::string_view kPausedByReceiver = "the receiver answered 410 Gone";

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
        filter_(FilterOf(webhook_)),
        thread_([this] { Run(); }) {
    pthread_setname_np(thread_.native_handle(), "hf-webhook");
  }
  ~Worker() {
    Cancel();
    https_.Stop();
    thread_.join();
  }

  // Requests in progress still finish, so that their events are not repeated.
  void Cancel() {
    MutexLock lock(mutex_);
    cancelled_ = true;
    wake_.NotifyAll();
  }
  bool ended() const { return ended_; }
  uint64_t version() const { return row_.version; }
  int64_t failing_since_us() const { return failing_since_us_; }

 private:
  struct Response {
    uint64_t number = 0;
    absl::StatusOr<HttpsAnswer> answer;
  };

  void Run() {
    while (!cancelled_) {
      const absl::Status status = Follow();
      if (!status.ok() && !cancelled_) {
        RecordFailure(status, backoff_);
        ConsiderHandOver();
      }
      Sleep(backoff_);
      if (!status.ok()) backoff_ = std::min(2 * backoff_, kWebhookBackoffMax);
    }
    ended_ = true;
  }

  // Sends from the committed cursor on, until it is cancelled or something other than a request
  // fails. OK also if the cursor could not be committed: another node may be the leader now.
  absl::Status Follow() {
    HOLDFAST_ASSIGN_OR_RETURN(cursor_, LoadWebhookCursor(parts_.groups, group_, row_));
    failing_since_us_ = cursor_.failing_since_us();
    // The next commit then stops a node that sends but is not heard here.
    if (NodeId{cursor_.node_id()} != parts_.self) cursor_.clear_node_id();
    if (parts_.history == nullptr) {
      return absl::FailedPreconditionError(
          "history is disabled on the node that sends this webhook; enable it on all nodes");
    }
    HOLDFAST_ASSIGN_OR_RETURN(secrets_, SecretsOfWebhook(parts_.record_store, row_));
    HOLDFAST_ASSIGN_OR_RETURN(EventFeed feed, OpenFeed());
    WebhookWindow window(FormatOf(webhook_), webhook_.epoch(),
                         webhook_.settings().connections_max(), Random::FromKernel());
    counted_ = 0;
    unrecorded_.clear();
    const absl::Status status = Send(feed, window);
    while (window.in_flight() > 0) AwaitResponses(window);
    if (window.progress().events > counted_) (void)Advance(window.progress());
    return status;
  }

  absl::Status Send(EventFeed& feed, WebhookWindow& window) {
    absl::Duration committed = parts_.clock.SinceBoot();
    bool at_end = false;
    bool has_read = false;  // Since the window was last committed empty.
    for (uint64_t seen = 0; !cancelled_;) {
      const uint64_t writes = parts_.history->WaitForMore(seen, absl::ZeroDuration());
      if (window.WantsEvents() && (!at_end || writes != seen || window.empty())) {
        seen = writes;
        HOLDFAST_ASSIGN_OR_RETURN(std::vector<admin::MailEvent> events, feed.Next());
        at_end = events.empty();
        has_read = has_read || !at_end;
        std::erase_if(events, [this](const auto& one) { return !filter_.Matches(one); });
        window.Add(std::move(events), EventFeed::CursorOf(feed.positions()));
      }
      for (const WebhookWindow::Post& post : window.Start(parts_.clock.SinceBoot())) Post(post);
      // Behind a narrow filter, reading goes on while a request is in progress.
      const bool can_read = !at_end && window.WantsEvents();
      if (!window.empty())
        AwaitResponses(window, can_read ? absl::ZeroDuration() : kWebhookIdleWait);

      const WebhookWindow::Progress progress = window.progress();
      const absl::Duration age = parts_.clock.SinceBoot() - committed;
      const bool sent =
          progress.events > counted_ && (window.in_flight() == 0 || age >= kBusyCommitInterval);
      const bool skipped = window.empty() && has_read && age >= kSkippedCommitInterval;
      // A failure of this node, such as a suspended history, is over without any request.
      const bool idle = window.empty() && at_end;
      if (!unrecorded_.empty() && !RecordSetAside()) break;
      if (sent || skipped || (idle && cursor_.failing_since_us() != 0)) {
        if (!Advance(progress)) break;
        has_read = !window.empty();
        committed = parts_.clock.SinceBoot();
      }
      if (idle) (void)parts_.history->WaitForMore(seen, kWebhookIdleWait);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<EventFeed> OpenFeed() const {
    const absl::Time since = TimeOfStamp(webhook_.since());
    if (cursor_.cursor().empty()) return EventFeed(*parts_.history, since);
    HOLDFAST_ASSIGN_OR_RETURN(EventFeed::Positions places, EventFeed::ReadCursor(cursor_.cursor()));
    return EventFeed(*parts_.history, std::move(places), since);
  }

  void Post(const WebhookWindow::Post& post) {
    https_.Fetch(WebhookPost(webhook_, post.message, secrets_, parts_.clock.Now()),
                 [this, number = post.number](absl::StatusOr<HttpsAnswer> answer) {
                   MutexLock lock(mutex_);
                   responses_.push_back({number, std::move(answer)});
                   wake_.NotifyAll();
                 });
  }

  void AwaitResponses(WebhookWindow& window, absl::Duration timeout = kWebhookIdleWait) {
    std::vector<Response> responses;
    {
      MutexLock lock(mutex_);
      if (responses_.empty()) wake_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout));
      responses.swap(responses_);
    }
    for (const Response& response : responses) Finish(response, window);
  }

  void Finish(const Response& response, WebhookWindow& window) {
    WebhookWindow::Answer answer{.timed_out = absl::IsDeadlineExceeded(response.answer.status())};
    if (response.answer.ok()) {
      unanswered_since_.reset();
      answer.status = response.answer->code;
      const absl::Time now = parts_.clock.Now();
      answer.retry_after = std::max(RetryAfterOf(*response.answer, now), now) - now;
    }
    const WebhookWindow::Verdict verdict =
        window.Finish(response.number, answer, parts_.clock.SinceBoot());
    absl::Status failure = WebhookFailureOf(response.answer);
    const bool is_set_aside = verdict.kind == WebhookWindow::Verdict::kSetAside;
    if (is_set_aside || verdict.kind == WebhookWindow::Verdict::kSkipped) {
      Log(LogLevel::kWarn, "webhook_event_refused",
          {{"webhook", row_.name}, {"status", answer.status}, {"id", verdict.event->id()}});
    }
    if (is_set_aside) unrecorded_.emplace_back(*verdict.event, StoredError(failure));
    if (verdict.kind != WebhookWindow::Verdict::kFailed || cancelled_) return;
    if (answer.status == kGone) Pause();
    if (verdict.event) failure = Annotate(failure, format("event {}", verdict.event->id()));
    RecordFailure(failure, verdict.retry_in);
    // A batch that times out may only be too large.
    if (!response.answer.ok() && (!answer.timed_out || verdict.event)) ConsiderHandOver();
  }

  // After a failure that another node may not have.
  void ConsiderHandOver() {
    const absl::Duration now = parts_.clock.SinceBoot();
    if (!unanswered_since_) unanswered_since_ = now;
    const absl::Duration here = now - *unanswered_since_;
    const absl::Duration before =
        parts_.clock.Now() - absl::FromUnixMicros(cursor_.failing_since_us()) - here;
    if (here < std::clamp(before, kWebhookTurnMin, kWebhookTurnMax)) return;
    const NodeId next = NextWebhookNode(parts_);
    if (next == NodeId{}) return;
    cursor_.set_node_id(next.value());
    if (CommitWebhookCursor(parts_.groups, parts_.clock, group_, cursor_).ok())
      Log(LogLevel::kInfo, "webhook_moved", {{"webhook", row_.name}, {"to", next.value()}});
    Cancel();  // Also after a failed commit: a new worker reads the cursor again.
  }

  // Before the cursor passes them.
  bool RecordSetAside() {
    const auto add = [this](admin::SetAsideEvents& events) {
      for (const auto& [event, problem] : unrecorded_) AddSetAsideEvent(event, problem, events);
    };
    const ChangeNote note{std::string(queue::kQueueActor), std::string(kUpkeepVerb), "", ""};
    const absl::Time deadline = parts_.clock.Now() + kWebhookTimeout;
    if (!ChangeSetAsideEvents(parts_.record_store, row_.name, add, note, deadline).ok())
      return false;
    unrecorded_.clear();
    return true;
  }

  bool Advance(const WebhookWindow::Progress& progress) {
    if (!unrecorded_.empty() && !RecordSetAside()) return false;
    if (const uint64_t count = progress.events - std::exchange(counted_, progress.events)) {
      owner_.events_sent_.Increment(count);
      cursor_.set_events_sent(cursor_.events_sent() + count);
      cursor_.set_last_success_us(absl::ToUnixMicros(parts_.clock.Now()));
    }
    if (cursor_.failing_since_us() != 0) {
      Log(LogLevel::kInfo, "webhook_recovered", {{"webhook", row_.name}});
    }
    backoff_ = kWebhookBackoffMin;
    unanswered_since_.reset();
    cursor_.set_cursor(progress.cursor);
    cursor_.clear_failing_since_us();
    cursor_.clear_last_error();
    failing_since_us_ = 0;
    return CommitWebhookCursor(parts_.groups, parts_.clock, group_, cursor_).ok();
  }

  std::string StoredError(const absl::Status& why) const {
    return smtp::Printable(WithoutUrlHost(Message(why), secrets_.url), kWebhookErrorBytesMax);
  }

  // Commits the failure, so that every node can show it.
  void RecordFailure(const absl::Status& why, absl::Duration retry_in) {
    owner_.failures_.Increment();
    // Concurrent requests fail together; one of them is recorded.
    if (parts_.clock.SinceBoot() < quiet_until_ && cursor_.failing_since_us() != 0) return;
    if (cursor_.failing_since_us() == 0) {
      cursor_.set_failing_since_us(absl::ToUnixMicros(parts_.clock.Now()));
    }
    failing_since_us_ = cursor_.failing_since_us();
    // The fault may be that of this node's network, disk or key.
    cursor_.set_last_error(format("{} (sent from {})", StoredError(why), parts_.hostname));
    Log(LogLevel::kWarn, "webhook_failed",
        {{"webhook", row_.name},
         {"reason", cursor_.last_error()},
         {"retry_seconds", absl::ToInt64Seconds(absl::Ceil(retry_in, absl::Seconds(1)))}});
    // If this fails, so does the next Advance(), and the cursor is read again.
    (void)CommitWebhookCursor(parts_.groups, parts_.clock, group_, cursor_);
    quiet_until_ = parts_.clock.SinceBoot() + kWebhookBackoffMin / 2;
  }

  // If the change fails, the next 410 repeats it.
  void Pause() {
    admin::WebhookRecord paused = webhook_;
    paused.set_paused(std::string(kPausedByReceiver));
    const ChangeNote note{std::string(queue::kQueueActor), "webhook pause", paused.paused(),
                          row_.name};
    const absl::Time deadline = parts_.clock.Now() + kWebhookTimeout;
    if (!SaveWebhook(parts_.record_store, row_, paused, note, deadline).ok()) return;
    Log(LogLevel::kWarn, "webhook_paused", {{"webhook", row_.name}, {"reason", paused.paused()}});
    Cancel();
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
  const EventFilter filter_;

  // Used only by the thread.
  WebhookSecrets secrets_;
  command::WebhookCursor cursor_;
  absl::Duration backoff_ = kWebhookBackoffMin;  // After a failure of this node.
  uint64_t counted_ = 0;  // The events of the window that `cursor_` includes.
  absl::Duration quiet_until_;
  std::optional<absl::Duration> unanswered_since_;
  // Events that were set aside, each with its last failure.
  std::vector<std::pair<admin::MailEvent, std::string>> unrecorded_;

  Mutex mutex_;
  CondVar wake_;
  std::vector<Response> responses_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> cancelled_ = false;
  std::atomic<bool> ended_ = false;
  std::atomic<int64_t> failing_since_us_ = 0;
  HttpsClient https_;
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
      MetricKind::kGauge, [this] { return GoneWebhooks(*parts_.record_store.Current()); });
  parts.duties.Add({.name = "webhooks",
                    .context = parts.background,
                    .pass = [this](const DutyPass&) { FollowWebhooks(); }});
  parts.duties.Add({.name = "webhook_urls",
                    .context = parts.background,
                    .interval = absl::Seconds(1),
                    .feature = Feature::kSealedWebhookUrls,
                    .leader_of = kControlGroup,
                    .pass = [this](const DutyPass& pass) {
                      const absl::Time deadline = parts_.clock.Now() + kSealingTimeout;
                      if (!SealWebhookUrls(parts_.record_store, parts_.level, deadline).ok())
                        pass.RunAgainIn(kSealingRetryWait);
                    }});
}

WebhookSender::~WebhookSender() { Stop(); }

void WebhookSender::FollowWebhooks() {
  const std::shared_ptr<const RecordSnapshot> records = parts_.record_store.Current();
  const auto sends = [this](const RecordRow& row) {
    const GroupId group = WebhookGroup(row.name, parts_.queue_groups);
    // The leader's worker reports a cursor that cannot be read.
    const command::WebhookCursor cursor =
        LoadWebhookCursor(parts_.groups, group, row).value_or(command::WebhookCursor());
    return WebhookNode(parts_, group, cursor) == parts_.self;
  };
  MutexLock lock(mutex_);
  if (stopped_) return;
  std::erase_if(workers_, [](const auto& entry) { return entry.second->ended(); });
  for (const auto& [name, worker] : workers_) {
    const RecordRow* const row = records->Find(kWebhookKind, name);
    if (row == nullptr || row->version != worker->version() || !sends(*row)) worker->Cancel();
  }
  for (const RecordRow& row : records->All(kWebhookKind)) {
    if (workers_.contains(row.name) || !sends(row)) continue;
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
