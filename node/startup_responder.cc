#include "node/startup_responder.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/status.h"
#include "node/config/process.h"
#include "node/runtime/store/free_space.h"

namespace holdfast::node {
namespace {

// After this long without a greeting, clients get 421. RFC 5321 4.5.3.2.1 has them wait five
// minutes, but not all do.
constexpr absl::Duration kSlowStart = absl::Seconds(10);
constexpr char kStarts[] = "this node is starting";
constexpr char kStoreIsUnusable[] = "this node cannot use its store";

}  // namespace

StartupResponder::StartupResponder(const Parts& parts, EarlyFacts about) : parts_(parts) {
  parts_.health.SetStarting(kStarts);
  about.reason = [this] { return std::string(Message(parts_.health.MayAccept())); };
  admin_ = EarlyAdmin::Start(about);
  if (admin_ == nullptr)
    reason_socket_ = std::make_unique<ReasonSocket>(about.socket, about.reason);
  slow_start_ = std::make_unique<Alarm>(parts_.io, kSlowStart, [this] { OnSlowStart(); });
}

void StartupResponder::TurnAway(const std::string& why) {
  parts_.health.SetStarting(why);
  parts_.health.SetStartupRefusal(why);
  turns_away_.store(true);
  (void)parts_.listen();  // The listener may already be accepting.
}

void StartupResponder::OnWaiting(const std::string& why) {
  TurnAway(why);
  // Ready to answer, if only with 421: `systemctl start` must not wait for other machines.
  if (!waits_.exchange(true)) (void)NotifySystemd(format("READY=1\nSTATUS={}", why));
}

void StartupResponder::OnOutOfService(const std::string& why) {
  const bool waited = waits_.exchange(true);
  if (std::exchange(out_of_service_, why) == why && waited) return;
  parts_.health.SetStarting(why);
  parts_.health.SetStartupRefusal(kStoreIsUnusable);
  turns_away_.store(true);
  (void)parts_.listen();  // The listener may already be accepting.
  std::string status = format("{}: {}", kStoreIsUnusable, why);
  std::ranges::replace(status, '\n', ' ');
  (void)NotifySystemd(format("READY=1\nSTATUS={}", status));
}

void StartupResponder::WaitsNoMore() {
  if (waits_.exchange(false)) parts_.health.SetStarting(kStarts);
}

void StartupResponder::OnSlowStart() {
  // With a full disk the listener is already accepting, and answers 452.
  if (waits_.load() || (!turns_away_.load() && !parts_.listen())) return;
  (void)NotifySystemd("STATUS=loading stored data\nEXTEND_TIMEOUT_USEC=60000000");
  TurnAway("this node is loading its stored data");
}

void StartupResponder::LeaveSocket() {
  admin_.reset();
  reason_socket_.reset();
  slow_start_.reset();
  (void)NotifySystemd("STATUS=");
}

void StartupResponder::OnNoSpace(const std::string& data_dir) {
  const FreeSpace free = FreeSpaceOf(data_dir).value_or(FreeSpace());
  // If there is that much, a long write-ahead log needs more.
  const uint64_t insufficient = CheckSpaceToOpen(data_dir, free).ok() ? free.bytes : 0;
  Log(LogLevel::kError, "no_space",
      {{"data_dir", data_dir},
       {"free_bytes", free.bytes},
       {"needed_bytes", insufficient + kSpaceToOpen.bytes},
       {"free_files", free.files},
       {"needed_files", kSpaceToOpen.files},
       {"advice", "free some space on this file system; the node then continues automatically"}});
  parts_.health.SetNoSpace(true);
  if (parts_.has_only_stored_certificates) OnWaiting("insufficient storage");
  (void)parts_.listen();  // The listener may already be accepting.
  // Ready to answer, if only with 452: the service manager must not end it.
  (void)NotifySystemd("READY=1\nSTATUS=waiting for free disk space");
}

void StartupResponder::OnSpaceBack(const std::string& data_dir) {
  const FreeSpace free = FreeSpaceOf(data_dir).value_or(FreeSpace());
  waits_.store(false);
  parts_.health.SetStarting(kStarts);
  parts_.health.SetNoSpace(false);
  Log(LogLevel::kInfo, "space_back", {{"free_bytes", free.bytes}});
  (void)NotifySystemd("STATUS=");
}

void StartupResponder::OnTick(bool policy_known) {
  if (policy_known && turns_away_.exchange(false)) parts_.health.SetStartupRefusal("");
}

}  // namespace holdfast::node
