#include "node/admin/maintenance/restart_lock.h"

namespace holdfast::node {
namespace {

constexpr size_t kTokenBytesMax = 64;
constexpr size_t kPlanBytesMax = 1024;

}  // namespace

absl::StatusOr<admin::RestartLockResponse> DecideRestartLock(
    const admin::RestartLockState& stored, const admin::RestartLockRequest& request,
    const std::string& actor, absl::Time now) {
  if (request.token().empty() || request.token().size() > kTokenBytesMax ||
      request.seconds() > kRestartLockSecondsMax || request.plan().ByteSizeLong() > kPlanBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the restart lock requires a token of 1 to {} bytes, at most {} seconds, and "
                      "a plan of at most {} bytes",
                      kTokenBytesMax, kRestartLockSecondsMax, kPlanBytesMax);
  }
  admin::RestartLockResponse response;
  admin::RestartLockState& lock = *response.mutable_lock();
  lock = stored;
  const absl::Duration left = absl::FromUnixMicros(stored.expires_us()) - now;
  // An expiry further ahead than any request allows was stamped by a wrong clock.
  const bool held = !stored.token().empty() && left > absl::ZeroDuration() &&
                    left < 2 * absl::Seconds(kRestartLockSecondsMax);
  if (held && stored.token() != request.token()) return response;
  response.set_granted(true);
  if (-left > kRestartPlanLifetime) lock.clear_plan();
  if (request.has_plan()) *lock.mutable_plan() = request.plan();
  lock.set_token(request.seconds() == 0 ? "" : request.token());
  lock.set_actor(actor);
  lock.set_expires_us(absl::ToUnixMicros(now + absl::Seconds(request.seconds())));
  return response;
}

}  // namespace holdfast::node
