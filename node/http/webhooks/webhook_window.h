// node/http/webhooks/webhook_window.h
// WebhookWindow decides which requests of one webhook are sent when, and how far its cursor may
// advance: never past an event that the receiver has not acknowledged.
//
// The standard format has one request at a time. Its batch is halved after 413 or a timeout, and
// grows again after many successes. The other formats send concurrent requests: one more after each
// quick success, one less after a slow one, and half as many after a failure. A message's
// acceptance precedes its other events, and each of its recipients has one request at a time.
//
// A failed request is retried after one second at first and five minutes at most, with jitter.
// Retry-After delays all requests, for an hour at most. From its second failure on, a batch is
// halved, and a single event lets later ones pass. An event that goes on failing although the
// receiver has accepted a later request is set aside. While the receiver accepts nothing, nothing
// is set aside, and single events that were never sent follow each other at growing intervals.
//
// Threads: thread-compatible and pure. Times are those of a monotonic clock.
// Limits:  it runs at most kWebhookRequestsAhead ahead of the cursor, which bounds the repeats
//          after a failover.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "node/http/webhooks/webhook_request.h"

namespace holdfast::node {

inline constexpr size_t kWebhookConnectionsDefault = 50;
inline constexpr size_t kWebhookRequestsAhead = 1000;
inline constexpr size_t kWebhookBatchMax = 100;
// Of a body with several events. Express accepts 100 KiB by default.
inline constexpr size_t kWebhookBatchBytes = 64 << 10;
inline constexpr absl::Duration kWebhookBackoffMin = absl::Seconds(1);
inline constexpr absl::Duration kWebhookBackoffMax = absl::Minutes(5);

class WebhookWindow {
 public:
  struct Post {
    uint64_t number = 0;
    WebhookMessage message;
  };
  struct Answer {
    int status = 0;  // 0 without a response.
    bool timed_out = false;
    absl::Duration retry_after = absl::ZeroDuration();
  };
  struct Verdict {
    enum Kind {
      kAcknowledged,
      kSkipped,   // The receiver has said that it does not want it.
      kSetAside,  // The receiver cannot take it. The standard format sends `missing` instead.
      kSplit,     // Smaller batches follow at once.
      kFailed,
    } kind = kAcknowledged;
    absl::Duration retry_in = absl::ZeroDuration();
    // Of a request with one event: its id, type, time and queue id.
    std::optional<admin::MailEvent> event = std::nullopt;
  };
  struct Progress {
    std::string cursor;   // Empty until an event has been passed.
    uint64_t events = 0;  // Sent events before the cursor.
  };

  WebhookWindow(WebhookFormat kind, uint64_t epoch, size_t connections_max, Random random);

  bool WantsEvents() const { return events_.size() < kWebhookBatchMax; }
  // `cursor` is the position after these events and after any that a filter has removed.
  void Add(std::vector<admin::MailEvent> events, std::string cursor);
  // The requests to send now. Each needs one call of Finish().
  std::vector<Post> Start(absl::Duration now);
  Verdict Finish(uint64_t number, const Answer& answer, absl::Duration now);

  Progress progress() const;
  size_t in_flight() const { return in_flight_; }
  bool empty() const { return requests_.empty() && events_.empty(); }

 private:
  struct Request {
    WebhookMessage message;
    Progress before;
    // In the standard format, its events. Otherwise only what Verdict::event needs.
    std::vector<admin::MailEvent> batch;
    std::string queue_id;
    std::string recipient_key;  // The queue id and the address.
    bool is_acceptance = false;
    bool is_substitute = false;  // The `missing` event for one that was set aside.
    bool in_flight = false;
    absl::Duration time;  // When it was sent, or is due again.
    int failures = 0;
    absl::Duration backoff;
    // When it, or the batch that it was part of, first failed.
    std::optional<absl::Duration> failing_since;
    bool is_overtaken = false;  // The receiver has accepted a request that was sent after that.
    int failures_since_overtaken = 0;
  };
  using Requests = std::map<uint64_t, Request>;

  bool IsFarAhead() const;
  void MakeBatch();
  void MakeSingleRequests();
  // Moves the events of a batch from position `size` on into a request of their own.
  void Split(Requests::iterator request, size_t size);
  // The requests that may be sent now, in the order of their preference.
  std::vector<Requests::iterator> Candidates(absl::Duration now);
  void Acknowledge(Requests::iterator request, absl::Duration now);
  Verdict SetAside(Requests::iterator request, std::string_view why, absl::Duration now);
  // Counts the failure. Returns whether the request's own content is the cause.
  bool NoteFailure(Request& request, int status, absl::Duration now);

  const WebhookFormat kind_;
  const uint64_t epoch_;
  const size_t connections_max_;
  Random random_;
  std::deque<admin::MailEvent> events_;  // Not yet in a request.
  Requests requests_;  // Not yet acknowledged. A batch takes a number for each event.
  uint64_t next_number_ = 0;
  Progress made_;  // After the last event that has left `events_`.
  std::string end_cursor_;
  size_t in_flight_ = 0;
  size_t connections_ = 1;
  size_t batch_max_ = kWebhookBatchMax;
  size_t full_batches_ = 0;  // Acknowledged since `batch_max_` changed.
  absl::Duration not_before_;
  // Since the last success: how often first attempts have failed, counting concurrent ones once,
  // when they last did, and when the next first attempt and the next retry are due.
  int failed_rounds_ = 0;
  absl::Duration round_ended_;
  absl::Duration next_attempt_;
  absl::Duration next_retry_;
  bool awaits_overtaking_ = false;  // Some request is failing, and not yet overtaken.
};

}  // namespace holdfast::node
