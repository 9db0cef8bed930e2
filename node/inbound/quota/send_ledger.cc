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

void SendLedger::MergeEpisode(const std::string& sender, peer_call::LimitEpisode episode) {
  if (!senders_.contains(sender) || episode.until_us() <= episodes_ended_us_) return;
  peer_call::LimitEpisode& known = episodes_[sender];
  if (known.limit() == episode.limit() && known.period_us() == episode.period_us() &&
      episode.since_us() <= known.until_us() && known.since_us() <= episode.until_us()) {
    if (known.since_us() <= episode.since_us() && known.until_us() >= episode.until_us()) return;
    episode.set_since_us(std::min(known.since_us(), episode.since_us()));
    episode.set_until_us(std::max(known.until_us(), episode.until_us()));
  } else if (episode.since_us() <= known.since_us()) {
    return;
  }
  known = std::move(episode);
  changes_.Touch(sender);
}

void SendLedger::NoteRefusal(const std::string& sender, const RateLimit& limit, absl::Time retry,
                             absl::Time now) {
  // Rounded, so that a flood of refusals causes little gossip.
  const absl::Duration until =
      absl::Ceil(std::max(retry, now + kLimitEpisodeMin) - absl::UnixEpoch(), absl::Minutes(1));
  peer_call::LimitEpisode episode;
  episode.set_since_us(absl::ToUnixMicros(now));
  episode.set_until_us(absl::ToInt64Microseconds(until));
  episode.set_limit(limit.count);
  episode.set_period_us(absl::ToInt64Microseconds(limit.per));
  MergeEpisode(sender, std::move(episode));
}

std::map<std::string, peer_call::LimitEpisode> SendLedger::Episodes(absl::Time now) {
  episodes_ended_us_ = absl::ToUnixMicros(now);
  std::erase_if(episodes_,
                [this](const auto& one) { return one.second.until_us() <= episodes_ended_us_; });
  return episodes_;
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
  if (told.has_episode()) MergeEpisode(told.sender(), told.episode());
}

std::vector<peer_call::SentMail> SendLedger::Updates(uint64_t* seen, size_t max) const {
  std::vector<peer_call::SentMail> updates;
  for (const std::string& sender : changes_.After(seen, max)) {
    peer_call::SentMail& said = updates.emplace_back();
    said.set_sender(sender);
    if (episodes_.contains(sender)) *said.mutable_episode() = episodes_.at(sender);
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
    episodes_.erase(sender);
  }
}

}  // namespace holdfast::node
