#include "node/admin/bridge/call_pool.h"

#include <boost/asio/post.hpp>

namespace holdfast::node {

bool CallPool::Post(std::function<void()> run, absl::Duration wait_max,
                    std::function<void()> refuse) {
  MutexLock lock(mutex_);
  if (calls_ >= calls_max_) return false;
  if (pool_ == nullptr) pool_ = std::make_unique<boost::asio::thread_pool>(threads_);
  const Ticket ticket(clock_.SinceBoot() + wait_max, ++serial_);
  const bool waits = ++calls_ > threads_;
  if (waits) {
    refusals_.emplace(ticket, std::move(refuse));
    if (!timer_.joinable()) timer_ = std::thread([this] { RefuseOverdueCalls(); });
    changed_.NotifyOne();
  }
  boost::asio::post(*pool_, [this, run = std::move(run), ticket, waits] {
    if (!waits || EndWait(ticket)) run();
    --calls_;
  });
  return true;
}

void CallPool::Stop() {
  std::unique_ptr<boost::asio::thread_pool> pool;
  std::thread timer;
  {
    MutexLock lock(mutex_);
    calls_max_ = 0;
    pool.swap(pool_);
    timer.swap(timer_);
    changed_.NotifyOne();
  }
  if (timer.joinable()) timer.join();
  if (pool != nullptr) pool->join();
}

bool CallPool::EndWait(const Ticket& ticket) {
  MutexLock lock(mutex_);
  return refusals_.erase(ticket) > 0;
}

void CallPool::RefuseOverdueCalls() {
  MutexLock lock(mutex_);
  while (calls_max_ != 0) {
    if (refusals_.empty()) {
      changed_.Wait(mutex_);
      continue;
    }
    const auto& [ticket, refuse] = *refusals_.begin();
    const absl::Duration left = ticket.first - clock_.SinceBoot();
    if (left > absl::ZeroDuration()) {
      changed_.WaitFor(mutex_, absl::ToChronoNanoseconds(left));
    } else {
      refuse();
      refusals_.erase(refusals_.begin());
    }
  }
}

}  // namespace holdfast::node
