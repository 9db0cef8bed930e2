// node/inbound/submit/session_log.h
// SessionLog turns what sessions did into the node's log events and metrics.
// Threads: thread-safe. Lifetime: everything that it is made with outlives it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include <set>
#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/metrics.h"
#include "node/common/node_metrics.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/replication/groups/leader_table.h"
#include "smtp/protocol/refusal_reason.h"
#include "smtp/server/session_observer.h"

namespace holdfast::node {

class SessionLog final : public smtp::SessionObserver {
 public:
  // Registers holdfast_refused_total and the counters of failed sessions.
  SessionLog(NodeMetrics& metrics, MetricRegistry& registry, const LeaderTable& leaders,
             const Clock& clock);

  void OnConnect(const smtp::ClientFacts& client) override;
  void OnTurnedAway(const smtp::ClientFacts& client, const smtp::Reply& reply) override;
  void OnRejected(const smtp::ClientFacts& client, const smtp::Rejection& rejection,
                  const smtp::Reply& reply) override;
  void OnAccepted(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                  const std::string& queue_id) override;
  // Each minute, the same client and reason are recorded once, and at most kFailuresMax in all.
  static constexpr size_t kFailuresMax = 100;
  void OnFailed(const smtp::ClientFacts& client, std::string_view stage,
                std::string_view reason) override;
  void OnDisconnect(const smtp::ClientFacts& client, const absl::Status& why) override;

  // Hears which connections have ended, from now on. It outlives all sessions.
  void SetRates(SenderRateLimiter* rates) { rates_.store(rates, std::memory_order_release); }

  // The same for every refusal.
  using RejectionListener =
      std::function<void(const smtp::ClientFacts&, const smtp::Rejection&, const smtp::Reply&)>;
  void SetRejectionListener(const RejectionListener* listener) { rejections_ = listener; }

 private:
  void CountRefused(const smtp::Reply& reply);

  NodeMetrics& metrics_;
  const LeaderTable& leaders_;
  std::array<Counter*, smtp::kMetricReasons> refused_;  // By RefusalReason.
  std::atomic<SenderRateLimiter*> rates_{nullptr};
  std::atomic<const RejectionListener*> rejections_{nullptr};
  const Clock& clock_;
  Counter& tls_failures_;
  Counter& abandoned_;
  Mutex mutex_;
  int64_t minute_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<std::string> recorded_ ABSL_GUARDED_BY(mutex_);  // The failures of that minute.
};

}  // namespace holdfast::node
