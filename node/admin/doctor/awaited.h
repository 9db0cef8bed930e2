// node/admin/doctor/awaited.h
// Awaited is the result of a callback, for a thread that must not delay the node's shutdown.
// Threads: the callback runs once, on any thread, and may outlive this object.
#pragma once

#include <absl/time/time.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

namespace holdfast::node {

template <typename Result>
class Awaited {
 public:
  auto Callback() const {
    return [promise = promise_](Result result) { promise->set_value(std::move(result)); };
  }

  // Call once. nullopt after `timeout`, or when `stopping` is set.
  std::optional<Result> Wait(absl::Duration timeout, const std::atomic<bool>& stopping) {
    const auto until = std::chrono::steady_clock::now() + absl::ToChronoMilliseconds(timeout);
    while (future_.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
      if (stopping || std::chrono::steady_clock::now() > until) return std::nullopt;
    }
    return future_.get();
  }

 private:
  std::shared_ptr<std::promise<Result>> promise_ = std::make_shared<std::promise<Result>>();
  std::future<Result> future_ = promise_->get_future();
};

}  // namespace holdfast::node
