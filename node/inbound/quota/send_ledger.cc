#include "node/inbound/quota/send_ledger.h"

#include <algorithm>

namespace holdfast::node {
namespace {

constexpr int64_t kSlotsPerPeriod = 32;

int64_t PeriodOf(const RateLimit& limit) {
  return absl::ToInt64Microseconds(std::clamp(limit.per, kSendPeriodMin, kSendPeriodMax));
}

}  // namespace

template <typename Visit>
void SendLedger::VisitSlots(std::string_view sender, const RateLimit& limit, absl::Time now,
                            Visit visit) const {
  const auto found = senders_.find(sender);
  if (found == senders_.end()) return;
  const int64_t period_us = PeriodOf(limit);
  const int64_t lasts_us = period_us + period_us / kSlotsPerPeriod;
  for (const auto& [slot, recipients] : found->second.slots) {
    const int64_t ends_us = slot.first + lasts_us;
    if (ends_us > absl::ToUnixMicros(now)) visit(absl::FromUnixMicros(ends_us), recipients);
  }
}

uint64_t SendLedger::Used(std::string_view sender, const RateLimit& limit, absl::Time now) const {
  uint64_t used = 0;
  VisitSlots(sender, limit, now, [&](absl::Time, uint64_t recipients) { used += recipients; });
  return used;
}

std::optional<absl::Time> SendLedger::WaitOf(std::string_view sender, const RateLimit& limit,
                                             uint32_t recipients, absl::Time now) const {
  uint64_t used = Used(sender, limit, now);
  const uint64_t room = limit.count - std::min(recipients, limit.count);
  if (used <= room) return std::nullopt;
  std::optional<absl::Time> wait;
  VisitSlots(sender, limit, now, [&](absl::Time ends, uint64_t of_slot) {
    if (used <= room) return;
    used -= of_slot;
    wait = ends;
  });
  return wait;
}

peer_call::SentMail SendLedger::Count(const std::string& sender, const RateLimit& limit,
                                      uint32_t recipients, absl::Time now) {
  if (!senders_.contains(sender) && senders_.size() >= kSendersKept) MakeRoom();
  Sent& sent = senders_[sender];
  const int64_t period_us = PeriodOf(limit);
  const int64_t now_us = absl::ToUnixMicros(now);
  sent.forgotten_us = now_us - 2 * period_us;
  sent.slots.erase(sent.slots.begin(), sent.slots.lower_bound({sent.forgotten_us, 0}));
  const Slot slot{now_us - now_us % (period_us / kSlotsPerPeriod), counter_};
  const uint64_t counted = sent.slots[slot] += recipients;
  changes_.Touch(sender);
  peer_call::SentMail said;
  said.set_sender(sender);
  peer_call::SentSlot& row = *said.add_slots();
  row.set_counter(slot.second);
  row.set_from_us(slot.first);
  row.set_recipients(counted);
  return said;
}

void SendLedger::Learn(const peer_call::SentMail& told) {
  if (!senders_.contains(told.sender()) && senders_.size() >= kSendersKept) MakeRoom();
  Sent& sent = senders_[told.sender()];
  bool has_changed = false;
  for (const peer_call::SentSlot& row : told.slots()) {
    if (row.from_us() < sent.forgotten_us) continue;
    uint64_t& known = sent.slots[{row.from_us(), row.counter()}];
    has_changed |= row.recipients() > known;
    known = std::max(known, row.recipients());
  }
  // Forward the update: the counting node may fail before all others have it.
  if (has_changed) changes_.Touch(told.sender());
}

std::vector<peer_call::SentMail> SendLedger::Updates(uint64_t* seen, size_t max) const {
  std::vector<peer_call::SentMail> updates;
  for (const std::string& sender : changes_.After(seen, max)) {
    peer_call::SentMail& said = updates.emplace_back();
    said.set_sender(sender);
    for (const auto& [slot, recipients] : senders_.at(sender).slots) {
      peer_call::SentSlot& row = *said.add_slots();
      row.set_counter(slot.second);
      row.set_from_us(slot.first);
      row.set_recipients(recipients);
    }
  }
  return updates;
}

// Evicts a tenth at a time, so that eviction is rare.
void SendLedger::MakeRoom() {
  uint64_t first = 0;
  for (const std::string& sender : changes_.After(&first, kSendersKept / 10)) {
    changes_.Forget(sender);
    senders_.erase(sender);
  }
}

}  // namespace holdfast::node
