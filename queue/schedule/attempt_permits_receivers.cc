// The turns that askers take at the adaptive limits of a receiver.
#include <algorithm>

#include "queue/schedule/attempt_permits.h"

namespace holdfast::queue {

bool AttemptPermits::MayReserve(uint32_t asker, const ReceiverRoute& route, bool bulk) {
  // An entry exists only while somebody waits.
  Entry* const entry = Find(route.key);
  if (entry != nullptr) DropOldWishes(*entry);
  const uint32_t ahead = entry == nullptr ? 0 : AheadOf(*entry, asker, bulk);
  if (receivers_.Room(route.receiver, route.stream) > ahead) return true;
  Entry& waits_at = FindOrAdd(route.key);
  Remember(waits_at, asker, {.key = route.key, .limits = waits_at.limits, .bulk = bulk});
  return false;
}

void AttemptPermits::Reserve(uint32_t asker, const ReceiverRoute& route, bool bulk) {
  receivers_.Reserve(route.receiver);
  if (Entry* const entry = Find(route.key)) {
    Serve(*entry, asker, {.key = route.key, .limits = entry->limits, .bulk = bulk});
  }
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
