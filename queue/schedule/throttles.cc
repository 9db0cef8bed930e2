#include "queue/schedule/throttles.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

namespace holdfast::queue {
namespace {

constexpr size_t kRefusedToWiden = 3;
// With so many throttles, replies may differ only because they contain random words.
constexpr size_t kThrottlesToIgnoreReplies = 10;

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

Scope Throttles::WiderScope(const Scope& mail, uint64_t signature) const {
  std::set<std::string_view> senders;
  size_t of_sender = 0;
  size_t at_domain = 0;
  for (const Throttle& one : throttles_) {
    if (!one.scope.is_narrowest()) break;
    if (one.signature != signature && throttles_.size() < kThrottlesToIgnoreReplies) continue;
    of_sender += one.scope.sender == mail.sender ? 1 : 0;
    if (Find({one.scope.sender, ""}) != nullptr) continue;  // That explains it.
    senders.insert(one.scope.sender);
    at_domain += one.scope.domain == mail.domain ? 1 : 0;
  }
  if (of_sender >= kRefusedToWiden) return {mail.sender, ""};
  if (at_domain >= kRefusedToWiden) return {"", mail.domain};
  return senders.size() >= kRefusedToWiden ? Scope() : mail;
}

const Throttle* Throttles::Charge(const Scope& scope, const Refused& refused, absl::Duration now) {
  Throttle& throttle = FindOrAdd(scope);
  if (!throttle.rate.IsNew(refused.refusal.began)) return nullptr;
  // The closure of other scopes keeps out no mail before it has had a probe of its own.
  AdaptiveRate::Refusal refusal = refused.refusal;
  if (scope != refused.mail || (!scope.is_all() && throttle.rate.rounds() == 0))
    refusal.lasted = {};
  throttle.rate.OnRefusal(refused.receiver, refusal, now);
  throttle.reply = refused.deferral.text;
  throttle.signature = refused.deferral.signature;
  throttle.refused_sender = refused.mail.sender;
  for (Throttle& one : throttles_) {
    if (one.scope.sender.empty() || &one == &throttle) continue;
    const bool is_closed = one.rate.rounds() > 1 && refused.last_delivery < one.rate.refused_at();
    if (one.scope.is_narrowest() && is_closed) one.rate.WaitBefore(throttle.rate);
    if (scope.is_narrowest() && !one.scope.Covers(scope)) one.rate.YieldTo(throttle.rate);
  }
  return &throttle;
}

const Throttle* Throttles::OnRefusal(const Refused& refused, absl::Duration now) {
  const Scope& mail = refused.mail;
  const Throttle* const binding = Binding(mail, refused.refusal.began);
  if (mail.is_all() || (binding != nullptr && binding->scope == mail))
    return Charge(mail, refused, now);
  std::optional<Scope> wider;
  if (binding != nullptr) {
    // One sender's refusals alone are no evidence against the address.
    const bool is_alone = binding->refused_sender.empty() || binding->refused_sender == mail.sender;
    const bool narrows = binding->scope.is_all() && is_alone && binding->rate.rounds() < 2;
    wider = narrows ? Scope{mail.sender, ""} : binding->scope;
  }
  const Throttle* const narrowest = Charge(mail, refused, now);
  Refused widely = refused;
  if (wider && wider->sender.empty() && throttles_.size() < kThrottlesToIgnoreReplies)
    widely.refusal.is_doubted = !std::exchange(FindOrAdd(mail).has_lowered_wider, true);
  if (!wider) wider = WiderScope(mail, refused.deferral.signature);
  return *wider == mail ? narrowest : Charge(*wider, widely, now);
}

void Throttles::DropObsolete(absl::Duration now) {
  // A closed address is remembered, because its mail may be paused or wait elsewhere meanwhile.
  std::erase_if(throttles_, [now](const Throttle& one) {
    return one.rate.IsObsolete(now) && !(one.scope.is_all() && one.rate.rounds() > 1);
  });
}

}  // namespace holdfast::queue
