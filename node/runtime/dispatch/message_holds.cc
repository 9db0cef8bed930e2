#include "node/runtime/dispatch/message_holds.h"

#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "proto/command.pb.h"

namespace holdfast::node {

void MessageHolds::Propose(const queue::QueueId& message, std::string actor, std::string reason) {
  command::Command hold;
  hold.mutable_hold()->add_queue_ids(message.ToString());
  hold.mutable_hold()->set_reason(std::move(reason));
  hold.mutable_hold()->set_actor(std::move(actor));
  hold.mutable_hold()->set_stamped_us(absl::ToUnixMicros(clock_.Now()));
  recorder_.Propose(std::move(hold), {});
}

void MessageHolds::Quarantine(const queue::UnitKey& unit, const queue::MessageView& view) {
  if (view.row.held()) return;
  const uint32_t crashes = notes_.CrashesOf(unit);
  Log(LogLevel::kError, "quarantined",
      {{"group", group_.value()},
       {"queue_id", unit.queue_id.text()},
       {"crashes", crashes},
       {"advice", "held; see `holdfast queue show`, and release it when the cause is fixed"}});
  Propose(unit.queue_id, "quarantine",
          format("node {} crashed {} times in a row while it attempted this message", self_.value(),
                 crashes));
}

}  // namespace holdfast::node
