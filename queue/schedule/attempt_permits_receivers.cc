// The turns that askers take at the adaptive limits of a receiver.
#include <algorithm>

#include "queue/schedule/attempt_permits.h"

namespace holdfast::queue {

bool AttemptPermits::IsInTurn(uint32_t asker, const LimitKey& key, uint32_t room, bool bulk) {
  // An entry exists only while somebody waits.
  Entry* const entry = Find(key);
  if (entry != nullptr) DropOldWishes(*entry);
  if (room > (entry == nullptr ? 0 : AheadOf(*entry, asker, bulk))) return true;
  Entry& waits_at = FindOrAdd(key);
  Remember(waits_at, asker, {.key = key, .limits = waits_at.limits, .bulk = bulk});
  return false;
}

bool AttemptPermits::MayReserve(uint32_t asker, const ReceiverRoute& route, bool bulk) {
  return IsInTurn(asker, route.key, receivers_.Room(route.receiver, route.stream), bulk);
}

std::optional<LimitKey> AttemptPermits::LackingScope(uint32_t asker, const ReceiverRoute& route,
                                                     const Scope& mail, bool bulk) {
  for (const auto& [scope, room] : receivers_.RoomInScopes(route.receiver.id, route.stream, mail)) {
    LimitKey key = route.key.Within(scope.Text());
    if (!IsInTurn(asker, key, room, bulk)) return key;
  }
  return std::nullopt;
}

void AttemptPermits::Reserve(uint32_t asker, const ReceiverRoute& route, const Scope& mail,
                             bool bulk) {
  const auto serve = [&](const LimitKey& key) {
    if (Entry* const entry = Find(key)) {
      Serve(*entry, asker, {.key = key, .limits = entry->limits, .bulk = bulk});
    }
  };
  serve(route.key);
  for (const auto& [scope, room] : receivers_.RoomInScopes(route.receiver.id, route.stream, mail)) {
    serve(route.key.Within(scope.Text()));
  }
  receivers_.Reserve(route.receiver, mail);
}

bool AttemptPermits::HasWaiters(const LimitKey& key) const {
  const Entry* const entry = Find(key);
  return entry != nullptr && !entry->wishes.empty();
}

bool AttemptPermits::HasIdleConnection(const NextHopLimits& next_hop) const {
  const Entry* const entry = Find(next_hop.key);
  if (entry == nullptr || entry->busy == entry->slots.size()) return false;
  const absl::Duration lately = now_ - absl::Seconds(1);
  return std::ranges::any_of(entry->slots, [&](const Slot& slot) {
    return !slot.busy && !slot.lost && slot.line == next_hop.line && slot.released > lately;
  });
}

void AttemptPermits::OnClosing(const SlotName& name) {
  Entry* const entry = Find(LimitKey::FromText(name.place));
  if (entry == nullptr || name.number >= entry->slots.size()) return;
  Slot& slot = entry->slots[name.number];
  if (!slot.busy) slot.released = -absl::InfiniteDuration();
}

}  // namespace holdfast::queue
