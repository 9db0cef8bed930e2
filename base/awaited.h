// base/awaited.h
// Awaited is the result of a callback, for a thread that may block until it arrives.
//
//   Awaited<absl::Status> written;
//   store.Write(batch, written.Callback());
//   return written.Wait(timeout).value_or(absl::DeadlineExceededError("no answer"));
//
// Threads:  thread-safe. One thread waits, and never the one that runs the callback.
// Lifetime: copies share the result, so a callback may outlive the wait. Its first call counts.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/context.h"
#include "base/mutex.h"

namespace holdfast {

template <typename Result>
class Awaited {
 public:
  static constexpr absl::Duration kGiveUpInterval = absl::Milliseconds(50);

  void Set(Result result) const {
    MutexLock lock(state_->mutex);
    if (std::exchange(state_->is_set, true)) return;
    state_->result = std::move(result);
    state_->changed.NotifyAll();
  }
  auto Callback() const {
    return [self = *this](Result result) { self.Set(std::move(result)); };
  }

  // Takes the result. nullopt after `timeout`, or once `give_up` returns true; it is called every
  // kGiveUpInterval. The wait can then be repeated. A timeout of zero does not block.
  std::optional<Result> Wait(absl::Duration timeout,
                             const std::function<bool()>& give_up = nullptr) const {
    const auto begun = std::chrono::steady_clock::now();
    while (true) {
      const absl::Duration left =
          timeout - absl::FromChrono(std::chrono::steady_clock::now() - begun);
      {
        MutexLock lock(state_->mutex);
        const absl::Duration step = std::min(left, give_up ? kGiveUpInterval : absl::Hours(1));
        if (!state_->result)
          state_->changed.WaitFor(state_->mutex, absl::ToChronoNanoseconds(step));
        if (state_->result) return std::exchange(state_->result, std::nullopt);
      }
      if (left <= absl::ZeroDuration() || (give_up && give_up())) return std::nullopt;
    }
  }
  // For a callback that is certain to come, because its source has a time limit of its own.
  Result Wait() const { return *Wait(absl::InfiniteDuration()); }

 private:
  struct State {
    Mutex mutex;
    CondVar changed;
    bool is_set ABSL_GUARDED_BY(mutex) = false;
    std::optional<Result> result ABSL_GUARDED_BY(mutex);
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Runs `question` in another context, and waits for its result. nullopt on timeout, as when the
// context has stopped. It may still run later, so it must own its data, or that data must outlive
// the context.
template <typename Question>
std::optional<std::invoke_result_t<Question>> Ask(Context& context, absl::Duration timeout,
                                                  Question question) {
  const Awaited<std::invoke_result_t<Question>> answer;
  context.Post([answer, question = std::move(question)] { answer.Set(question()); });
  return answer.Wait(timeout);
}

}  // namespace holdfast
