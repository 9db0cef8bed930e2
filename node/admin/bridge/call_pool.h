// node/admin/bridge/call_pool.h
// CallPool runs blocking calls on a fixed number of threads, with a queue whose length and waiting
// time are bounded.
// Threads:  thread-safe. Its threads start on demand; one more refuses the overdue calls.
// Lifetime: the clock outlives it.
#pragma once

#include <atomic>
#include <boost/asio/thread_pool.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"

namespace holdfast::node {

class CallPool {
 public:
  CallPool(const Clock& clock, uint32_t threads, uint32_t waiting_max)
      : clock_(clock), threads_(threads), calls_max_(threads + waiting_max) {}
  ~CallPool() { Stop(); }

  // False if it is full or stopped. Otherwise exactly one of the functions is called: `refuse` if
  // no thread is free within `wait_max`. It must neither block nor use the pool.
  bool Post(std::function<void()> run, absl::Duration wait_max, std::function<void()> refuse);
  // Waits for all calls. Idempotent.
  void Stop();

 private:
  // When the call is overdue, and a serial number.
  using Ticket = std::pair<absl::Duration, uint64_t>;

  // False if the call has been refused.
  bool EndWait(const Ticket& ticket);
  void RefuseOverdueCalls();

  const Clock& clock_;
  const uint32_t threads_;
  std::atomic<uint32_t> calls_{0};
  Mutex mutex_;
  CondVar changed_;
  uint32_t calls_max_ ABSL_GUARDED_BY(mutex_);  // 0 after Stop().
  uint64_t serial_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<Ticket, std::function<void()>> refusals_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<boost::asio::thread_pool> pool_ ABSL_GUARDED_BY(mutex_);
  std::thread timer_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace holdfast::node
