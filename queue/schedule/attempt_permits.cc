#include "queue/schedule/attempt_permits.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr uint32_t kOvertakenPerBulkPermit = kBulkShareDivisor - 1;
// A message counts for 1/e after so long, when we ask how many go now.
constexpr absl::Duration kRecent = absl::Seconds(10);
// Who was short of messages so lately wants all there are.
constexpr absl::Duration kShortFor = absl::Seconds(2);
// More than goes now, or a share could never grow.
constexpr double kWantedOverRecent = 1.5;
// Peaks are those of this interval and the one before, however often they are asked for.
constexpr absl::Duration kPeakInterval = absl::Seconds(1);
// So many waiting messages of one group are a backlog.
constexpr uint32_t kBacklogUnits = 15;

Allowance AllOf(const LimitKey&, const DestinationLimits& limits) {
  return {static_cast<double>(limits.concurrency_max), static_cast<double>(limits.rate_messages)};
}

double Decay(absl::Duration since) { return std::exp(-absl::FDivDuration(since, kRecent)); }

}  // namespace

AttemptPermits::AttemptPermits(const PermitOptions& options, AllowanceFor allowance_for, Wake wake)
    : options_(options),
      allowance_for_(allowance_for ? std::move(allowance_for) : AllOf),
      wake_(std::move(wake)),
      route_backoffs_(options.health) {}

void AttemptPermits::Advance(absl::Duration now) {
  now_ = std::max(now_, now);
  receivers_.Advance(now_);
  warm_after_ = now_ - options_.idle_lifetime;
  quick_after_ = now_ - options_.behind_within;
}

void AttemptPermits::DropOldWishes(Entry& entry) const {
  if (entry.wishes.empty()) return;
  const absl::Duration oldest = now_ - options_.wish_lifetime;
  std::erase_if(entry.wishes, [oldest](const Wish& wish) { return wish.asked < oldest; });
}

void AttemptPermits::FillTokens(Entry& entry, const Allowance& allowance) const {
  const bool was_short = now_ - entry.all.short_of_tokens < options_.wish_lifetime;
  entry.rate.Fill(now_, entry.limits.rate_period, allowance, was_short);
}

// A node that waits for its turn at a connection could not use them.
std::optional<TicketRequest> AttemptPermits::RequestTickets(const LimitKey& key,
                                                            Entry& entry) const {
  if (entry.limits.rate_messages == 0) return std::nullopt;
  const Allowance allowance = allowance_for_(key, entry.limits);
  if (!entry.wishes.empty()) FillTokens(entry, allowance);
  uint32_t waiting = 0;
  for (const Wish& wish : entry.wishes) waiting += wish.more;
  return entry.rate.Request(now_, allowance.connections >= 1 ? waiting : 0,
                            std::ranges::all_of(entry.wishes, &Wish::bulk));
}

void AttemptPermits::CountMessage(Usage& usage) const {
  usage.recent = usage.recent * Decay(now_ - usage.recent_at) + 1;
  usage.recent_at = now_;
}

void AttemptPermits::Remember(Entry& entry, uint32_t asker, const PermitWant& want) {
  const uint32_t more = std::max(want.more, 1u);
  const auto same = std::find_if(entry.wishes.begin(), entry.wishes.end(),
                                 [asker](const Wish& wish) { return wish.asker == asker; });
  if (same == entry.wishes.end()) {
    const bool has_turn = entry.served == asker && now_ < entry.served_since + options_.turn;
    entry.wishes.insert(has_turn ? entry.wishes.begin() : entry.wishes.end(),
                        {asker, more, now_, want.bulk});
  } else {
    same->more = more;
    same->asked = now_;
  }
  if (!want.key.is_receiver()) CountWishes(entry);
}

// The turn of one that is served again and again ends all the same: others may be waiting.
void AttemptPermits::Serve(Entry& entry, uint32_t asker, const PermitWant& want) const {
  std::erase_if(entry.wishes, [asker](const Wish& wish) { return wish.asker == asker; });
  if (entry.served != asker) entry.served_since = now_;
  entry.served = asker;
  if (want.limits.rate_messages > 0) CountMessage(entry.all);
  if (want.limits.rate_messages > 0) entry.rate.Take();
  if (want.bulk) {
    entry.overtaken -= std::min(entry.overtaken, kOvertakenPerBulkPermit);
    return;
  }
  if (want.limits.rate_messages > 0) CountMessage(entry.priority);
  const bool bulk_waits = std::any_of(entry.wishes.begin(), entry.wishes.end(),
                                      [](const Wish& wish) { return wish.bulk; });
  // Many permits may come back at once, but bulk mail saves up no more than for one such round.
  const auto saved_max = static_cast<uint32_t>(entry.slots.size()) + kOvertakenPerBulkPermit;
  entry.overtaken = bulk_waits ? std::min(entry.overtaken + 1, saved_max) : 0;
}

void AttemptPermits::CountWishes(Entry& entry) {
  uint32_t wanted = entry.busy;
  uint32_t priority = std::min(entry.priority_attempts, entry.busy);
  for (const Wish& wish : entry.wishes) {
    wanted += wish.more;
    if (!wish.bulk) priority += wish.more;
  }
  // What it bears may double with the next round; more would lie idle here, and others want it.
  wanted = std::min(wanted, std::max(entry.busy, 2 * entry.health.Concurrency(options_.health)));
  const auto count = [this](Usage& usage, uint32_t connections) {
    if (connections > std::max(usage.peak, usage.last_peak)) shortage_ = true;
    usage.peak = std::max(usage.peak, connections);
  };
  count(entry.all, wanted);
  count(entry.priority, std::min(priority, wanted));
}

void AttemptPermits::WantMore(uint32_t asker, const LimitKey& key, uint32_t more) {
  if (key.is_receiver()) {
    if (more >= kBacklogUnits) receivers_.OnBacklog(std::string(key.name()));
    return;
  }
  Entry* const entry = Find(key);
  if (entry == nullptr) return;
  for (Wish& wish : entry->wishes) {
    if (wish.asker == asker) wish.more = std::max(wish.more, more);
  }
  CountWishes(*entry);
}

const AttemptPermits::Entry* AttemptPermits::Find(const LimitKey& key) const {
  const auto found = by_key_.find(key.text());
  return found == by_key_.end() ? nullptr : found->second;
}

AttemptPermits::Entry& AttemptPermits::FindOrAdd(const LimitKey& key) {
  if (Entry* const entry = Find(key)) return *entry;
  auto& [stored_key, entry] = *entries_.try_emplace(key, options_.health).first;
  by_key_.emplace(stored_key.text(), &entry);
  return entry;
}

template <typename Predicate>
void AttemptPermits::EraseIf(const Predicate& matches) {
  for (auto one = entries_.begin(); one != entries_.end();) {
    const bool erases = matches(*one);
    if (erases) by_key_.erase(one->first.text());
    one = erases ? entries_.erase(one) : std::next(one);
  }
}

AttemptPermits::Entry* AttemptPermits::Find(const LimitKey& key) {
  return const_cast<Entry*>(std::as_const(*this).Find(key));
}

double AttemptPermits::ConnectionsAt(const Entry& entry, const DestinationLimits& limits,
                                     const Allowance& allowance) const {
  return std::min<double>(allowance.connections - entry.probes,
                          entry.health.Concurrency(options_.health, limits.backoff.has_others));
}

uint32_t AttemptPermits::AheadOfKind(const Entry& entry, uint32_t asker, bool bulk) {
  uint32_t ahead = 0;
  for (const Wish& wish : entry.wishes) {
    if (wish.asker == asker) break;
    if (wish.bulk == bulk) ++ahead;
  }
  return ahead;
}

uint32_t AttemptPermits::OwedToBulk(const Entry& entry) {
  return entry.overtaken / kOvertakenPerBulkPermit;
}

uint32_t AttemptPermits::AheadOf(const Entry& entry, uint32_t asker, bool bulk) {
  const uint32_t same = AheadOfKind(entry, asker, bulk);
  const auto others =
      static_cast<uint32_t>(std::count_if(entry.wishes.begin(), entry.wishes.end(),
                                          [bulk](const Wish& wish) { return wish.bulk != bulk; }));
  if (others == 0) return same;
  if (!bulk) return same + OwedToBulk(entry);
  return same < OwedToBulk(entry) ? same : same + others;
}

const AttemptPermits::Wish* AttemptPermits::FirstWish(const Entry& entry) {
  if (entry.wishes.empty()) return nullptr;
  const auto first =
      std::find_if(entry.wishes.begin(), entry.wishes.end(),
                   [bulk = OwedToBulk(entry) > 0](const Wish& wish) { return wish.bulk == bulk; });
  return first == entry.wishes.end() ? &entry.wishes.front() : &*first;
}

bool AttemptPermits::HasMessage(Entry& entry, uint32_t asker, const PermitWant& want,
                                const Allowance& allowance) {
  if (want.limits.rate_messages == 0) return true;
  FillTokens(entry, allowance);
  const uint32_t tokens = entry.rate.Tokens(want.bulk && OwedToBulk(entry) == 0);
  if (tokens == 0) {
    if (now_ - entry.all.short_of_tokens >= options_.wish_lifetime) shortage_ = true;
    entry.all.short_of_tokens = now_;
    if (!want.bulk) entry.priority.short_of_tokens = now_;
  }
  return tokens > AheadOf(entry, asker, want.bulk);
}

bool AttemptPermits::MayTakeMessage(uint32_t asker, const PermitWant& want) {
  Entry& entry = FindOrAdd(want.key);
  entry.limits = want.limits;
  DropOldWishes(entry);
  if (HasMessage(entry, asker, want, allowance_for_(want.key, want.limits))) return true;
  Remember(entry, asker, want);
  return false;
}

void AttemptPermits::TakeMessage(uint32_t asker, const PermitWant& want) {
  Entry* const entry = Find(want.key);
  if (entry == nullptr) return;
  Serve(*entry, asker, want);
  if (entry->rate.Tokens() > 0) WakeFirst(*entry);
}

void AttemptPermits::GiveBackMessage(const LimitKey& key) {
  if (Entry* const entry = Find(key)) entry->rate.GiveBack();
}

bool AttemptPermits::TakeForProbe(std::span<const PermitWant> wants, bool sends_mail) {
  for (const PermitWant& want : wants) {
    Entry& entry = FindOrAdd(want.key);
    entry.limits = want.limits;
    const Allowance allowance = allowance_for_(want.key, want.limits);
    if (entry.probes > 0 && OpenAt(entry) + entry.probes > allowance.connections) return false;
    if (!sends_mail || want.limits.rate_messages == 0) continue;
    FillTokens(entry, allowance);
    if (!entry.rate.has_debt()) continue;
    entry.all.short_of_tokens = entry.priority.short_of_tokens = now_;
    return false;
  }
  for (const PermitWant& want : wants) {
    Entry& entry = *Find(want.key);
    ++entry.probes;
    if (sends_mail && want.limits.rate_messages > 0) entry.rate.Take();
  }
  return true;
}

void AttemptPermits::GiveBackProbe(const LimitKey& key) {
  Entry* const entry = Find(key);
  if (entry == nullptr || entry->probes == 0) return;
  --entry->probes;
  WakeFirst(*entry);
}

PermitWait::Why AttemptPermits::Lacks(Entry& entry, uint32_t asker, const PermitWant& want,
                                      const Allowance& allowance) {
  if (now_ < entry.health.BackoffUntil(want.limits.backoff)) return PermitWait::Why::kBackoff;
  const uint32_t taken = want.needs_new_connection ? OpenAt(entry) : entry.busy;
  if (taken + AheadOf(entry, asker, want.bulk) + 1 > ConnectionsAt(entry, want.limits, allowance)) {
    return PermitWait::Why::kConnections;
  }
  return HasMessage(entry, asker, want, allowance) ? PermitWait::Why::kNothing
                                                   : PermitWait::Why::kRate;
}

uint32_t AttemptPermits::TakeSlot(Entry& entry, uint32_t asker, const PermitWant& want,
                                  const Allowance& allowance) {
  Serve(entry, asker, want);
  const double connections = ConnectionsAt(entry, want.limits, allowance);
  const uint32_t number = FreeSlot(entry, want, connections);
  Slot& slot = entry.slots[number];
  const bool warm =
      !want.needs_new_connection && IsWarm(slot) && !slot.lost && slot.line == want.line;
  slot = {.busy = true,
          .warm = warm,
          .slow = slot.slow,
          .use = slot.use + 1,
          .line = want.line,
          .taken = now_,
          .released = slot.released};
  entry.all.peak = std::max(entry.all.peak, ++entry.busy);
  if (!want.bulk) {
    entry.priority.peak =
        std::max(entry.priority.peak, std::min(++entry.priority_attempts, entry.busy));
  }
  // Permits that came back together woke one asker together.
  const bool is_more =
      entry.busy + 1 <= connections && (want.limits.rate_messages == 0 || entry.rate.Tokens() > 0);
  if (is_more || MayBeFollowed(slot, want.line)) WakeFirst(entry);
  return number;
}

bool AttemptPermits::MayBeFollowed(const Slot& slot, uint64_t line) const {
  return slot.busy && slot.warm && !slot.followed && !slot.slow && slot.line == line &&
         slot.taken > quick_after_;
}

// Whoever finds out whether a place is back does so alone, and connections beyond a share that
// shrank are to end.
bool AttemptPermits::TakesBehind(Entry& entry, uint32_t asker, const PermitWant& want) {
  const Allowance allowance = allowance_for_(want.key, want.limits);
  return now_ >= entry.health.BackoffUntil(want.limits.backoff) &&
         !entry.health.IsProbed(options_.health) &&
         entry.busy <= ConnectionsAt(entry, want.limits, allowance) &&
         HasMessage(entry, asker, want, allowance);
}

std::optional<uint32_t> AttemptPermits::OtherSlot(const Entry& entry, const Entry& place,
                                                  uint32_t number) {
  const Slot& slot = place.slots[number];
  if (slot.other != &entry || slot.other_number >= entry.slots.size()) return std::nullopt;
  const Slot& other = entry.slots[slot.other_number];
  const bool is_same = other.busy && other.other == &place && other.other_number == number;
  if (!is_same || other.followed) return std::nullopt;
  return slot.other_number;
}

void AttemptPermits::Follow(Entry& entry, uint32_t asker, const PermitWant& want, uint32_t number) {
  Serve(entry, asker, want);
  if (!want.bulk) ++entry.priority_attempts;
  entry.slots[number].followed = true;
}

void AttemptPermits::Join(Entry& entry, uint32_t number, Entry& place, uint32_t place_number) {
  entry.slots[number].other = &place;
  entry.slots[number].other_number = place_number;
  place.slots[place_number].other = &entry;
  place.slots[place_number].other_number = number;
}

// The last place is the one that counts the connection. At the first of two the attempt needs a
// permit of its own, or follows there too.
PermitsTaken AttemptPermits::TakeBehind(uint32_t asker, std::span<const PermitWant> wants) {
  if (!allow_behind_ || options_.behind_within <= absl::ZeroDuration()) return {};
  const PermitWant& want = wants.back();
  Entry* const place = Find(want.key);
  if (place == nullptr || want.needs_new_connection || !TakesBehind(*place, asker, want)) return {};
  Entry* const first = wants.size() > 1 ? Find(wants.front().key) : nullptr;
  if (wants.size() > 1 && first == nullptr) return {};
  const Allowance allowance = allowance_for_(wants.front().key, wants.front().limits);
  const bool has_room = first != nullptr &&
                        Lacks(*first, asker, wants.front(), allowance) == PermitWait::Why::kNothing;
  const bool may_share = first != nullptr && TakesBehind(*first, asker, wants.front());
  uint32_t found = 0;
  std::optional<uint32_t> oldest;
  for (uint32_t number = 0; number < place->slots.size(); ++number) {
    const Slot& slot = place->slots[number];
    if (!MayBeFollowed(slot, want.line)) continue;
    const bool fits = first == nullptr
                          ? slot.other == nullptr
                          : has_room || (may_share && OtherSlot(*first, *place, number));
    if (!fits) continue;
    ++found;
    if (!oldest || slot.taken < place->slots[*oldest].taken) oldest = number;
  }
  const uint32_t ahead = std::max(AheadOf(*place, asker, want.bulk),
                                  first == nullptr ? 0 : AheadOf(*first, asker, want.bulk));
  if (found <= ahead) return {};
  PermitsTaken taken;
  taken.warm = taken.behind = true;
  if (first != nullptr) {
    std::optional<uint32_t> number = OtherSlot(*first, *place, *oldest);
    if (number && may_share) {
      Follow(*first, asker, wants.front(), *number);
    } else {
      number = TakeSlot(*first, asker, wants.front(), allowance);
    }
    taken.slots.push_back(*number);
    Join(*first, *number, *place, *oldest);
  }
  Follow(*place, asker, want, *oldest);
  taken.slots.push_back(*oldest);
  if (found > 1) WakeFirst(*place);
  return taken;
}

PermitsTaken AttemptPermits::TakeAll(uint32_t asker, std::span<const PermitWant> wants) {
  PermitsTaken taken;
  std::vector<std::pair<Entry*, Allowance>> places;
  places.reserve(wants.size());
  const auto is_new = [this](const PermitWant& want) { return Find(want.key) == nullptr; };
  if (entries_.size() + wants.size() > options_.places_max &&
      std::any_of(wants.begin(), wants.end(), is_new)) {
    MakeRoom(wants.size());
  }
  for (const PermitWant& want : wants) {
    Entry& entry = FindOrAdd(want.key);
    entry.limits = want.limits;
    DropOldWishes(entry);
    places.emplace_back(&entry, allowance_for_(want.key, want.limits));
    const PermitWait::Why lacks = Lacks(entry, asker, want, places.back().second);
    if (lacks == PermitWait::Why::kNothing) continue;
    if (lacks == PermitWait::Why::kConnections) {
      if (PermitsTaken behind = TakeBehind(asker, wants)) return behind;
    }
    // A rest is not waited for in turns.
    if (lacks != PermitWait::Why::kBackoff) Remember(entry, asker, want);
    taken.lacking = places.size() - 1;
    // Others are not to wait behind it where it can't go on.
    for (size_t i = 0; i + 1 < places.size(); ++i) DropWish(asker, *places[i].first);
    return taken;
  }
  for (size_t i = 0; i < wants.size(); ++i) {
    taken.slots.push_back(TakeSlot(*places[i].first, asker, wants[i], places[i].second));
  }
  Entry& last = *places.back().first;
  taken.warm = last.slots[taken.slots.back()].warm;
  if (wants.size() == 2) Join(*places[0].first, taken.slots[0], last, taken.slots[1]);
  return taken;
}

std::optional<uint32_t> AttemptPermits::Take(uint32_t asker, const LimitKey& key,
                                             const DestinationLimits& limits, uint32_t more) {
  const PermitWant want{key, limits, more};
  const PermitsTaken taken = TakeAll(asker, {&want, 1});
  if (!taken) return std::nullopt;
  return taken.slots.front();
}

// One with an open connection of its line, so that few are open; else the lowest, so that few are
// in use. The open connection of another line is ended only where there is room for no further one.
uint32_t AttemptPermits::FreeSlot(Entry& entry, const PermitWant& want, double connections) const {
  const auto find = [&](auto fits) {
    return std::find_if(entry.slots.begin(), entry.slots.end(),
                        [&](const Slot& one) { return !one.busy && fits(one); });
  };
  auto slot = entry.slots.end();
  if (!want.needs_new_connection) {
    slot = find([&](const Slot& one) { return IsWarm(one) && one.line == want.line; });
  }
  if (slot == entry.slots.end()) slot = find([&](const Slot& one) { return !IsWarm(one); });
  const bool is_full = static_cast<double>(entry.slots.size()) + 1 > connections;
  if (slot == entry.slots.end() && is_full && !want.needs_new_connection) {
    slot = find([](const Slot&) { return true; });
  }
  const auto number = static_cast<uint32_t>(slot - entry.slots.begin());
  if (slot == entry.slots.end()) entry.slots.emplace_back();
  return number;
}

void AttemptPermits::WakeFirst(const Entry& entry) const {
  const Wish* const first = FirstWish(entry);
  if (wake_ && first != nullptr) wake_(first->asker % (1U << kAskerBits));
}

void AttemptPermits::OnMoreAllowed(const LimitKey& key, std::span<const absl::Duration> tickets) {
  Entry* const entry = Find(key);
  if (entry == nullptr) return;
  for (const absl::Duration wait : tickets) entry->rate.AddTicket(now_ + wait);
  WakeFirst(*entry);
}

void AttemptPermits::GiveBack(const LimitKey& key, uint32_t number, bool used, bool bulk) {
  Entry* const entry = Find(key);
  if (entry == nullptr || number >= entry->slots.size() || !entry->slots[number].busy) return;
  Slot& slot = entry->slots[number];
  if (!used && entry->limits.rate_messages > 0) entry->rate.GiveBack();
  if (!bulk && entry->priority_attempts > 0) --entry->priority_attempts;
  if (used && slot.taken > quick_after_) slot.slow = false;
  if (!used && slot.followed) slot.slow = true;
  if (std::exchange(slot.followed, false)) {
    if (used) slot.taken = now_;  // By the one behind.
  } else {
    slot.busy = false;
    slot.released = now_;
    --entry->busy;
  }
  DropOldWishes(*entry);
  WakeFirst(*entry);
}

void AttemptPermits::DropWish(uint32_t asker, Entry& entry) {
  const Wish* const first = FirstWish(entry);
  const bool was_first = first != nullptr && first->asker == asker;
  std::erase_if(entry.wishes, [asker](const Wish& wish) { return wish.asker == asker; });
  if (was_first) WakeFirst(entry);
}

void AttemptPermits::Withdraw(uint32_t asker, const LimitKey& key) {
  if (Entry* const entry = Find(key)) DropWish(asker, *entry);
}

void AttemptPermits::Forget(uint32_t asker) {
  for (auto& [key, entry] : entries_) DropWish(asker, entry);
}

void AttemptPermits::Tell(const LimitKey& key, uint32_t slot, const AttemptFinding& finding,
                          uint64_t luck) {
  Entry* const entry = Find(key);
  if (entry == nullptr || slot >= entry->slots.size()) return;
  entry->told_at = now_;
  entry->slots[slot].lost = finding.kind != AttemptFinding::Kind::kAnswered;
  const absl::Duration began = entry->slots[slot].taken;
  const DestinationLimits& limits = entry->limits;
  Health& health = entry->health;
  switch (finding.kind) {
    case AttemptFinding::Kind::kAnswered:
    case AttemptFinding::Kind::kTooMany:
      if (health.OnAnswered(options_.health, limits.concurrency_max, finding.has_others, now_)) {
        ++backoffs_ended_;
      }
      return;
    case AttemptFinding::Kind::kUnreachable:
      health.OnUnreachable(options_.health, limits.backoff, finding.why, began, now_, luck);
      return;
  }
}

void AttemptPermits::WakeUp(const LimitKey& key) {
  Entry* const entry = Find(key);
  if (entry == nullptr) return;
  // Each count makes all schedulers sweep their whole index.
  if (entry->health.BackoffUntil({.longest = absl::InfiniteDuration()}) > now_) ++backoffs_ended_;
  entry->health.Wake();
}

void AttemptPermits::WakeUpAll() {
  for (auto& [key, entry] : entries_) entry.health.Wake();
  ++backoffs_ended_;
}

absl::Duration AttemptPermits::BackoffUntil(const LimitKey& key,
                                            const BackoffBounds& bounds) const {
  const Entry* const entry = Find(key);
  return entry == nullptr ? -absl::InfiniteDuration() : entry->health.BackoffUntil(bounds);
}

void AttemptPermits::Bar(const std::string& login, absl::Duration until, std::string why) {
  std::erase_if(bars_, [this](const auto& one) { return one.second.until <= now_; });
  if (until > now_) {
    bars_[login] = {PermitWait::Why::kBackoff, until, std::move(why)};
  } else if (bars_.erase(login) > 0) {
    ++backoffs_ended_;
  }
}

PermitWait AttemptPermits::BarOf(const std::string& login) const {
  if (login.empty() || bars_.empty()) return {};
  const auto found = bars_.find(login);
  return found == bars_.end() || found->second.until <= now_ ? PermitWait{} : found->second;
}

PermitWait AttemptPermits::WaitAt(const LimitKey& key, const DestinationLimits& limits,
                                  bool bulk) const {
  using Why = PermitWait::Why;
  const Entry* const entry = Find(key);
  if (entry == nullptr) return {};
  const absl::Duration rests = entry->health.BackoffUntil(limits.backoff);
  if (now_ < rests) return {Why::kBackoff, rests, entry->health.why()};
  const Allowance allowance = allowance_for_(key, limits);
  if (entry->busy + 1 > ConnectionsAt(*entry, limits, allowance)) {
    const bool is_probed = !limits.backoff.has_others && entry->health.IsProbed(options_.health);
    PermitWait wait{is_probed ? Why::kProbe : Why::kConnections, now_, entry->health.why()};
    if (!is_probed && entry->busy + 1 > allowance.connections) {
      wait.answer.clear();
      wait.connections_max = limits.concurrency_max;
    }
    return wait;
  }
  if (limits.rate_messages == 0) return {};
  // A node gets tickets only while its mail waits, and uses each token at once while it does.
  const bool is_short = now_ - entry->all.short_of_tokens < options_.wish_lifetime;
  const absl::Duration next = std::max(entry->rate.NextToken(bulk), now_);
  const bool is_known = next != absl::InfiniteDuration();
  return is_short || (is_known && now_ < next) ? PermitWait{Why::kRate, next, ""} : PermitWait{};
}

uint32_t AttemptPermits::OpenAt(const Entry& entry) const {
  return static_cast<uint32_t>(
      std::count_if(entry.slots.begin(), entry.slots.end(),
                    [this](const Slot& slot) { return slot.busy || IsWarm(slot); }));
}

Allowance AttemptPermits::WantedBy(const Usage& usage, const DestinationLimits& limits) const {
  const double connections = std::max(usage.peak, usage.last_peak);
  if (limits.rate_messages == 0) return {connections, 0};
  const double all = limits.rate_messages;
  const double recent = usage.recent * Decay(now_ - usage.recent_at) *
                        absl::FDivDuration(limits.rate_period, kRecent);
  const bool is_short = now_ - usage.short_of_tokens < kShortFor;
  if (is_short) return {connections, all};
  // It must stop wanting before it is forgotten, or the coordinator would keep its floor for it.
  if (now_ - usage.recent_at >= kRecent / 2) return {connections, 0};
  return {connections, std::min(all, recent * kWantedOverRecent)};
}

PermitDemand AttemptPermits::DemandOf(const Entry& entry) const {
  PermitDemand demand;
  demand.open = OpenAt(entry);
  demand.wanted = WantedBy(entry.all, entry.limits);
  const Allowance priority = WantedBy(entry.priority, entry.limits);
  demand.bulk = {std::max(demand.wanted.connections - priority.connections, 0.0),
                 std::max(demand.wanted.messages - priority.messages, 0.0)};
  return demand;
}

bool AttemptPermits::IsForgettable(const Entry& entry) const {
  if (entry.busy > 0 || !entry.wishes.empty() || entry.all.peak > 0 || entry.all.last_peak > 0) {
    return false;
  }
  if (OpenAt(entry) > 0 || entry.probes > 0) return false;
  if (!entry.health.IsForgettable(options_.health) &&
      now_ - entry.told_at < options_.health_lifetime) {
    return false;
  }
  // Full again, whatever the share.
  return entry.limits.rate_messages == 0 ||
         now_ - entry.rate.filled_at() >= std::max(entry.limits.rate_period, kRecent);
}

void AttemptPermits::VisitDemands(const Visitor& visitor) {
  const bool next_peak = now_ - peaks_since_ >= kPeakInterval;
  if (next_peak) peaks_since_ = now_;
  EraseIf([&](auto& one) {
    auto& [key, entry] = one;
    DropOldWishes(entry);
    if (!key.is_receiver()) {
      PermitDemand demand = DemandOf(entry);
      demand.tickets = RequestTickets(key, entry);
      visitor(key, entry.limits, demand);
    }
    if (next_peak) {
      entry.all.last_peak = std::exchange(entry.all.peak, entry.busy);
      entry.priority.last_peak =
          std::exchange(entry.priority.peak, std::min(entry.priority_attempts, entry.busy));
    }
    return IsForgettable(entry);
  });
}

// What is known of places that don't answer is worth more than what any other says.
void AttemptPermits::MakeRoom(size_t places) {
  EraseIf([this](const auto& one) {
    return one.second.busy == 0 && !one.first.is_stream() &&
           one.second.health.IsForgettable(options_.health);
  });
  if (entries_.size() + places <= options_.places_max) return;
  EraseIf([](const auto& one) { return one.second.busy == 0 && !one.first.is_stream(); });
}

PermitDemand AttemptPermits::DemandOf(const LimitKey& key) const {
  const Entry* const entry = Find(key);
  return entry == nullptr ? PermitDemand() : DemandOf(*entry);
}

uint32_t AttemptPermits::in_use(const LimitKey& key) const {
  const Entry* const entry = Find(key);
  return entry == nullptr ? 0 : entry->busy;
}

void AttemptPermits::AddSurplus(const LimitKey& key, std::vector<SurplusConnection>* surplus) {
  Entry* const entry = Find(key);
  if (entry == nullptr) return;
  double open = OpenAt(*entry);
  const double allowed = allowance_for_(key, entry->limits).connections;
  for (uint32_t number = 0; number < entry->slots.size() && open > allowed; ++number) {
    Slot& slot = entry->slots[number];
    if (slot.busy || !IsWarm(slot)) continue;
    --open;
    if (!std::exchange(slot.closing, true)) surplus->push_back({key, number, slot.use});
  }
}

void AttemptPermits::OnClosed(const SurplusConnection& one) {
  Entry* const entry = Find(one.key);
  if (entry == nullptr || one.slot >= entry->slots.size()) return;
  Slot& slot = entry->slots[one.slot];
  if (!slot.busy && slot.use == one.use) slot.released = -absl::InfiniteDuration();
}

}  // namespace holdfast::queue
