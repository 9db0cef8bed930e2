#include "node/inbound/submit/replication_window.h"

#include <algorithm>
#include <utility>

namespace holdfast::node {

void ReplicationWindow::Enter(uint64_t bytes, absl::Duration since, Admit admit) {
  const absl::Duration now = clock_.SinceBoot();
  std::vector<Waiting> admitted;
  {
    MutexLock lock(mutex_);
    if (in_flight_ == 0 && now - last_commit_ > options_.idle_after) size_ = options_.bytes_min;
    waiting_.push_back({bytes, since, std::move(admit), {}});
    admitted = TakeAdmitted(now);
  }
  for (const Waiting& one : admitted) one.admit(one.until);
}

void ReplicationWindow::Leave(uint64_t bytes, absl::Duration admitted, bool committed) {
  const absl::Duration now = clock_.SinceBoot();
  std::vector<Waiting> next;
  {
    MutexLock lock(mutex_);
    in_flight_ -= bytes;
    if (!committed) {
      size_ = options_.bytes_min;
    } else if (now - admitted > options_.shrink_above) {
      size_ -= std::min(bytes / 2, size_ - options_.bytes_min);
    } else if (now - admitted < options_.grow_below && !waiting_.empty()) {
      size_ = std::min(size_ + bytes / 2, options_.bytes_max);
    }
    if (committed) last_commit_ = now;
    next = TakeAdmitted(now);
  }
  for (const Waiting& one : next) one.admit(one.until);
}

void ReplicationWindow::ExpireWaiting() {
  std::deque<Waiting> expired;
  {
    MutexLock lock(mutex_);
    expired.swap(waiting_);
    for (const Waiting& one : expired) in_flight_ += one.bytes;
  }
  for (const Waiting& one : expired) one.admit(one.since);
}

// No timer is needed: every admitted proposal leaves by its deadline, and then this runs again.
std::vector<ReplicationWindow::Waiting> ReplicationWindow::TakeAdmitted(absl::Duration now) {
  std::vector<Waiting> admitted;
  while (!waiting_.empty()) {
    Waiting& first = waiting_.front();
    const bool waited_too_long = now - first.since >= options_.wait_max;
    first.until = waited_too_long ? now : std::max(first.since, last_commit_) + options_.stall_max;
    if (in_flight_ >= size_ && first.until > now) break;
    in_flight_ += first.bytes;
    admitted.push_back(std::move(first));
    waiting_.pop_front();
  }
  return admitted;
}

}  // namespace holdfast::node
