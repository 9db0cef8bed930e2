// node/http/webhooks/webhook_window.h
// WebhookWindow decides which requests of one webhook are sent when, and how far its cursor may
// advance: never past an event that the receiver has not acknowledged.
//
// The standard format has one request at a time. Its batch is halved after 413 or a timeout, and
// grows again after many successes. The other formats send concurrent requests: one more after each
// quick success, one less after a slow one, and half as many after a failure. A message's
// acceptance precedes its other events, and each of its recipients has one request at a time.
//
// A failed request is retried without end, after one second at first and five minutes at most, with
// jitter. Retry-After delays all requests, for an hour at most.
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
      kSkipped,  // The receiver will never take it. The standard format sends `missing` instead.
      kSplit,    // Smaller batches follow at once.
      kFailed,
    } kind = kAcknowledged;
    absl::Duration retry_in = absl::ZeroDuration();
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
    std::vector<admin::MailEvent> batch;  // In the standard format.
    std::string queue_id;
    std::string recipient_key;  // The queue id and the address.
    bool is_acceptance = false;
    bool in_flight = false;
    absl::Duration backoff;  // Zero until it has failed.
    absl::Duration time;     // When it was sent, or is due again.
  };
  using Requests = std::map<uint64_t, Request>;

  void MakeBatch();
  void MakeSingleRequests();
  // Returns the batch's events to `events_`.
  void Dissolve(Requests::iterator request);
  void Acknowledge(Requests::iterator request, absl::Duration now);

  const WebhookFormat kind_;
  const uint64_t epoch_;
  const size_t connections_max_;
  Random random_;
  std::deque<admin::MailEvent> events_;  // Not yet in a request.
  Requests requests_;                    // Not yet acknowledged, by number.
  uint64_t next_number_ = 0;
  Progress made_;  // After the last event that has left `events_`.
  std::string end_cursor_;
  size_t in_flight_ = 0;
  size_t connections_ = 1;
  size_t batch_max_ = kWebhookBatchMax;
  size_t full_batches_ = 0;  // Acknowledged since `batch_max_` changed.
  absl::Duration not_before_;
};

}  // namespace holdfast::node
