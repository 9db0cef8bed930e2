#include "ops/cli/remote/restart_lease.h"

#include <chrono>
#include <utility>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr uint32_t kLeaseSeconds = 20;
constexpr std::chrono::seconds kRenewalInterval(3);
constexpr std::chrono::milliseconds kLeasePoll(500);

}  // namespace

RestartLease::RestartLease(Send send) : send_(std::move(send)) {
  Random random = Random::FromKernel();
  renewal_.set_token(format("{:016x}{:016x}", random.Next(), random.Next()));
  renewal_.set_seconds(kLeaseSeconds);
}

RestartLease::~RestartLease() {
  if (!renewer_.joinable()) return;
  ending_.set_value();
  renewer_.join();
  renewal_.set_seconds(0);
  (void)send_(renewal_);  // Otherwise it expires.
}

absl::StatusOr<admin::RestartPlan> RestartLease::Acquire() {
  HOLDFAST_ASSIGN_OR_RETURN(admin::RestartLockResponse answer, send_(renewal_));
  int64_t expires_us = answer.lock().expires_us();
  // The last request of an interrupted run may still renew the lock once.
  for (int renewals = 0; !answer.granted();) {
    if (answer.lock().expires_us() > expires_us && ++renewals == 2) {
      return MakeStatus(absl::StatusCode::kAlreadyExists,
                        "{} is restarting nodes or applying a file, and holds the restart lock; "
                        "wait for that to end",
                        answer.lock().actor());
    }
    expires_us = answer.lock().expires_us();
    std::this_thread::sleep_for(kLeasePoll);
    HOLDFAST_ASSIGN_OR_RETURN(answer, send_(renewal_));
  }
  renewer_ = std::thread([this, ending = ending_.get_future()] {
    while (ending.wait_for(kRenewalInterval) == std::future_status::timeout && !lost_.load()) {
      (void)Renew(renewal_);  // A renewal may fail while a node restarts.
    }
  });
  return answer.lock().plan();
}

absl::Status RestartLease::Renew(const admin::RestartLockRequest& request) {
  HOLDFAST_ASSIGN_OR_RETURN(const admin::RestartLockResponse answer, send_(request));
  if (!answer.granted()) lost_.store(true);
  return CheckHeld();
}

absl::Status RestartLease::SavePlan(const admin::RestartPlan& plan) {
  admin::RestartLockRequest request = renewal_;
  *request.mutable_plan() = plan;
  return Renew(request);
}

absl::Status RestartLease::CheckHeld() const {
  if (!lost_.load()) return absl::OkStatus();
  return absl::AlreadyExistsError("the restart lock expired, and another run has taken it");
}

}  // namespace holdfast::cli
