// node/inbound/submit/submit_path.h
// SubmitPath is how content becomes a message: it puts a submission into a queue group that this
// node leads, as an Enqueue command with its body beside it, or, above one piece, as Chunk commands
// while it arrives and then the Enqueue. A 250 is earned only by a proposal that was committed and
// accepted by apply (GroupHost's promise).
//
// Chunks are pipelined. They and large bodies pass a ReplicationWindow, so that a narrow link
// between the nodes slows their clients down and does not hold up small mail.
//
// An unknown outcome stays unknown (kDeadlineExceeded): the submission is never offered again here,
// nor to another group. A submission that ends without its Enqueue is abandoned by command, so that
// its chunks go.
//
// What a client offers again without knowing that it was accepted before is answered with the first
// message's id and not stored (node/inbound/replay); the chunks of it are abandoned. Nor does it
// count for the limit of its sender (node/inbound/quota/sender_rate_limiter.h), which is asked
// last.
//
// Threads:  Begin() from any io thread; a submission stays on its session's thread.
// Lifetime: everything passed outlives it; submissions end before GroupHost::Stop() returns.
// Limits:   The duplicate check comes first, and takes at most 1.5 times commit_timeout. After it,
//           Commit() answers within commit_timeout of the last progress in the window, and within
//           five minutes in any case. Chunks in the window are held besides memory_bytes_max.
//           memory_bytes_max over all submissions together, and room on the disk: what SIZE= says,
//           or kUndeclaredBytes, before the content comes, and more while it does
//           (kResourceExhausted, 452).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/byte_budget.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "node/common/node_metrics.h"
#include "node/common/node_mutation.h"
#include "node/inbound/quota/sender_rate_limiter.h"
#include "node/inbound/replay/replay_guard.h"
#include "node/inbound/submit/replication_window.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "node/replication/groups/leader_table.h"
#include "queue/state/queue_types.h"
#include "raft/host/group_host.h"
#include "smtp/server/message_sink.h"

namespace holdfast::node {

class RecordHolder;

class GroupSubmission;
struct IdempotencyClaim;

class SubmitPath final : public smtp::MessageSink {
 public:
  struct Parts : NodeEnv {
    LeaderTable& leaders;
    NodeMetrics& metrics;
    // Null: replays are not looked for.
    ReplayGuard* replays = nullptr;
    // From the final dot to the answer, a question about replays included.
    absl::Duration commit_timeout = absl::Seconds(5);
    NodeMutation mutation = NodeMutation::kNone;
    bool compress_bodies = false;
  };

  // `seed`: of what tells the queue ids of two lives apart.
  SubmitPath(const Parts& parts, NodeId node, uint64_t memory_bytes_max, uint64_t seed);

  absl::StatusOr<std::unique_ptr<smtp::Submission>> Begin(
      std::shared_ptr<const smtp::Envelope> envelope) override;
  // Begin() for the HTTP API, whose clients confirm nothing, so replays are not looked for. With a
  // `claim`, which outlives the submission, the message goes to that group and its Enqueue stores
  // the key with the answer "QUEUE-ID MESSAGE-ID". Commit() then returns kAlreadyExists if the key
  // is known, and nothing is queued. `queue_id` is empty, or an unused result of NextQueueId().
  absl::StatusOr<std::unique_ptr<smtp::Submission>> BeginRequest(
      std::shared_ptr<const smtp::Envelope> envelope, const IdempotencyClaim* claim,
      const std::string& queue_id = "");
  void Confirmed(const std::string& queue_id) override;
  void Unconfirmed(const std::string& queue_id) override;

  // Senders are kept to their limits. Before the first submission; it outlives all of them.
  void SetRates(SenderRateLimiter& rates) { rates_ = &rates; }

  // A new id; for notices too.
  std::string NextQueueId();
  uint64_t memory_used_bytes() const { return memory_.used_bytes(); }

  // Call before the io contexts are destroyed, because waiting submissions refer to them.
  void Close() { window_->ExpireWaiting(); }

 private:
  friend class GroupSubmission;

  absl::StatusOr<std::unique_ptr<GroupSubmission>> BeginIn(
      std::optional<GroupId> group, std::shared_ptr<const smtp::Envelope> envelope,
      const std::string& queue_id);

  const Parts parts_;
  const NodeId node_;
  SenderRateLimiter* rates_ = nullptr;
  ByteBudget memory_;
  const std::shared_ptr<ReplicationWindow> window_;  // Shared with callbacks of proposals.
  Mutex mutex_;
  queue::QueueIdGenerator ids_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
