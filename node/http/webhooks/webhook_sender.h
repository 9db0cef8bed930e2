// node/http/webhooks/webhook_sender.h
// WebhookSender posts mail events for the webhooks whose WebhookNode() is this node. Each webhook
// has a thread that reads the history, sends what its WebhookWindow allows, and commits the
// cursor of the acknowledged events. So events arrive at least once, and a slow receiver delays
// neither mail nor other webhooks. Redirects are failures. 410 pauses the webhook. A node that gets
// no HTTP response, or lacks history or the secret, hands the webhook to the next node.
//
// Threads:  thread-safe. A duty of the background context starts and ends the workers.
// Lifetime: everything in Parts outlives Stop().
// Limits:   kWebhooksMax webhooks, each with one EventFeed and one HttpsClient.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/replication/env/node_env.h"
#include "node/replication/groups/groups.h"
#include "node/replication/records/record_store.h"

namespace holdfast::node {

class History;

class WebhookSender {
 public:
  struct Parts : NodeEnv {
    RecordStore& record_store;
    History* history = nullptr;  // Null if it is disabled; then webhooks fail on this node.
  };

  explicit WebhookSender(const Parts& parts);
  ~WebhookSender();  // Stop().

  // Cancels requests in progress. Their events are sent again later.
  void Stop();

 private:
  // Starts and ends threads as records and WebhookNode() change.
  void FollowWebhooks();

  class Worker;

  std::vector<MetricSample> FailingSeconds();

  const Parts parts_;
  Counter& events_sent_;
  Counter& failures_;
  Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::string, std::unique_ptr<Worker>> workers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
