#include "node/common/guarded_clock.h"

#include <utility>

#include "base/log.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

bool IsSmallStep(absl::Duration step) { return absl::AbsDuration(step) <= GuardedClock::kStepMax; }

}  // namespace

absl::Time GuardedClock::Now() const {
  const absl::Time wall = system_.Now();
  if (!confirmed()) return wall;
  const absl::Time steady = absl::FromUnixNanos(boot_time_ns_.load()) + system_.SinceBoot();
  return IsSmallStep(wall - steady) ? wall : steady;
}

absl::Duration GuardedClock::Jump() const {
  const absl::Duration jump = system_.Now() - Now();
  return IsSmallStep(jump) ? absl::ZeroDuration() : jump;
}

void GuardedClock::Compare(const std::vector<Peer>& peers, size_t voters) {
  size_t agreeing = 1;
  size_t following = 0;
  absl::Duration ignored_by_peer;
  for (const Peer& peer : peers) {
    if (!IsSmallStep(peer.ahead)) continue;
    ++agreeing;
    if (peer.confirmed && IsSmallStep(peer.jump)) ++following;
    if (absl::AbsDuration(peer.jump) > kHold) ignored_by_peer = peer.jump;
  }
  const bool is_in_use = following * 2 >= voters;
  if (!confirmed() && !is_in_use && !IsSmallStep(ignored_by_peer)) {
    SetNow(system_.Now() - ignored_by_peer);
  }
  Update(agreeing * 2 > voters, !is_in_use && absl::AbsDuration(Jump()) > kHold);
}

void GuardedClock::Confirm() { Update(/*has_quorum=*/true, /*needs_hold=*/true); }

void GuardedClock::Resume(absl::Time time) {
  if (system_.Now() - time > kHold) SetNow(time);
}

void GuardedClock::SetNow(absl::Time now) {
  boot_time_ns_.store(absl::ToUnixNanos(now - system_.SinceBoot()));
  confirmed_.store(true);
}

void GuardedClock::Update(bool has_quorum, bool needs_hold) {
  const absl::Duration jump = Jump();
  const bool is_new = !IsSmallStep(jump - std::exchange(ignored_, jump));
  if (IsSmallStep(jump)) {
    if (is_new) Log(LogLevel::kInfo, "clock_jump_undone");
    if (has_quorum || confirmed()) SetNow(Now());
    return;
  }
  if (is_new) Log(LogLevel::kWarn, "clock_jumped", {{"seconds", absl::ToDoubleSeconds(jump)}});
  // The comparison may be from just before a new jump: only the next one counts.
  if (is_new || !has_quorum) {
    agreed_since_ = system_.SinceBoot();
    return;
  }
  const bool is_correction = jump < absl::ZeroDuration() && IsSmallStep(jump + followed_);
  if (needs_hold && !is_correction && system_.SinceBoot() - agreed_since_ < kHold) return;
  Log(LogLevel::kInfo, "clock_jump_followed");
  followed_ = std::exchange(ignored_, absl::ZeroDuration());
  SetNow(system_.Now());
}

std::string GuardedClock::Warning() const {
  const absl::Duration jump = Jump();
  if (jump == absl::ZeroDuration()) return "";
  return format(
      "the system clock jumped {} by {}, and this node keeps the earlier time so that no mail "
      "expires or is erased early. If the new time is wrong, correct it. Otherwise it takes "
      "effect once a quorum has agreed with it for an hour",
      jump > absl::ZeroDuration() ? "forward" : "back",
      absl::FormatDuration(
          absl::Trunc(absl::AbsDuration(jump) + absl::Milliseconds(500), absl::Seconds(1))));
}

GuardedClock& ProcessClock() {
  static const SystemClock system;
  static GuardedClock guarded(system);
  return guarded;
}

}  // namespace holdfast::node
