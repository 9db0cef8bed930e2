// node/admin/overview/applied_tap.h
// AppliedTap feeds the traffic statistics with or without history. Applied batches go to History,
// whose thread passes them to the onlooker before writing them. If history is disabled or has
// failed, a thread of this class passes them on instead.
//
// Threads:  OnApplied() and OnReplaced() from the apply context.
// Lifetime: its arguments outlive Stop(), which is called after the apply context has stopped.
// Limits:   kBatchesMax batches are queued; further ones are reported as missed.
#pragma once

#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "node/runtime/dispatch/applied_batch.h"
#include "node/runtime/history/history.h"

namespace holdfast::node {

class AppliedTap final : public AppliedListener {
 public:
  static constexpr size_t kBatchesMax = 20'000;

  // `history`: null if it is disabled.
  AppliedTap(History* history, AppliedOnlooker& onlooker);
  ~AppliedTap() override;  // Stop().
  // Passes on the queued batches first.
  void Stop();

  void OnApplied(GroupId group, AppliedBatch batch) override;
  void OnReplaced(GroupId group, raft::LogIndex last) override;
  bool WantsCommands() const override { return history_ != nullptr; }

 private:
  struct Work {
    std::vector<std::pair<GroupId, AppliedBatch>> batches;
    std::map<GroupId, raft::LogIndex> missed;  // The last index that was dropped.
  };

  void Run();
  bool HistoryWorks() const { return history_ != nullptr && history_->status().ok(); }

  History* const history_;
  AppliedOnlooker& onlooker_;
  Mutex mutex_;
  CondVar changed_;
  Work work_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace holdfast::node
