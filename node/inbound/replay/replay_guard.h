// node/inbound/replay/replay_guard.h
// ReplayGuard keeps a message from being delivered twice because its client offered it twice (the
// problem of RFC 1047, in a cluster): it knows when to ask whether a submission is a replay
// (ReplayWatch), asks (ReplayQuestions) and answers (ReplayAnswers), and has the groups forget the
// messages whose clients went on (ConfirmBatch). docs/design/accepting.md says why it is so.
//
//   if (guard.MustAsk()) guard.Ask(sha256, ...);       // A match is answered 250 with its id.
//   guard.Proposing(message, sha256); propose; guard.Decided(message.queue_id, status);
//   guard.Confirmed(queue_id);                         // or Unconfirmed()
//
// Threads:  thread-safe; Tick() in the timers context.
// Lifetime: what Parts refers to outlives Stop() and all callbacks of proposals, reads and calls.
// Limits:   see the options; questions under way are bounded by sessions too.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/context.h"
#include "base/mutex.h"
#include "node/inbound/replay/confirm_batch.h"
#include "node/inbound/replay/lost_groups.h"
#include "node/inbound/replay/open_outcomes.h"
#include "node/inbound/replay/recent_submissions.h"
#include "node/inbound/replay/replay_answers.h"
#include "node/inbound/replay/replay_questions.h"
#include "node/inbound/replay/replay_watch.h"
#include "node/replication/control/policy.h"
#include "node/replication/env/node_env.h"
#include "node/replication/env/node_health.h"
#include "node/replication/groups/groups.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "raft/host/group_host.h"

namespace holdfast::node {

struct ReplayGuardOptions {
  ReplayQuestionsOptions questions;
  // A peer that was not heard for so long may be gone, and is not asked.
  absl::Duration silence_max = absl::Seconds(2);
  absl::Duration confirm_interval = absl::Seconds(1);
  // Of one group, with this node.
  size_t confirms_waiting_max = 20'000;
  // A leader that can't confirm itself for so long is left out of an answer, and asked again.
  absl::Duration answer_max = absl::Milliseconds(1500);
  // One that has, but hasn't applied what it must (its disk is slow), is waited for so long: then
  // its point is the answer. With ticks in between it is what such a node costs the others.
  absl::Duration apply_max = absl::Milliseconds(100);
  // Longer than a question takes.
  absl::Duration linger = absl::Seconds(10);
  size_t recent_max = 50'000;
  // Questions for a node behind a broken link go through a third one.
  bool forwards = true;
};

class ReplayGuard final : public PeerListener {
 public:
  struct Parts : NodeEnv {
    // ReplayAnswerParts::find.
    std::function<absl::StatusOr<std::optional<queue::QueueId>>(GroupId, std::string_view)> find;
  };

  ReplayGuard(Parts parts, const ReplayGuardOptions& options);
  ~ReplayGuard() override;  // Stop().

  // This node took part in its cluster before it was started.
  void SetRestarted();

  // How long messages are remembered; zero: never, and nothing is asked.
  absl::Duration window() const;
  bool MustAsk() const;
  // See ReplayQuestions::Ask().
  void Ask(const std::string& sha256, ReplayQuestions::SeenCallback done);

  void Proposing(const SeenMessage& message, const std::string& sha256);
  // By the status of its proposal. OK: it is answered 250. kDeadlineExceeded: it counts as under
  // way until its group has decided (OpenOutcomes).
  void Decided(const std::string& queue_id, const absl::Status& status);
  // A replay of `message` is answered 250.
  void Repeated(const SeenMessage& message, const std::string& sha256);
  // As MessageSink's; ids of messages without a fingerprint are ignored.
  void Confirmed(const std::string& queue_id);
  void Unconfirmed(const std::string& queue_id);

  // A peer, or this node, asks.
  void Answer(peer_call::DidYouSee asked, std::function<void(peer_call::DidYouSee)> done);
  // A peer asks another one through this node.
  void Forward(peer_call::Forward asked, PeerAnswer reply);
  void AddToBeat(peer_call::Beat& beat) const;
  void OnBeat(NodeId peer, const peer_call::Beat& beat) override;
  void OnUnreachable(NodeId peer) override;

  // Every tick of the node.
  void Tick();
  // Confirms what waits, whatever the interval. True when nothing waits or is under way any more.
  bool FlushConfirms();
  // Questions are answered kUnavailable from now on. Idempotent.
  void Stop();

 private:
  ReplayAnswerParts AnswerParts();
  ReplayQuestions::Parts QuestionParts();
  void AskNode(NodeId node, peer_call::DidYouSee asked, absl::Duration timeout,
               std::function<void(absl::StatusOr<peer_call::DidYouSee>)> done);
  void FollowLinks(const std::vector<NodeId>& peers, absl::Duration now);
  void Unsettled();
  void ProposeAbandon(const SeenMessage& message);
  void OnAbandonAnswer(const std::string& queue_id, bool applied);
  void ProposeConfirms(std::vector<ConfirmBatch::Command> commands);
  void OnConfirmAnswer(ConfirmBatch::Command command, const raft::ProposeResult& result);

  const Parts parts_;
  const ReplayGuardOptions options_;
  LostGroups lost_groups_;
  const ReplayAnswerParts answers_;
  mutable Mutex mutex_;
  ReplayWatch watch_ ABSL_GUARDED_BY(mutex_);
  // Running peers behind a broken link, and the node through which each is asked; 0: it is not.
  std::map<NodeId, NodeId> via_ ABSL_GUARDED_BY(mutex_);
  const absl::Duration started_ = parts_.clock.SinceBoot();
  absl::Duration next_links_;  // Used only by Tick().
  RecentSubmissions recent_ ABSL_GUARDED_BY(mutex_);
  OpenOutcomes open_ ABSL_GUARDED_BY(mutex_);
  ConfirmBatch confirms_ ABSL_GUARDED_BY(mutex_);
  struct Answering {
    absl::Duration since;
    HurryReplays hurry;
  };
  // Ends answers that have taken long enough.
  void HurryAnswers(absl::Duration now);

  std::deque<Answering> answering_ ABSL_GUARDED_BY(mutex_);
  ReplayQuestions questions_;
};

}  // namespace holdfast::node
