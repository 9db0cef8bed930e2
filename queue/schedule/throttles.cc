#include "queue/schedule/throttles.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <tuple>

namespace holdfast::queue {
namespace {

constexpr size_t kRefusedToWiden = 3;

int WidthOf(const Scope& scope) { return scope.is_all() ? 2 : scope.is_narrowest() ? 0 : 1; }

}  // namespace

Throttle* Throttles::Find(const Scope& scope) {
  const auto found = std::ranges::find(throttles_, scope, &Throttle::scope);
  return found == throttles_.end() ? nullptr : &*found;
}

const Throttle* Throttles::Find(const Scope& scope) const {
  const auto found = std::ranges::find(throttles_, scope, &Throttle::scope);
  return found == throttles_.end() ? nullptr : &*found;
}

Throttle& Throttles::FindOrAdd(const Scope& scope) {
  if (Throttle* const known = Find(scope)) return *known;
  if (throttles_.size() >= kThrottlesMax) {
    throttles_.erase(std::ranges::min_element(throttles_, {}, [](const Throttle& one) {
      return std::pair(WidthOf(one.scope), one.rate.refused_at());
    }));
  }
  const auto wider = std::ranges::find_if(
      throttles_, [&](const Throttle& one) { return WidthOf(one.scope) > WidthOf(scope); });
  return *throttles_.insert(wider, Throttle{scope});
}

const Throttle* Throttles::Strictest(const Scope& mail) const {
  const auto rank = [](const Throttle& one) {
    return std::tuple(one.rate.wait_until(), one.rate.rounds(), one.rate.limited_at());
  };
  const Throttle* found = nullptr;
  for (const Throttle& one : throttles_) {
    if (one.scope.MayCover(mail) && (found == nullptr || rank(one) >= rank(*found))) found = &one;
  }
  return found;
}

Throttle* Throttles::Binding(const Scope& mail, absl::Duration began) {
  const auto found = std::ranges::find_if(throttles_, [&](const Throttle& one) {
    return one.scope.Covers(mail) && one.rate.WasBinding(began);
  });
  return found == throttles_.end() ? nullptr : &*found;
}

Scope Throttles::WiderScope(const Scope& mail) const {
  std::set<std::string_view> senders;
  size_t of_sender = 0;
  bool is_one_domain = true;
  for (const Throttle& one : throttles_) {
    if (!one.scope.is_narrowest()) break;
    senders.insert(one.scope.sender);
    of_sender += one.scope.sender == mail.sender ? 1 : 0;
    is_one_domain &= one.scope.domain == mail.domain;
  }
  if (senders.size() >= kRefusedToWiden) return {"", is_one_domain ? mail.domain : ""};
  return {mail.sender, of_sender >= kRefusedToWiden ? "" : mail.domain};
}

const Throttle* Throttles::OnRefusal(const Receiver& receiver, const Scope& mail,
                                     const Deferral& deferral, const AdaptiveRate::Refusal& refusal,
                                     absl::Duration last_delivery, absl::Duration now) {
  const auto charge = [&](Throttle& throttle) -> const Throttle* {
    if (!throttle.rate.IsNew(refusal.began)) return nullptr;
    // The closure of other scopes must not keep out mail that was not refused.
    AdaptiveRate::Refusal own = refusal;
    if (throttle.scope != mail) own.lasted = absl::ZeroDuration();
    throttle.rate.OnRefusal(receiver, own, now);
    throttle.reply = deferral.text;
    throttle.signature = deferral.signature;
    for (Throttle& one : throttles_) {
      if (!one.scope.is_narrowest() || &one == &throttle) continue;
      if (one.rate.rounds() > 0 && last_delivery < one.rate.refused_at())
        one.rate.WaitLike(throttle.rate);
      if (throttle.scope.is_narrowest()) one.rate.YieldTo(throttle.rate);
    }
    return &throttle;
  };
  const Throttle* const binding = Binding(mail, refusal.began);
  Scope scope = binding == nullptr ? mail : binding->scope;
  if (scope == mail && binding != nullptr) return charge(FindOrAdd(mail));
  // Other mail in the wider scope may be refused for limits of its own.
  const Throttle* const narrow = charge(FindOrAdd(mail));
  if (scope == mail && mail.is_narrowest()) scope = WiderScope(mail);
  return scope == mail ? narrow : charge(FindOrAdd(scope));
}

void Throttles::DropObsolete(absl::Duration now) {
  std::erase_if(throttles_, [now](const Throttle& one) { return one.rate.IsObsolete(now); });
}

}  // namespace holdfast::queue
