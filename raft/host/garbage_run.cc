#include "raft/host/garbage_run.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace holdfast::raft {

GarbageRun::GarbageRun(Parts parts, GroupId group, const SnapshotOptions& options, Done done)
    : parts_(std::move(parts)),
      group_(group),
      steps_max_(options.garbage_steps),
      live_max_(std::max<size_t>(options.missing_bodies_max, 1)),
      done_(std::move(done)) {}

void GarbageRun::Start() {
  parts_.apply.Post([self = shared_from_this()] { self->FindLive(); });
}

// Here, beside no Apply(), rows are of one moment. Later ones list no older body that these don't.
void GarbageRun::FindLive() {
  if (parts_.stopped()) return;
  if (parts_.store.DeadBodiesPending(group_)) {
    // What these rows don't list any more must not be listed after a crash either.
    const absl::Status written = parts_.store.WriteRows(group_);
    if (!written.ok()) return End(written);
    live_.emplace();
    const absl::Status status =
        parts_.machine.LiveBodies(*parts_.store.Reader(group_), [this](const BodyRef& ref) {
          NoteLive(ref.key);
          return true;
        });
    if (!status.ok()) return End(status);
    std::sort(live_->begin(), live_->end());
  }
  parts_.storage.Post([self = shared_from_this()] { self->CollectSlice(); });
}

// Keeps the lowest keys in a heap. The range ends at the lowest one that does not fit.
void GarbageRun::NoteLive(const BodyKey& key) {
  if ((range_.from && key < *range_.from) || (range_.before && key >= *range_.before)) return;
  live_->push_back(key);
  std::push_heap(live_->begin(), live_->end());
  if (live_->size() <= live_max_) return;
  std::pop_heap(live_->begin(), live_->end());
  range_.before = live_->back();
  live_->pop_back();
}

void GarbageRun::CollectSlice() {
  if (parts_.stopped()) return;
  const absl::StatusOr<bool> clean = parts_.store.CollectGarbage(group_, live_, steps_max_, range_);
  if (!clean.ok() || (*clean && !range_.before)) return End(clean.status());
  if (*clean) {
    range_.from = std::exchange(range_.before, std::nullopt);
    ++range_.from->ordinal;  // The body at the boundary is live.
    live_.reset();
    return Start();
  }
  // Behind the writes that wait: those are not held up by more than one slice.
  parts_.storage.Post([self = shared_from_this()] { self->CollectSlice(); });
}

void GarbageRun::End(const absl::Status& status) {
  if (!status.ok()) {
    Log(LogLevel::kError, "garbage_kept",
        {{"group", group_.value()}, {"reason", holdfast::Message(status)}});
  }
  done_(status.ok());
}

}  // namespace holdfast::raft
