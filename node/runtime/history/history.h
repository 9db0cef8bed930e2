// node/runtime/history/history.h
// History records mail events for `holdfast trace` and `holdfast events`. Every node applies every
// queue group's log, so each has the whole history without extra communication. It never delays
// mail: applied batches are passed to a separate writer thread. Entries that it could not see or
// write form a gap, which it asks its peers to fill. Until then, responses name the missing
// periods.
//
//   std::unique_ptr<History> history = History::Start(parts, options);
//   relay edges: {..., history.get()}      history->Serve(gate)
//   ... contexts and transport stop ...    history->Stop()
//
// Threads:  OnApplied() and OnReplaced() from the apply context; the rest is thread-safe.
// Lifetime: what Parts refers to outlives Stop(). Readers are gone before its end.
// Errors:   a failed write suspends history, never the node. It resumes when the store can be
//           opened again; the time in between is a gap.
// Limits:   kQueuedEventsMax events wait to be written; more are a gap.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/peers/peer_gate.h"
#include "node/replication/peers/peers.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/history/history_store.h"

namespace holdfast::node {

class History final : public AppliedListener {
 public:
  static constexpr size_t kQueuedEventsMax = 50'000;

  struct Parts {
    Peers& peers;
    const Clock& clock;
    AppliedOnlooker* onlooker = nullptr;  // Null: there is none.
  };
  struct Options {
    HistoryStoreOptions store;
    // History shrinks to keep twice this much free on its file system.
    uint64_t disk_reserve_bytes = 0;
    // How far each queue group was applied when the node started.
    std::map<GroupId, raft::LogIndex> applied;
  };

  // Never fails. If the store cannot be opened, status() has the reason.
  static std::unique_ptr<History> Start(const Parts& parts, const Options& options);
  ~History() override;
  // Writes the queued events, and stops the thread.
  void Stop();
  // Serves peers' requests to fill their gaps. Call it before the gate is opened.
  void Serve(PeerGate& gate);
  using PartReply = std::function<void(absl::StatusOr<peer_call::Answer>)>;
  void Ask(peer_call::HistoryPart asked, PartReply reply);

  void OnApplied(GroupId group, AppliedBatch batch) override;
  void OnReplaced(GroupId group, raft::LogIndex last) override;

  // OK, or why history is suspended.
  absl::Status status() const;
  // For `holdfast status`; empty while history is recorded.
  std::string Warning() const;
  // Null until status() has been OK once. It is replaced when history resumes.
  std::shared_ptr<const HistoryStore> store() const;
  // Waits until everything applied before the call can be read, or until the timeout.
  void CatchUp(absl::Duration timeout);
  // Waits for a write after the one that returned `seen`, and returns the current count.
  uint64_t WaitForMore(uint64_t seen, absl::Duration timeout);

  HistoryStore::Covers covers() const;
  // Whether no reachable peer can fill the gap.
  bool IsLasting(GroupId group, const history::Gap& gap) const;
  // Nothing older is kept; InfinitePast if nothing has been dropped.
  absl::Time kept_since() const;
  uint64_t bytes() const { return bytes_.load(); }

 private:
  struct Taken {
    GroupId group;
    AppliedBatch batch;
  };
  struct Question {
    peer_call::HistoryPart part;
    PartReply reply;
  };
  struct PartAnswer {
    NodeId peer;
    history::Gap gap;
    absl::StatusOr<peer_call::Answer> answer;
  };
  struct Work {
    std::vector<Taken> taken;
    std::map<GroupId, raft::LogIndex> lost;  // Unrecorded entries, up to this index.
    std::vector<Question> questions;
    std::optional<std::pair<GroupId, PartAnswer>> answer;
    uint64_t number = 0;  // The number of the last batch that was taken.
  };
  using Tried = std::map<std::pair<GroupId, uint64_t>, std::set<NodeId>>;
  // A peer that did not respond. Times are Clock::SinceBoot().
  struct Silence {
    absl::Duration since;
    absl::Duration ask_again;
  };

  History(const Parts& parts, const Options& options);
  absl::StatusOr<std::unique_ptr<HistoryStore>> OpenStore(bool resuming) const;
  void UseStore(std::unique_ptr<HistoryStore> store);
  // Records a gap for what was applied before the start and is not in the store.
  void NoteStart();
  void TryResume();
  void Run();
  // Waits for work, and briefly for more to batch with it.
  Work Await();
  void WriteTaken(Work& work);
  void Fail(const absl::Status& why);
  void Publish(const HistoryStore::Covers& covers, uint64_t number);
  void RunMaintenance();
  void FollowDisk();
  // Asks one peer for a part of one gap.
  void AskForGap();
  void NoteAnswer(GroupId group, const PartAnswer& received, bool has_all);
  void TakePart(GroupId group, const PartAnswer& received);
  void Answer(const Question& question);
  absl::StatusOr<peer_call::HistoryPart> PartOf(const peer_call::HistoryPart& asked) const;

  const Parts parts_;
  const Options options_;
  std::atomic<int64_t> kept_since_us_;
  std::atomic<uint64_t> bytes_{0};

  // Used only by the writer thread.
  std::shared_ptr<HistoryStore> store_;
  HistoryStore::Covers covers_;
  absl::Duration next_maintenance_;
  absl::Duration next_retry_;
  bool asking_ = false;

  mutable Mutex mutex_;
  CondVar changed_;  // Wakes the writer thread.
  CondVar written_;  // Wakes readers.
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const HistoryStore> published_store_ ABSL_GUARDED_BY(mutex_);
  std::map<GroupId, raft::LogIndex> applied_ ABSL_GUARDED_BY(mutex_);
  Work work_ ABSL_GUARDED_BY(mutex_);
  size_t queued_events_ ABSL_GUARDED_BY(mutex_) = 0;
  bool write_now_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t written_number_ ABSL_GUARDED_BY(mutex_) = 0;
  HistoryStore::Covers published_ ABSL_GUARDED_BY(mutex_);
  Tried tried_ ABSL_GUARDED_BY(mutex_);  // Peers that cannot fill the gap at that index.
  std::map<NodeId, Silence> silent_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace holdfast::node
