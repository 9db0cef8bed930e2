#include "node/runtime/dispatch/leader_lease.h"

namespace holdfast::node {

bool LeaderLease::Holds(absl::Duration since) const {
  if (lifetime_ == absl::InfiniteDuration()) return true;
  const raft::Leadership known = groups_.LeadershipOf(group_);
  return known.leading && !known.handing_over && clock_.SinceBoot() < since + lifetime_;
}

void LeaderLease::Confirm(absl::Duration since, Done done) {
  if (Holds(since)) {
    done(absl::OkStatus());
    return;
  }
  {
    MutexLock lock(mutex_);
    waiting_.push_back(std::move(done));
    if (reading_) return;
    reading_ = true;
  }
  AskForAll();
}

void LeaderLease::AskForAll() {
  {
    MutexLock lock(mutex_);
    asked_.swap(waiting_);
  }
  auto self = shared_from_this();
  groups_.Read(group_,
               [self](const absl::StatusOr<raft::ReadPoint>& point) { self->OnRead(point); });
}

void LeaderLease::OnRead(const absl::StatusOr<raft::ReadPoint>& point) {
  std::vector<Done> answered;
  bool more = false;
  {
    MutexLock lock(mutex_);
    answered.swap(asked_);
    more = !waiting_.empty();
    reading_ = more;
  }
  absl::Status status;
  if (!point.ok()) {
    status = absl::AbortedError(std::string(Message(point.status())));
  } else if (!Holds(point->asked_at)) {
    status = absl::AbortedError(
        "the quorum answered after the leader's lease had ended, so another node may lead by now");
  }
  for (const Done& done : answered) done(status);
  if (more) AskForAll();
}

}  // namespace holdfast::node
