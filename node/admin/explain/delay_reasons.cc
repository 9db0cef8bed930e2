#include "node/admin/explain/delay_reasons.h"

#include <utility>

#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/limit_key.h"

namespace holdfast::node {
namespace {

using Why = queue::PermitWait::Why;

// A limit delays mail only if more is due than is running.
bool IsLimit(const queue::PermitWait& wait) {
  return wait.why == Why::kConnections || wait.why == Why::kRate;
}

WaitText InWords(const ShareExchange::Waiting& waiting, const Clock& clock) {
  return TextOf(waiting.key, waiting.wait, clock.Now(), clock.SinceBoot());
}

}  // namespace

Waits WaitsFor(const std::map<std::string, WaitingMail>& mail, ShareExchange& shares,
               const Clock& clock) {
  Waits waits;
  for (const auto& [name, one] : mail) {
    const ShareExchange::Waiting waiting =
        shares.WaitOf(one.destination, one.mailer ? &*one.mailer : nullptr);
    if (waiting.wait.why != Why::kNothing) waits.emplace(name, InWords(waiting, clock));
  }
  return waits;
}

Waits HeldUp(const std::map<std::string, ReadyMail>& ready, ShareExchange& shares,
             const Clock& clock) {
  Waits waits;
  for (const auto& [name, mail] : ready) {
    if (mail.units == 0) continue;
    const ShareExchange::Waiting waiting = shares.WaitOf(name);
    const uint32_t running = shares.permits().in_use(queue::LimitKey::Destination(name));
    if (IsLimit(waiting.wait) && mail.units <= running) continue;
    WaitText text = InWords(waiting, clock);
    if (text.HoldsUp(mail.next_due, clock.Now())) waits.emplace(name, std::move(text));
  }
  return waits;
}

bool HoldsUpAnything(const ShareExchange::View& usage) {
  return !IsLimit(usage.wait) || usage.demand.wanted.connections > usage.running;
}

}  // namespace holdfast::node
