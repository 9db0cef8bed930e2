// What a node does while it cannot use its store: it tells its peers why. Under a supervisor it
// also stays up, not ready, because a restart would repair nothing.
#include <chrono>
#include <cstdlib>
#include <thread>

#include "base/log.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/maintenance/installed_program.h"
#include "node/node_impl.h"
#include "node/runtime/store/amnesia.h"

namespace holdfast::node {
namespace {

// Damage that was found at run time may have been in memory, or in a file that is rarely read.
constexpr absl::Duration kDamagedStoreRetry = absl::Minutes(10);
constexpr absl::Duration kOnlyStoreRetry = absl::Minutes(1);
constexpr std::chrono::milliseconds kAbsencePoll(50);

// The container image sets this variable, whatever the engine's restart policy.
bool WaitsForRepair() {
  const char* const value = std::getenv("HOLDFAST_WAIT_FOR_REPAIR");
  return value != nullptr ? std::string_view(value) == "1" : CheckSupervised().ok();
}

}  // namespace

void Node::Impl::TellPeers(const Problem& problem) {
  const absl::Duration until = clock_.SinceBoot() + absl::Seconds(1);
  while (!node_.room.SendAbsence(AbsenceOf(problem)) && clock_.SinceBoot() < until) {
    std::this_thread::sleep_for(kAbsencePoll);
  }
}

absl::Status Node::Impl::WaitForRepair(const absl::Status& cause, absl::Duration at_most,
                                       const std::function<bool()>& give_up) {
  const Problem problem{Problem::kStoreUnusable, "", std::string(Message(cause))};
  TellPeers(problem);
  if (!WaitsForRepair()) return absl::OkStatus();
  Log(LogLevel::kError, "store_unusable", {{"reason", problem.text}});
  node_.early->OnOutOfService(problem.text);
  const absl::Duration until = clock_.SinceBoot() + at_most;
  while (clock_.SinceBoot() < until) {
    if (give_up()) return absl::CancelledError("stopped while it waited for a repair");
    node_.room.SendAbsence(AbsenceOf(problem));
    std::this_thread::sleep_for(kAbsencePoll);
  }
  return absl::OkStatus();
}

absl::Status Node::Impl::WaitAfterDamage(const std::function<bool()>& give_up) {
  const absl::Status damage = TakeRecordedDamage(settings_.data_dir);
  return damage.ok()
             ? damage
             : WaitForRepair(damage, node_.room.alone() ? kOnlyStoreRetry : kDamagedStoreRetry,
                             give_up);
}

absl::Status Node::Impl::WaitForSpace(const NeededSpace& needed,
                                      const std::function<bool()>& give_up) {
  const Problem problem{Problem::kDiskFull, "",
                        format("the disk of {} is full; the node needs {} MiB free to start",
                               settings_.data_dir, needed.least.bytes >> 20)};
  return node_.early->WaitForSpace(settings_.data_dir, needed, [&] {
    node_.room.SendAbsence(AbsenceOf(problem));
    return give_up();
  });
}

}  // namespace holdfast::node
