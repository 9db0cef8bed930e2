#include "node/admin/overview/applied_tap.h"

#include <pthread.h>

#include <chrono>

namespace holdfast::node {
namespace {

// So that the apply context does not wake this thread for each batch.
constexpr std::chrono::milliseconds kGatherFor(200);

}  // namespace

AppliedTap::AppliedTap(History* history, AppliedOnlooker& onlooker)
    : history_(history), onlooker_(onlooker), thread_([this] { Run(); }) {
  pthread_setname_np(thread_.native_handle(), "hf-figures");
}

AppliedTap::~AppliedTap() { Stop(); }

void AppliedTap::Stop() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void AppliedTap::OnApplied(GroupId group, AppliedBatch batch) {
  if (HistoryWorks()) return history_->OnApplied(group, std::move(batch));
  MutexLock lock(mutex_);
  if (work_.batches.size() >= kBatchesMax || work_.missed.contains(group)) {
    work_.missed[group] = batch.last;
    return;
  }
  const bool first = work_.batches.empty();
  work_.batches.emplace_back(group, std::move(batch));
  if (first) changed_.NotifyOne();
}

void AppliedTap::OnReplaced(GroupId group, raft::LogIndex last) {
  if (HistoryWorks()) return history_->OnReplaced(group, last);
  MutexLock lock(mutex_);
  work_.missed[group] = last;
  changed_.NotifyOne();
}

void AppliedTap::Run() {
  bool stopping = false;
  while (!stopping) {
    Work work;
    {
      MutexLock lock(mutex_);
      while (work_.batches.empty() && work_.missed.empty() && !stopping_) changed_.Wait(mutex_);
      if (!stopping_) changed_.WaitFor(mutex_, kGatherFor);
      work = std::exchange(work_, {});
      stopping = stopping_;
    }
    for (const auto& [group, batch] : work.batches) onlooker_.Look(group, batch);
    for (const auto& [group, last] : work.missed) onlooker_.Miss(group, last);
  }
}

}  // namespace holdfast::node
