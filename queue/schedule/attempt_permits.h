// queue/schedule/attempt_permits.h
// AttemptPermits is what the schedulers of all groups on a node share: how many attempts run at a
// destination or next hop, how many messages went there lately, and whether it is worth trying. A
// scheduler takes permits for each attempt that it grants, one for the destination and, where the
// next hop is known, one for that; it gives them back when the attempt needs no connection any
// more, and tells what it found out.
//
//   permits.Advance(clock.SinceBoot());
//   const LimitKey key = LimitKey::Destination("a.test");
//   if (std::optional<uint32_t> slot = permits.Take(group, key, limits, 3)) ... // Granted.
//   permits.Tell(key, *slot, {AttemptFinding::Kind::kAnswered, ""}, luck);
//   permits.GiveBack(key, *slot);
//
// A permit is a numbered slot: one whose connection may still be open, else the lowest free one. An
// attempt uses connections that were left open by attempts in the same slot and no others, so a
// place never has more connections, idle ones included, than it had slots; one that says QUIT may
// still stand beside its slot's next one. Several *lines* may lead to one place, as to one host by
// several logins: a connection serves only its own.
//
// While all connections of a place are in use, a slot is given a second time: to an attempt
// *behind* the one that has the connection, which begins when that one ends. So an attempt can be
// prepared while the connection is busy, and a connection need not wait for what comes before a
// message.
//
// What it promises: never more slots than the allowance at the time, nor than the place bears by
// what attempts found (queue/schedule/health.h); those who could get none take turns, one permit
// each, or all that come back within options.turn; no period has more transactions than its rate
// allows (queue/schedule/transaction_rate.h). How much this node is allowed, the caller says: all
// of the policy's limits, or this node's share.
//
// Bulk mail waits behind all other askers, except that it gets every tenth permit.
//
// Threads: owned by the apply context; pure.
// Limits:  options.places_max; slots and wishes by the schedulers' own limits.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/strings/string_view.h>
#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "queue/schedule/health.h"
#include "queue/schedule/limit_key.h"
#include "queue/schedule/permit_types.h"
#include "queue/schedule/receiver_limits.h"
#include "queue/schedule/route_backoffs.h"
#include "queue/schedule/route_lookup.h"
#include "queue/schedule/scheduler_types.h"
#include "queue/schedule/transaction_rate.h"

namespace holdfast::queue {

class AttemptPermits {
 public:
  using AllowanceFor =
      std::function<Allowance(const LimitKey& key, const DestinationLimits& limits)>;
  using Wake = std::function<void(uint32_t asker)>;

  // An empty `allowance_for`: all that the limits allow. `wake` is told who may ask again when a
  // permit came back, and with each permit taken while there are more; it must not call into this
  // object. Both outlive it.
  AttemptPermits(const PermitOptions& options, AllowanceFor allowance_for, Wake wake = nullptr);
  AttemptPermits(const AttemptPermits&) = delete;
  AttemptPermits& operator=(const AttemptPermits&) = delete;

  // Time since boot; never back. Before anything that depends on time.
  void Advance(absl::Duration now);
  absl::Duration now() const { return now_; }

  // A slot of each, for an attempt that may begin now, or none of any; then the wish for the one
  // that is lacking is remembered.
  PermitsTaken TakeAll(uint32_t asker, std::span<const PermitWant> wants);
  std::optional<uint32_t> Take(uint32_t asker, const LimitKey& key, const DestinationLimits& limits,
                               uint32_t more);
  // `used`: the attempt was begun. One that ended while it was behind another was not; the message
  // that was counted for it may go another time.
  void GiveBack(const LimitKey& key, uint32_t slot, bool used = true, bool bulk = false);
  // For a limit that has only a rate, such as a stream's. False: the request is remembered, as in
  // TakeAll(). TakeMessage() follows a true answer, if the message is granted.
  bool MayTakeMessage(uint32_t asker, const PermitWant& want);
  void TakeMessage(uint32_t asker, const PermitWant& want);
  void GiveBackMessage(const LimitKey& key);
  // The same for the adaptive limits of a receiver. The reservation is released when the attempt
  // has chosen its source address, or has ended.
  bool MayReserve(uint32_t asker, const ReceiverRoute& route, bool bulk);
  // The limit within the receiver for which this mail has to wait first, if any.
  std::optional<LimitKey> LackingScope(uint32_t asker, const ReceiverRoute& route,
                                       const Scope& mail, bool bulk);
  void Reserve(uint32_t asker, const ReceiverRoute& route, const Scope& mail, bool bulk);
  bool HasWaiters(const LimitKey& key) const;
  ReceiverLimits& receivers() { return receivers_; }
  const ReceiverLimits& receivers() const { return receivers_; }
  // An operator has asked for attempts there.
  void ResetReceiver(const std::string& id) { backoffs_ended_ += receivers_.Reset(id) ? 1 : 0; }
  // Whether an attempt there has just left a connection that such mail can use.
  bool HasIdleConnection(const NextHopLimits& next_hop) const;
  // Another attempt closes the idle connection of this slot (ReceiverLease::close_first).
  void OnClosing(const SlotName& name);
  // Counts a probe's connection at each place, and a message if `sends_mail`. False: ask again.
  // Stalled attempts may hold all permits, so probes ignore backoffs and may exceed the allowance
  // by one connection and one message, which attempts then wait for.
  bool TakeForProbe(std::span<const PermitWant> wants, bool sends_mail);
  void GiveBackProbe(const LimitKey& key);
  // Whether attempts may be granted behind others now.
  void AllowBehind(bool allow) { allow_behind_ = allow; }
  // The asker, which has just been refused, would begin so many attempts there in all.
  void WantMore(uint32_t asker, const LimitKey& key, uint32_t more);
  // The asker does not wait any more for a permit of this place, or of any: those behind it are
  // not to wait for its turn. What it has it still gives back.
  void Withdraw(uint32_t asker, const LimitKey& key);
  void Forget(uint32_t asker);
  // The allowance there may have grown: who waits need not wait for its next look. `tickets`: when
  // each new one becomes valid, from now.
  void OnMoreAllowed(const LimitKey& key, std::span<const absl::Duration> tickets = {});

  // What the attempt in this slot found, before it is given back. `luck`: any 64 random bits.
  void Tell(const LimitKey& key, uint32_t slot, const AttemptFinding& finding, uint64_t luck);
  // Attempts are to be made there now, whatever was found before.
  void WakeUp(const LimitKey& key);
  void WakeUpAll();
  // Grows when a rest ends before its time.
  uint64_t backoffs_ended() const { return backoffs_ended_ + route_backoffs_.ended(); }
  RouteBackoffs& route_backoffs() { return route_backoffs_; }
  const RouteBackoffs& route_backoffs() const { return route_backoffs_; }
  // Until when nothing begins there; in the past when it doesn't rest.
  absl::Duration BackoffUntil(const LimitKey& key, const BackoffBounds& bounds) const;
  PermitWait WaitAt(const LimitKey& key, const DestinationLimits& limits, bool bulk = false) const;

  // Nobody is let in by that login (NextHopLimits) until then, however well its host answers
  // others. In the past: it may be tried.
  void Bar(const std::string& login, absl::Duration until, std::string why);
  // kBackoff while it is barred. The empty one never is.
  PermitWait BarOf(const std::string& login) const;

  using Visitor = std::function<void(const LimitKey& key, const DestinationLimits& limits,
                                     const PermitDemand& demand)>;
  // Of every place known; forgets those about which there is nothing to know.
  void VisitDemands(const Visitor& visitor);
  PermitDemand DemandOf(const LimitKey& key) const;
  // Somewhere more is wanted than before, and not allowed. Reading it resets it.
  bool TakeShortage() { return std::exchange(shortage_, false); }

  // Connections that were left open there and are more than is allowed: the caller closes them, and
  // says when that is done. Each is told once.
  void AddSurplus(const LimitKey& key, std::vector<SurplusConnection>* surplus);
  void OnClosed(const SurplusConnection& one);

  size_t places() const { return entries_.size(); }
  uint32_t in_use(const LimitKey& key) const;

 private:
  struct Entry;
  struct Slot {
    bool busy = false;
    bool closing = false;
    bool warm = false;      // Its connection may have been open when it was taken.
    bool followed = false;  // Another attempt waits behind the one that has it.
    bool slow = false;      // One gave up behind another here, and none was quick since.
    bool lost = false;      // Its last attempt reached nobody, or was told to go.
    uint64_t use = 0;       // How often it was taken.
    uint64_t line = 0;      // Of the attempt that took it last.
    absl::Duration taken;
    absl::Duration released = -absl::InfiniteDuration();
    // The slot of the same attempt at its other place. Only compared: that place may be forgotten.
    const Entry* other = nullptr;
    uint32_t other_number = 0;
  };
  struct Wish {
    uint32_t asker = 0;
    uint32_t more = 0;
    absl::Duration asked;
    bool bulk = false;
  };
  // How much of a place one kind of mail uses and wants.
  struct Usage {
    // Messages of late, each counting for less the older it is.
    double recent = 0;
    absl::Duration recent_at;
    absl::Duration short_of_tokens = -absl::InfiniteDuration();
    // The most connections wanted, in this interval and the one before.
    uint32_t peak = 0;
    uint32_t last_peak = 0;
  };
  struct Entry {
    explicit Entry(const HealthOptions& options) : health(options) {}
    DestinationLimits limits;
    std::vector<Slot> slots;
    uint32_t busy = 0;
    uint32_t probes = 0;     // They have no slots.
    std::list<Wish> wishes;  // In the order of their turns.
    uint32_t served = 0;     // The asker that took a permit last, and since when its turn lasts.
    absl::Duration served_since = -absl::InfiniteDuration();
    TransactionRate rate;
    Usage all;
    Usage priority;                  // Of the mail that is not bulk.
    uint32_t priority_attempts = 0;  // Including those behind another.
    uint32_t overtaken = 0;          // Permits that other mail took while bulk mail waited.
    Health health;
    absl::Duration told_at;
  };

  const Entry* Find(const LimitKey& key) const;
  Entry* Find(const LimitKey& key);
  Entry& FindOrAdd(const LimitKey& key);
  template <typename Predicate>
  void EraseIf(const Predicate& matches);
  // How many others are to be served before the asker.
  static uint32_t AheadOf(const Entry& entry, uint32_t asker, bool bulk);
  // The same, counting only askers of its own kind.
  static uint32_t AheadOfKind(const Entry& entry, uint32_t asker, bool bulk);
  // How many permits bulk mail gets before other mail gets the next.
  static uint32_t OwedToBulk(const Entry& entry);
  // The wish that is served next; nullptr if there is none.
  static const Wish* FirstWish(const Entry& entry);
  // Whether the asker could get a permit now; wishes ahead of its own are served first.
  PermitWait::Why Lacks(Entry& entry, uint32_t asker, const PermitWant& want,
                        const Allowance& allowance);
  bool HasMessage(Entry& entry, uint32_t asker, const PermitWant& want, const Allowance& allowance);
  // Whether `room` at a receiver is enough for the askers ahead and this one. If not, it queues.
  bool IsInTurn(uint32_t asker, const LimitKey& key, uint32_t room, bool bulk);
  // The same as TakeAll(), behind others.
  PermitsTaken TakeBehind(uint32_t asker, std::span<const PermitWant> wants);
  bool TakesBehind(Entry& entry, uint32_t asker, const PermitWant& want);
  bool MayBeFollowed(const Slot& slot, uint64_t line) const;
  // The number of the slot that the attempt in slot `number` of `place` has at `entry`.
  static std::optional<uint32_t> OtherSlot(const Entry& entry, const Entry& place, uint32_t number);
  void Follow(Entry& entry, uint32_t asker, const PermitWant& want, uint32_t number);
  static void Join(Entry& entry, uint32_t number, Entry& place, uint32_t place_number);
  uint32_t TakeSlot(Entry& entry, uint32_t asker, const PermitWant& want,
                    const Allowance& allowance);
  void DropOldWishes(Entry& entry) const;
  // Wakes whose turn it is then, if it was the first.
  void DropWish(uint32_t asker, Entry& entry);
  void Remember(Entry& entry, uint32_t asker, const PermitWant& want);
  // It gets a permit, and a message is counted.
  void Serve(Entry& entry, uint32_t asker, const PermitWant& want) const;
  void CountWishes(Entry& entry);
  void WakeFirst(const Entry& entry) const;
  bool IsWarm(const Slot& slot) const { return slot.released > warm_after_; }
  uint32_t FreeSlot(Entry& entry, const PermitWant& want, double connections) const;
  uint32_t OpenAt(const Entry& entry) const;
  double ConnectionsAt(const Entry& entry, const DestinationLimits& limits,
                       const Allowance& allowance) const;
  void FillTokens(Entry& entry, const Allowance& allowance) const;
  std::optional<TicketRequest> RequestTickets(const LimitKey& key, Entry& entry) const;
  void CountMessage(Usage& usage) const;
  Allowance WantedBy(const Usage& usage, const DestinationLimits& limits) const;
  PermitDemand DemandOf(const Entry& entry) const;
  bool IsForgettable(const Entry& entry) const;
  void MakeRoom(size_t places);

  const PermitOptions options_;
  const AllowanceFor allowance_for_;
  const Wake wake_;
  absl::Duration now_;
  // Loops over slots compare with these, because arithmetic on durations is not inlined.
  absl::Duration warm_after_ = -options_.idle_lifetime;
  absl::Duration quick_after_ = -options_.behind_within;
  absl::Duration peaks_since_ = -absl::InfiniteDuration();
  bool shortage_ = false;
  bool allow_behind_ = true;
  uint64_t backoffs_ended_ = 0;
  std::map<LimitKey, Entry> entries_;  // Ordered, so that simulations repeat.
  absl::flat_hash_map<absl::string_view, Entry*> by_key_;
  std::map<std::string, PermitWait> bars_;  // By login; those that are over go with the next.
  RouteBackoffs route_backoffs_;
  ReceiverLimits receivers_{options_.idle_timeout};
};

}  // namespace holdfast::queue
