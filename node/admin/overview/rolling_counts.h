// node/admin/overview/rolling_counts.h
// RollingCounts is a ring buffer of counts for the last `slots` intervals of `seconds` each.
// Intervals begin at multiples of their length since 1970, so they are the same on all nodes.
// Threads: thread-compatible.
#pragma once

#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace holdfast::node {

struct MailCounts {
  uint32_t accepted = 0;  // Messages; the others are recipients.
  uint32_t delivered = 0;
  uint32_t deferred = 0;
  uint32_t bounced = 0;  // Includes expired recipients.

  MailCounts& operator+=(const MailCounts& other) {
    accepted += other.accepted;
    delivered += other.delivered;
    deferred += other.deferred;
    bounced += other.bounced;
    return *this;
  }
  uint64_t total() const { return uint64_t{accepted} + delivered + deferred + bounced; }
  bool operator==(const MailCounts&) const = default;
};

template <size_t slots, int64_t seconds>
class RollingCounts {
 public:
  static constexpr size_t kSlots = slots;
  static constexpr int64_t kSeconds = seconds;
  struct Slot {
    int64_t number = -1;  // Since 1970.
    MailCounts counts;
    bool missing = false;  // The counts are incomplete.
  };

  static int64_t NumberOf(absl::Time time) {
    return std::max<int64_t>(absl::ToUnixSeconds(time), 0) / seconds;
  }
  static absl::Time BeginOf(int64_t number) { return absl::FromUnixSeconds(number * seconds); }

  // Does nothing if `time` is older than the buffer.
  void Add(absl::Time time, const MailCounts& counts) {
    if (Slot* const slot = SlotFor(NumberOf(time))) slot->counts += counts;
  }
  void Put(const Slot& slot) {
    if (Slot* const own = SlotFor(slot.number)) *own = slot;
  }
  void Miss(absl::Time from, absl::Time to) {
    const int64_t last = NumberOf(to);
    const int64_t first = std::max(NumberOf(from), last - static_cast<int64_t>(slots) + 1);
    for (int64_t number = first; number <= last; ++number) {
      if (Slot* const slot = SlotFor(number)) slot->missing = true;
    }
  }
  // Takes each interval of which `other` knows more.
  void FillFrom(const RollingCounts& other, absl::Time now) {
    const auto rank = [](const Slot& slot) {
      return std::pair(slot.counts.total(), !slot.missing);
    };
    const int64_t last = NumberOf(now);
    for (int64_t number = last - static_cast<int64_t>(slots) + 1; number <= last; ++number) {
      if (rank(other.At(number)) > rank(At(number))) Put(other.At(number));
    }
  }
  // Returns zeros if nothing was counted.
  Slot At(int64_t number) const {
    const Slot& slot = slots_[static_cast<size_t>(number) % slots];
    return slot.number == number ? slot : Slot{number, {}, false};
  }
  // The sum of the last `slots` intervals up to `now`.
  MailCounts Sum(absl::Time now) const {
    const int64_t last = NumberOf(now);
    MailCounts sum;
    for (const Slot& slot : slots_) {
      if (slot.number > last - static_cast<int64_t>(slots)) sum += slot.counts;
    }
    return sum;
  }

 private:
  Slot* SlotFor(int64_t number) {
    Slot& slot = slots_[static_cast<size_t>(number) % slots];
    if (slot.number > number) return nullptr;
    if (slot.number < number) slot = Slot{number, {}, false};
    return &slot;
  }

  std::array<Slot, slots> slots_{};
};

}  // namespace holdfast::node
