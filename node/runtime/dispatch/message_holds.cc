#include "node/runtime/dispatch/message_holds.h"

#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "node/inbound/streams/provider_fields.h"
#include "proto/command.pb.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {

void MessageHolds::Propose(const queue::QueueId& message, std::string actor, std::string reason) {
  command::Command hold;
  hold.mutable_hold()->add_queue_ids(message.ToString());
  hold.mutable_hold()->set_reason(std::move(reason));
  hold.mutable_hold()->set_actor(std::move(actor));
  hold.mutable_hold()->set_stamped_us(absl::ToUnixMicros(clock_.Now()));
  recorder_.Propose(std::move(hold), {});
}

bool MessageHolds::HoldIfUnsafe(const queue::UnitKey& unit, const queue::MessageView& view,
                                const PolicySnapshot& policy) {
  if (notes_.Of(unit) == Suspicion::kQuarantine) {
    Quarantine(unit, view);
    return true;
  }
  if (unit.unit >= view.units.size()) return false;
  const command::Envelope& envelope = view.row.envelope();
  const queue::rows::UnitRow& row = view.units[unit.unit].row;
  for (const queue::rows::RecipientRow& one : row.recipients()) {
    const auto& names = envelope.recipients(static_cast<int>(one.recipient())).providers();
    if (names.empty() || one.end() != queue::rows::RecipientRow::OPEN) continue;
    const std::string missed = MissedProvider(
        policy.FirstRouteFor(row.destination(), envelope.sender()), {names.begin(), names.end()});
    if (missed.empty()) continue;
    Propose(
        unit.queue_id, std::string(queue::kProviderHoldActor),
        format("only {} can carry out its control fields, and the route for {} does not lead there",
               missed, row.destination()));
    return true;
  }
  return false;
}

void MessageHolds::Quarantine(const queue::UnitKey& unit, const queue::MessageView& view) {
  if (view.units[unit.unit].row.held()) return;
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
