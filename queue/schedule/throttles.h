// queue/schedule/throttles.h
// Throttles decides which mail a refusal slows, for one source address at one receiver. Each
// *throttle* is an AdaptiveRate with a scope, and mail has to pass all that cover it.
//
//   - A refusal lowers the narrowest throttle that was holding this mail back.
//   - If there is none, it starts a throttle for its sender domain and recipient domain.
//   - Three of those with the same reply are evidence of a wider scope: one sender domain, one
//     recipient domain, or all mail. One that is too wide gets no further refusals, so its rate
//     doubles until it ends.
//   - The throttle of all mail is lowered only by a change of the refused sender.
//   - A sender's first refusal under a throttle that it shares may be its own limit. That lowers
//     the shared rate, which then rises at once instead of being held.
//   - The narrowest throttles may stand for one limit. So they wait for each other's first probes,
//     and share one probe while the receiver accepts nothing.
//
// Threads: as its owner; pure. Times are since boot.
// Limits:  kThrottlesMax; the one that was refused longest ago is dropped.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "queue/schedule/adaptive_rate.h"
#include "queue/schedule/receiver_types.h"

namespace holdfast::queue {

struct Throttle {
  Scope scope;
  AdaptiveRate rate = {};
  std::string reply = {};
  uint64_t signature = 0;
  std::string refused_sender = {};  // In the last round.
  bool has_lowered_wider = false;   // Its mail was refused under a throttle of several senders.
};

class Throttles {
 public:
  static constexpr size_t kThrottlesMax = 100;

  // Narrowest first. Pointers are valid until the next call that is not const.
  std::vector<Throttle>& all() { return throttles_; }
  const std::vector<Throttle>& all() const { return throttles_; }
  Throttle* Find(const Scope& scope);
  const Throttle* Find(const Scope& scope) const;
  Throttle& FindOrAdd(const Scope& scope);
  // Of those that may cover the mail, the one that delays it most; nullptr if there is none.
  const Throttle* Strictest(const Scope& mail) const;
  // The narrowest that was holding the mail back when its attempt began, or nullptr.
  Throttle* Binding(const Scope& mail, absl::Duration began);

  struct Refused {
    const Receiver& receiver;
    const Scope& mail;  // Scope() if the refusal cannot depend on the message.
    const Deferral& deferral;
    AdaptiveRate::Refusal refusal;
    absl::Duration last_delivery;  // In any scope.
  };
  // Returns the throttle that has begun a round of refusals, or nullptr.
  const Throttle* OnRefusal(const Refused& refused, absl::Duration now);
  void DropObsolete(absl::Duration now);

 private:
  // The scope that the narrowest throttles with this reply suggest; `mail` if none is wider.
  Scope WiderScope(const Scope& mail, uint64_t signature) const;
  const Throttle* Charge(const Scope& scope, const Refused& refused, absl::Duration now);

  std::vector<Throttle> throttles_;
};

}  // namespace holdfast::queue
