// base/mutex.h
// std::mutex with Abseil's thread-safety annotations, so that clang's -Wthread-safety checks
// ABSL_GUARDED_BY members. Not absl::Mutex: Debian's Abseil is not built for ThreadSanitizer.
// Mutexes are for leaves only (metrics, published views, context queues); none is held across a
// co_await, an RPC or disk work.
#pragma once

#include <absl/base/thread_annotations.h>

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <limits>
#include <mutex>

namespace holdfast {

class ABSL_LOCKABLE Mutex {
 public:
  void Lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { mutex_.lock(); }
  void Unlock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }

 private:
  std::mutex mutex_;
};

class ABSL_SCOPED_LOCKABLE MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : mutex_(mutex) {
    mutex_.Lock();
  }
  ~MutexLock() ABSL_UNLOCK_FUNCTION() { mutex_.Unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex& mutex_;
};

// A condition for a Mutex. Wait in a loop on the predicate, with the lock held: who waits may wake
// for nothing. Whoever changes what the predicate looks at does so with the lock held, and notifies
// then or later.
//
// Not std::condition_variable: in glibc the first unlocking after each wait is a system call more.
class CondVar {
 public:
  void Wait(Mutex& mutex) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) { WaitOnce(mutex, nullptr); }

  template <typename Duration>
  void WaitFor(Mutex& mutex, Duration duration) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    const int64_t left = std::chrono::duration_cast<std::chrono::nanoseconds>(duration).count();
    if (left <= 0) return;
    const timespec timeout{static_cast<time_t>(left / kSecond), static_cast<long>(left % kSecond)};
    WaitOnce(mutex, &timeout);
  }
  void NotifyOne() { Notify(1); }
  void NotifyAll() { Notify(std::numeric_limits<int>::max()); }

 private:
  static constexpr int64_t kSecond = 1'000'000'000;

  void WaitOnce(Mutex& mutex, const timespec* timeout) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    // Under the lock, so that who changes something after this sees that somebody waits.
    const uint32_t seen = generation_.load(std::memory_order_relaxed);
    waiting_.fetch_add(1, std::memory_order_relaxed);
    mutex.Unlock();
    syscall(SYS_futex, &generation_, FUTEX_WAIT_PRIVATE, seen, timeout, nullptr, 0);
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    mutex.Lock();
  }
  void Notify(int count) {
    if (waiting_.load(std::memory_order_relaxed) == 0) return;
    generation_.fetch_add(1, std::memory_order_relaxed);
    syscall(SYS_futex, &generation_, FUTEX_WAKE_PRIVATE, count, nullptr, nullptr, 0);
  }

  std::atomic<uint32_t> generation_{0};
  std::atomic<uint32_t> waiting_{0};
};

}  // namespace holdfast
