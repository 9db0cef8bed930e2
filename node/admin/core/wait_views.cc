#include "node/admin/core/wait_views.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/text.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/explain/outage_waits.h"
#include "queue/state/sender_domain.h"

namespace holdfast::node {
namespace {

// Null if nothing delays mail beyond `due`.
const WaitText* WaitOf(const queue::MessageView& view, std::string_view destination, absl::Time due,
                       const MessageWaits& known, absl::Time now) {
  const auto found = known.waits.find(WaitName(view, destination, known.by_mailer));
  return found != known.waits.end() && found->second.HoldsUp(due, now) ? &found->second : nullptr;
}

absl::Time NextOf(const WaitText* wait, absl::Time due) {
  return wait == nullptr ? due : std::max(due, wait->until.value_or(due));
}

void TellLocalDelay(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
                    admin::QueueEntry* entry) {
  const auto found =
      known.local_waits.find(WaitName(view, view.first_open_destination, known.by_mailer));
  if (found == known.local_waits.end() || !view.next_attempt ||
      !found->second.HoldsUp(*view.next_attempt, now))
    return;
  *entry->mutable_delay() = found->second.delay;
  // Only a pause ends at the same time on all nodes.
  if (entry->delay().kind() != admin::Delay::PAUSE) entry->mutable_delay()->clear_until();
}

template <typename Row>
void SetWaitTarget(const WaitText& wait, Row* row) {
  row->set_waits_for(wait.waits_for);
  if (wait.until) SetTimestamp(*wait.until, row->mutable_waits_until());
}

void TellOwnDelay(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
                  admin::QueueEntry* entry) {
  std::optional<absl::Time> next;
  for (const queue::UnitView& unit : view.units) {
    if (unit.ended || unit.row.held() || unit.row.has_intent()) continue;
    const absl::Time due = absl::FromUnixMicros(unit.row.due_us());
    const WaitText* const wait = WaitOf(view, unit.row.destination(), due, known, now);
    next = std::min(next.value_or(absl::InfiniteFuture()), NextOf(wait, due));
    if (wait == nullptr || !entry->state_reason().empty()) continue;
    entry->set_state_reason(wait->text);
    *entry->mutable_delay() = wait->delay;
  }
  if (next) SetTimestamp(*next, entry->mutable_next_attempt());
}

}  // namespace

std::string WaitName(const queue::MessageView& view, std::string_view destination, bool by_mailer) {
  const command::Envelope& envelope = view.row.envelope();
  const std::string name = format("{}\n{}", destination, queue::SenderDomainOf(envelope));
  return by_mailer ? format("{}\n{}\n{}\n{}", name, envelope.sender(), envelope.auth_user(),
                            envelope.stream())
                   : name;
}

void TellWait(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
              admin::QueueEntry* entry) {
  if (known.messages.contains(view.queue_id)) {
    TellOwnDelay(view, known, now, entry);
  } else {
    TellLocalDelay(view, known, now, entry);
  }
  const auto outage = known.outages.find(view.first_open_destination);
  if (outage == known.outages.end() || !view.next_attempt || !YieldsToOutage(entry->delay()) ||
      entry->state() == admin::HELD || entry->state() == admin::IN_DOUBT)
    return;
  entry->set_state_reason(outage->second.text);
  *entry->mutable_delay() = outage->second.delay;
}

void TellWait(const queue::MessageView& view, const MessageWaits& known, absl::Time now,
              admin::QueueShowResponse* response) {
  TellWait(view, known, now, response->mutable_message());
  if (!known.messages.contains(view.queue_id)) return;
  for (admin::RecipientStatus& recipient : *response->mutable_recipients()) {
    if (!recipient.has_next_attempt() || recipient.outcome() != "open") continue;
    const absl::Time due = absl::FromUnixSeconds(recipient.next_attempt().seconds()) +
                           absl::Nanoseconds(recipient.next_attempt().nanos());
    const WaitText* const wait = WaitOf(view, recipient.destination(), due, known, now);
    SetTimestamp(NextOf(wait, due), recipient.mutable_next_attempt());
  }
}

void TellWait(const WaitText& wait, admin::QueueSummaryRow* row) { SetWaitTarget(wait, row); }

void TellWait(const WaitText& wait, admin::DestinationUse* usage) { SetWaitTarget(wait, usage); }

}  // namespace holdfast::node
