#include "node/outbound/pools/source_selector.h"

#include <algorithm>
#include <tuple>

#include "base/log.h"
#include "base/text.h"

namespace holdfast::node {
namespace {

// How soon a restriction that another node has imposed is noticed.
constexpr absl::Duration kUnlimitedReadInterval = absl::Milliseconds(250);
constexpr absl::Duration kHolderWait = absl::Seconds(1);
// By then the other nodes have reported whether they need their addresses.
constexpr absl::Duration kBorrowAfter = absl::Seconds(2);
constexpr absl::Duration kTokenWaitMin = absl::Milliseconds(20);
constexpr absl::Duration kPairLifetime = absl::Hours(2);
constexpr absl::Duration kPairSweepInterval = absl::Minutes(1);

bool HasRefused(const command::SourceHistory& history, const std::string& address) {
  return std::count(history.refused().begin(), history.refused().end(), address) > 0;
}

void LogRestriction(const Source& source, const command::SourceRestriction& restriction,
                    SourceVerdict verdict) {
  const std::string address = source.ip->ToString();
  Log(verdict == SourceVerdict::kBlocked ? LogLevel::kError : LogLevel::kWarn, "address_paused",
      {{"address", address},
       {"receiver", source.request.receiver},
       {"seconds", (restriction.paused_until_us() - restriction.changed_us()) / 1'000'000},
       {"reason", restriction.reason()}});
}

// Whether mail outside pools that this node's address cannot take now may use that of another.
// Throttled mail does not: the receiver's limit may count all addresses.
bool MayBorrow(const SourceSelector::Adaptive& adaptive, const std::string& name,
               bool is_throttled) {
  queue::ReceiverLimits& limits = adaptive.limits;
  if (limits.IsNeededByHolder(adaptive.receiver.id, name)) return false;
  return !is_throttled || (limits.BacklogTime(adaptive.receiver.id) >= kBorrowAfter &&
                           adaptive.ThrottleAt("").rate == 0);
}

}  // namespace

command::SourceUse SourceUseOf(const Source& source) {
  command::SourceUse use;
  use.set_address(source.ip->ToString());
  use.set_receiver(source.request.receiver);
  use.set_warm_up_step(source.warm_up_step);
  use.set_chosen_us(absl::ToUnixMicros(source.chosen));
  return use;
}

std::vector<SourceSelector::Candidate> SourceSelector::Candidates(const PoolSettings& pools,
                                                                  std::string pool,
                                                                  const AddressClaims& claims) {
  std::vector<Candidate> candidates;
  if (pool.empty()) {
    for (const auto& [ip, holders] : claims.own) {
      const AddressHolder* const holder = UsableHolder(claims.own, ip);
      if (holder != nullptr) candidates.push_back({{ip, holder->hostname, {}}, holder->node});
    }
    return candidates;
  }
  for (auto found = pools.by_name.find(pool); found != pools.by_name.end();
       found = pools.by_name.find(pool)) {
    for (const PoolAddress& address : found->second.addresses) {
      const AddressHolder* const holder = UsableHolder(claims.pooled, address.ip);
      if (holder != nullptr) candidates.push_back({address, holder->node});
    }
    if (!candidates.empty() || !claims.complete) break;
    pool = found->second.fallback;
  }
  return candidates;
}

SourceSelector::Pair& SourceSelector::PairOf(const smtp::IpAddress& ip,
                                             const SourceLimits& limits) {
  const absl::Time now = parts_.clock.Now();
  Pair& pair = pairs_[{ip, limits.request.receiver}];
  const bool is_stale = absl::AbsDuration(now - pair.allowance.observed()) > kUnlimitedReadInterval;
  if (is_stale || (now >= pair.closed_until && pair.allowance.IsLimited(limits, now))) {
    pair.allowance.Observe(parts_.usage.Of({ip.ToString(), limits.request.receiver}, now), limits,
                           now);
    pair.closed_until = absl::InfinitePast();
  }
  return pair;
}

SourceAllowance::Wait SourceSelector::Check(const Candidate& candidate, const SourceLimits& limits,
                                            size_t nodes) {
  if (candidate.holder != parts_.self && parts_.is_failing(candidate.holder)) {
    return {kHolderWait, format("on node {}, which cannot be reached", candidate.holder.value())};
  }
  Pair& pair = PairOf(candidate.address.ip, limits);
  const absl::Time now = parts_.clock.Now();
  if (now < pair.closed_until) return {pair.closed_until - now, pair.closed.why};
  const auto reserved = static_cast<size_t>(pair.reservations.use_count() - 1);
  SourceAllowance::Wait wait = pair.allowance.Check(limits, reserved, nodes, now);
  pair.closed_until = now + wait.time;
  pair.closed = wait;
  return wait;
}

Source SourceSelector::Reserve(const Candidate& candidate, const SourceLimits& limits) {
  const Pair& pair = pairs_.at({candidate.address.ip, limits.request.receiver});
  Source source;
  source.decided = true;
  source.ip = candidate.address.ip;
  source.ehlo_name = candidate.address.ehlo_name;
  source.holder = candidate.holder;
  source.is_local = candidate.holder == parts_.self;
  source.request = limits.request;
  source.chosen = parts_.clock.Now();
  source.warm_up_step = pair.allowance.Step(limits, source.chosen);
  source.warms_up = pair.allowance.Daily(limits, source.chosen).has_value();
  source.reservation = pair.reservations;
  return source;
}

std::vector<SourceSelector::Candidate> SourceSelector::Rank(
    std::vector<Candidate> candidates, const PoolSettings& pools, const SourceRequest& request,
    const command::SourceHistory& history, const std::optional<smtp::IpAddress>& connected) {
  const absl::Time now = parts_.clock.Now();
  std::vector<std::tuple<bool, bool, bool, bool, bool, bool, uint64_t, size_t>> order;
  for (size_t i = 0; i < candidates.size(); ++i) {
    const PoolAddress& address = candidates[i].address;
    const SourceLimits limits{request, address.warm_up, pools.shaping};
    const std::string text = address.ip.ToString();
    const bool warms_up =
        address.warm_up && PairOf(address.ip, limits).allowance.Daily(limits, now);
    if (std::count(request.paused.begin(), request.paused.end(), text) > 0) continue;
    order.emplace_back(std::count(request.preferred.begin(), request.preferred.end(), text) == 0,
                       HasRefused(history, text), text != history.preferred(),
                       !(request.pool.empty() && candidates[i].holder == parts_.self), !warms_up,
                       address.ip != connected, last_chosen_[address.ip], i);
  }
  std::sort(order.begin(), order.end());
  std::vector<Candidate> ranked;
  ranked.reserve(order.size());
  for (const auto& one : order) ranked.push_back(std::move(candidates[std::get<7>(one)]));
  return ranked;
}

bool SourceSelector::HasRoom(const Adaptive& adaptive, const std::string& name,
                             const SourceAllowance& allowance,
                             const ShapingSettings& shaping) const {
  const uint32_t level = ThrottlePermille(allowance.restriction(), shaping, parts_.clock.Now());
  const double full = static_cast<double>(allowance.restriction().full_rate()) / 3600;
  if (level < 1000 && full > 0) {
    adaptive.limits.Adopt(adaptive.receiver, name, full * level / 1000, full);
  }
  return adaptive.limits.HasRoom(adaptive.receiver, name, adaptive.mail);
}

SourceSelector::Choice SourceSelector::Choose(const PoolSettings& pools,
                                              const SourceRequest& request,
                                              const command::SourceHistory& history,
                                              const std::optional<smtp::IpAddress>& connected,
                                              const Adaptive* adaptive) {
  const std::shared_ptr<const AddressClaims> claims = parts_.claims();
  std::vector<Candidate> candidates = Candidates(pools, request.pool, *claims);
  const auto is_here = [this](const Candidate& one) { return one.holder == parts_.self; };
  Choice choice;
  choice.source.decided = true;
  if (request.pool.empty() && std::none_of(candidates.begin(), candidates.end(), is_here)) {
    return choice;
  }
  if (candidates.empty()) {
    return {{}, kHolderWait, format("no node holds an address of pool {}", request.pool), true};
  }
  choice.wait = absl::InfiniteDuration();
  bool borrows = false;  // This node's own address was passed, and is not paused.
  bool is_throttled = false;
  const absl::Time now = parts_.clock.Now();
  for (const Candidate& one : Rank(std::move(candidates), pools, request, history, connected)) {
    const std::string address = one.address.ip.ToString();
    const std::string name = adaptive == nullptr ? address : adaptive->limits.SourceName(address);
    if (borrows && adaptive != nullptr && !MayBorrow(*adaptive, name, is_throttled)) continue;
    queue::UsableSource& usable =
        choice.usable.emplace_back(queue::UsableSource{name, request.rate.has_value()});
    const bool is_own = request.pool.empty() && is_here(one);
    borrows |= is_own;
    if (choice.source.ip) continue;
    const SourceLimits limits{request, one.address.warm_up, pools.shaping};
    const SourceAllowance::Wait wait = Check(one, limits, claims->nodes);
    const SourceAllowance& allowance = pairs_[{one.address.ip, request.receiver}].allowance;
    usable.is_metered = allowance.IsLimited(limits, now);
    if (wait.time > absl::ZeroDuration()) {
      usable.not_before = parts_.clock.SinceBoot() + std::max(wait.time, kTokenWaitMin);
      if (is_own) borrows = allowance.restriction().paused_until_us() <= absl::ToUnixMicros(now);
      if (wait.time >= choice.wait) continue;
      choice.wait = wait.time;
      choice.why = format("no source address may send to {} now; {} is {}", request.receiver,
                          address, wait.why);
      continue;
    }
    is_throttled |= is_own;
    if (adaptive == nullptr || HasRoom(*adaptive, name, allowance, pools.shaping)) {
      last_chosen_[one.address.ip] = ++choices_;
      choice.source = Reserve(one, limits);
      continue;
    }
    choice.waits_for_receiver = true;
    // Greylisted mail waits for its address.
    if (address == history.preferred() && !HasRefused(history, address) &&
        adaptive->ThrottleAt(name).rounds == 0) {
      break;
    }
  }
  if (choice.source.ip) return {std::move(choice.source), {}, "", false, std::move(choice.usable)};
  return choice;
}

SourceSelector::Judgement SourceSelector::Judge(const PoolSettings& pools, const Source& source,
                                                const command::SourceHistory& history,
                                                SourceVerdict verdict, const std::string& reply,
                                                const FoundRate& rate) {
  const std::shared_ptr<const AddressClaims> claims = parts_.claims();
  const std::vector<Candidate> candidates = Candidates(pools, source.request.pool, *claims);
  std::optional<WarmUpSettings> warm_up;
  for (const Candidate& one : candidates) {
    if (one.address.ip == source.ip) warm_up = one.address.warm_up;
  }
  const SourceLimits limits{source.request, warm_up, pools.shaping};
  const absl::Time now = parts_.clock.Now();
  SourceAllowance& allowance = PairOf(*source.ip, limits).allowance;
  Judgement judged;
  judged.use = SourceUseOf(source);
  if (allowance.OnRate(rate, now)) *judged.use.mutable_restriction() = allowance.restriction();
  if (allowance.OnVerdict(verdict, reply, limits, now)) {
    *judged.use.mutable_restriction() = allowance.restriction();
    LogRestriction(source, allowance.restriction(), verdict);
  }
  judged.use.set_deferred(verdict == SourceVerdict::kThrottled ||
                          verdict == SourceVerdict::kDeferred ||
                          verdict == SourceVerdict::kBlocked);
  const std::string& address = judged.use.address();
  command::SourceHistory& next = *judged.use.mutable_history();
  next = history;
  if (verdict == SourceVerdict::kThrottled) return judged;
  if (next.preferred().empty() || HasRefused(next, next.preferred())) next.set_preferred(address);
  if (verdict == SourceVerdict::kAccepted || verdict == SourceVerdict::kNeutral) return judged;

  const bool is_new = !HasRefused(next, address);
  if (is_new) next.add_refused(address);
  if (verdict != SourceVerdict::kBlocked && verdict != SourceVerdict::kNotForMail) {
    next.set_temporary(true);
  }
  bool has_untried = false;
  for (const Candidate& one : candidates) {
    if (next.refused_size() >= kAddressesPerUnitMax || judged.retry_at_once) break;
    if (HasRefused(next, one.address.ip.ToString())) continue;
    has_untried = true;
    const SourceLimits its{source.request, one.address.warm_up, pools.shaping};
    judged.retry_at_once = is_new && Check(one, its, claims->nodes).time < kHolderWait;
  }
  const bool is_paused = allowance.restriction().paused_until_us() > absl::ToUnixMicros(now);
  judged.keep_queued = has_untried || next.temporary() || is_paused;
  if (!has_untried) {
    next.clear_refused();
    next.clear_temporary();
  }
  return judged;
}

void SourceSelector::Sweep() {
  const absl::Time now = parts_.clock.Now();
  const bool is_full = pairs_.size() > kPairsMax;
  if (!is_full && now < next_sweep_) return;
  next_sweep_ = now + kPairSweepInterval;
  const absl::Time oldest = now - (is_full ? absl::Seconds(1) : kPairLifetime);
  std::erase_if(pairs_, [oldest](const auto& one) {
    return one.second.reservations.use_count() == 1 && one.second.allowance.observed() < oldest;
  });
}

}  // namespace holdfast::node
