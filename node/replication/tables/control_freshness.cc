#include "node/replication/tables/control_freshness.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kPollInterval = absl::Seconds(1);
// A silent leader may have been replaced, so whoever leads by then is asked.
constexpr absl::Duration kSilenceMax = absl::Milliseconds(500);
constexpr absl::Duration kRequestTimeout = absl::Seconds(10);

absl::Status MayBeBehind(std::string_view reason) {
  return MakeStatus(absl::StatusCode::kUnavailable, "this node may be behind the control group: {}",
                    reason);
}

}  // namespace

class ControlFreshness::Shared : public std::enable_shared_from_this<Shared> {
 public:
  using Done = std::function<void(const absl::Status&)>;

  Shared(const FreshRows::Parts& parts, const Options& options)
      : parts_(parts), options_(options), fresh_(parts) {}

  // `done` may be null.
  void Add(Done done) {
    absl::Status refusal;
    {
      MutexLock lock(mutex_);
      if (stopped_) {
        refusal = absl::UnavailableError("the node is stopping");
      } else if (waiting_.size() >= options_.waiting_max) {
        refusal = absl::ResourceExhaustedError("too many table lookups wait for the leader");
      } else {
        waiting_.push_back({std::exchange(done, nullptr), parts_.clock.SinceBoot(), requests_ + 1});
      }
    }
    if (done) return done(refusal);
    AskIfNeeded();
  }

  void OnApplied(raft::LogIndex last) {
    {
      MutexLock lock(mutex_);
      applied_ = std::max(applied_, last);
    }
    AnswerWaiting();
  }

  void Tick() {
    const absl::Duration now = parts_.clock.SinceBoot();
    bool poll = false;
    {
      MutexLock lock(mutex_);
      poll = polling && now - polled_at_ >= kPollInterval;
      if (poll) polled_at_ = now;
      if (!poll && waiting_.empty()) return;
    }
    if (poll) Add(nullptr);
    // After a restart nothing may have been applied yet. The index of a snapshot is in the status
    // before its policy is in effect.
    const std::optional<raft::GroupStatus> status = parts_.groups.Status(kControlGroup);
    OnApplied(status && !status->receiving_snapshot ? status->applied : raft::LogIndex{});
    AskIfNeeded();
  }

  absl::Status Check() const {
    if (!polling) {
      const std::optional<raft::GroupStatus> status = parts_.groups.Status(kControlGroup);
      if (!status || status->leader == NodeId{}) return MayBeBehind("it has no known leader");
      if (status->receiving_snapshot) return MayBeBehind("a snapshot is being received");
      return absl::OkStatus();
    }
    MutexLock lock(mutex_);
    if (parts_.clock.SinceBoot() - confirmed_at_ <= options_.staleness_max) return absl::OkStatus();
    return MayBeBehind(reason_);
  }

  absl::Duration confirmed_at() const {
    MutexLock lock(mutex_);
    return confirmed_at_;
  }

  std::vector<Done> Stop() {
    std::vector<Done> unanswered;
    MutexLock lock(mutex_);
    stopped_ = true;
    for (Waiting& one : waiting_) {
      if (one.done) unanswered.push_back(std::move(one.done));
    }
    waiting_.clear();
    return unanswered;
  }

  std::atomic<bool> polling{false};

 private:
  struct Waiting {
    Done done;
    absl::Duration since;
    uint64_t first_request = 0;  // Earlier requests were made before it began to wait.
    std::optional<raft::LogIndex> point = std::nullopt;
  };

  struct ReadIndex {
    absl::Duration asked_at;
    raft::LogIndex index;
  };

  void AskIfNeeded() {
    uint64_t request = 0;
    const absl::Duration now = parts_.clock.SinceBoot();
    {
      MutexLock lock(mutex_);
      if (waiting_.empty() || waiting_.back().point) return;
      if (asking_ && now - asked_at_ < kSilenceMax) return;
      asking_ = true;
      asked_at_ = now;
      request = ++requests_;
    }
    fresh_.Ask(kControlGroup, kRequestTimeout,
               [self = shared_from_this(), request, now](const FreshRows::PointOrWhy& point) {
                 self->OnPoint(request, now, point);
               });
  }

  void OnPoint(uint64_t request, absl::Duration asked_at, const FreshRows::PointOrWhy& point) {
    {
      MutexLock lock(mutex_);
      if (stopped_) return;
      if (request == requests_) asking_ = false;
      // After a failure, the next tick asks again.
      if (!point.ok()) {
        reason_ = Message(point.status());
        return;
      }
      reason_ = *point > applied_ ? "it has entries that are not applied here yet" : kNoAnswer;
      if (!unapplied_) unapplied_ = {asked_at, *point};
      for (Waiting& one : waiting_) {
        if (one.first_request <= request && !one.point) one.point = *point;
      }
    }
    AnswerWaiting();
    AskIfNeeded();
  }

  // Points and deadlines both ascend in the queue.
  void AnswerWaiting() {
    std::vector<std::pair<Done, absl::Status>> answers;
    {
      MutexLock lock(mutex_);
      if (unapplied_ && unapplied_->index <= applied_) {
        confirmed_at_ = std::max(confirmed_at_, unapplied_->asked_at);
        unapplied_.reset();
      }
      for (; !waiting_.empty(); waiting_.pop_front()) {
        Waiting& one = waiting_.front();
        const bool current = one.point && *one.point <= applied_;
        if (!current && parts_.clock.SinceBoot() - one.since < options_.timeout) break;
        if (current) confirmed_at_ = std::max(confirmed_at_, one.since);
        if (!one.done) continue;
        answers.emplace_back(std::move(one.done), current ? absl::Status() : MayBeBehind(reason_));
      }
    }
    for (const auto& [done, status] : answers) done(status);
  }

  static constexpr char kNoAnswer[] = "its leader has not answered";

  const FreshRows::Parts parts_;
  const Options options_;
  const FreshRows fresh_;
  mutable Mutex mutex_;
  std::deque<Waiting> waiting_ ABSL_GUARDED_BY(mutex_);
  raft::LogIndex applied_ ABSL_GUARDED_BY(mutex_){};
  // The oldest one. Replacing it would keep a replica that always lags from being confirmed.
  std::optional<ReadIndex> unapplied_ ABSL_GUARDED_BY(mutex_);
  uint64_t requests_ ABSL_GUARDED_BY(mutex_) = 0;
  bool asking_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Duration asked_at_ ABSL_GUARDED_BY(mutex_);
  absl::Duration polled_at_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  absl::Duration confirmed_at_ ABSL_GUARDED_BY(mutex_) = -absl::InfiniteDuration();
  std::string reason_ ABSL_GUARDED_BY(mutex_) = kNoAnswer;
};

ControlFreshness::ControlFreshness(const FreshRows::Parts& parts, const Options& options)
    : shared_(std::make_shared<Shared>(parts, options)) {}

ControlFreshness::~ControlFreshness() { shared_->Stop(); }

void ControlFreshness::Confirm(std::function<void(const absl::Status&)> done) {
  shared_->Add(std::move(done));
}

bool ControlFreshness::StartPolling() { return !shared_->polling.exchange(true); }

absl::Status ControlFreshness::Check() const { return shared_->Check(); }

absl::Duration ControlFreshness::confirmed_at() const { return shared_->confirmed_at(); }

void ControlFreshness::OnApplied(raft::LogIndex last) { shared_->OnApplied(last); }

void ControlFreshness::Tick() { shared_->Tick(); }

void ControlFreshness::Stop() {
  for (const Shared::Done& done : shared_->Stop()) {
    done(absl::UnavailableError("the node is stopping"));
  }
}

}  // namespace holdfast::node
