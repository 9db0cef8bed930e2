// Finds mail that expires, or is due for its delay DSN, while it gets no attempt.
#include <algorithm>
#include <utility>

#include "queue/schedule/scheduler_core.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

// Rows scanned for expired units at a destination in backoff.
constexpr size_t kExpiredRowsPerLook = 50;
constexpr absl::Duration kExpiredLookAgain = absl::Minutes(1);
constexpr int kExpiryChecksPerTick = 50;
// The lower limit that applies when the message of each row has to be read.
constexpr int kExpiryChecksByOriginatorPerTick = 5;

}  // namespace

Scheduler::Core::Deadline Scheduler::Core::DeadlineOf(const Destination& destination,
                                                      const ReadyUnit& unit, int64_t expires_us,
                                                      absl::Time now,
                                                      const TablesReader& reader) const {
  const bool needs_message = by_originator_ || IsThrottled(destination.route());
  const OriginatorPtr originator = needs_message ? OriginatorOf(unit.key, reader) : nullptr;
  const Route own = by_originator_ ? RouteOf(destination.name(), originator.get()) : Route();
  const Route& route = by_originator_ ? own : destination.route();
  const DestinationLimits& limits = route.limits;
  const absl::Time accepted = unit.key.queue_id.time();
  const absl::Time expires = limits.expiry ? After(limits.paused, accepted, *limits.expiry)
                                           : absl::FromUnixMicros(expires_us);
  std::string reply;
  if (const ReceiverRoute* const to = route.receiver.get(); to != nullptr && needs_message) {
    const Scope mail{originator->sender_domain, destination.name()};
    reply = permits_.receivers().WaitAt(to->receiver.id, to->stream, mail).answer;
  }
  if (!reply.empty()) {
    // Each is passed once, because the outcome makes the unit due later. A queue id is a little
    // older than the acceptance.
    const absl::Time warned =
        After(limits.paused, accepted, limits.delay_notice_after * 1.01 + absl::Seconds(1));
    const absl::Time due = absl::FromUnixMicros(unit.due_us);
    const bool warns = limits.delay_notice_after > absl::ZeroDuration() && due < warned;
    // A requested release time can postpone the expiry.
    const absl::Time ends = due < expires ? expires : due + limits.backoff.first;
    return {warns ? std::min(warned, ends) : ends, std::move(reply), true};
  }
  if (now < expires || destination.Contains(unit.key)) return {};
  if (needs_message && BeginOf(destination, route, now) <= now) return {};
  const std::string why = BackoffReason(destination.key(), route, permits_);
  return {expires, why.empty() ? "the destination does not answer" : why};
}

void Scheduler::Core::GrantExpired(Destination& destination, absl::Time now,
                                   const TablesReader& reader, std::vector<Grant>* grants) {
  if (now < destination.next_expiry_check || !HasRoomFor(*grants)) return;
  const int checks_max = by_originator_ || IsThrottled(destination.route())
                             ? kExpiryChecksByOriginatorPerTick
                             : kExpiryChecksPerTick;
  if (++expiry_checks_ > checks_max) return;
  std::vector<std::pair<ReadyUnit, int64_t>> due;
  const KeyRange range = DueRange(destination.name(), now, reader);
  reader.Scan(range.from, range.to, kExpiredRowsPerLook + destination.in_flight(),
              [&](std::string_view key, std::string_view value) {
                std::optional<ListKey> list_key = DecodeListKey(key);
                std::optional<int64_t> expires = DecodeListValue(value);
                if (list_key && expires && !in_flight_.contains(list_key->unit)) {
                  due.emplace_back(ReadyUnit{list_key->due_us, list_key->unit}, *expires);
                }
                return true;
              });
  destination.next_expiry_check = now + kExpiredLookAgain;
  for (const auto& [unit, expires_us] : due) {
    Deadline deadline = DeadlineOf(destination, unit, expires_us, now, reader);
    destination.next_expiry_check =
        std::min(destination.next_expiry_check, std::max(deadline.time, now));
    if (now < deadline.time) continue;
    if (!HasRoomFor(*grants)) return;
    StopRemembering(destination);
    if (destination.Remove(unit.key)) --window_units_;
    Grant grant = MakeGrant(destination, unit, destination.route(), {});
    destination.CountInFlight();
    grant.failed_already = std::move(deadline.why);
    grant.is_throttled = deadline.is_throttled;
    grants->push_back(std::move(grant));
  }
}

}  // namespace holdfast::queue
