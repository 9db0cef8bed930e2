#include "node/outbound/outcomes/recent_successes.h"

#include <algorithm>
#include <bit>
#include <span>

namespace holdfast::node {
namespace {

constexpr size_t kSuccessSlots = size_t{1} << 14;
constexpr size_t kSuccessWays = 4;  // The slots that one hash may use.
// Each further class ends at twice the size.
constexpr uint64_t kFirstSizeClassBytes = 16 << 10;

struct SuccessKey {
  explicit SuccessKey(const Coordinates& at) {
    for (const std::string_view text : {at.source, at.host, at.domain, at.mailbox, at.sender}) {
      Add(text.empty() ? 0 : std::hash<std::string_view>()(text));
    }
    Add(at.node);
    Add(at.prompt_bytes == 0 ? 0 : 1 + std::bit_width(at.prompt_bytes / kFirstSizeClassBytes));
  }
  void Add(uint64_t value) {
    combination = 2 * combination + (value != 0);
    hash = std::rotl((hash ^ value) * 0x9E3779B97F4A7C15, 29);
  }
  template <typename Table>
  auto SlotsIn(Table& table) const {
    return std::span(table).subspan(hash * kSuccessWays % table.size(), kSuccessWays);
  }

  uint32_t combination = 0;
  uint64_t hash = 1;
};

}  // namespace

void RecentSuccesses::Add(const Coordinates& at, absl::Time started) {
  const SuccessKey key(at);
  std::vector<Slot>& table = tables_[key.combination];
  table.resize(at.mailbox.empty() ? kSuccessSlots : 4 * kSuccessSlots);
  const std::span<Slot> slots = key.SlotsIn(table);
  auto slot = std::ranges::find(slots, key.hash, &Slot::hash);
  if (slot == slots.end()) {
    slot = std::ranges::min_element(slots, {}, &Slot::started_us);
    *slot = {key.hash};
  }
  slot->started_us = std::max(slot->started_us, absl::ToUnixMicros(started));
  if (at.prompt_bytes < kFirstSizeClassBytes) return;
  Coordinates smaller = at;
  smaller.prompt_bytes /= 2;
  Add(smaller, started);
}

absl::Time RecentSuccesses::Last(const Coordinates& at) const {
  const SuccessKey key(at);
  const auto table = tables_.find(key.combination);
  if (table == tables_.end()) return absl::InfinitePast();
  const std::span<const Slot> slots = key.SlotsIn(table->second);
  const auto slot = std::ranges::find(slots, key.hash, &Slot::hash);
  return slot == slots.end() ? absl::InfinitePast() : absl::FromUnixMicros(slot->started_us);
}

}  // namespace holdfast::node
