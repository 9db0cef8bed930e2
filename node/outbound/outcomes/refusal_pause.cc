#include "node/outbound/outcomes/refusal_pause.h"

#include "base/log.h"
#include "node/outbound/limits/route_selector.h"

namespace holdfast::node {

void BeginRefusalPause(PauseStore& store, const PolicySnapshot& policy, const PausedMail& mail,
                       absl::Duration duration, const std::string& reason, PauseTest test) {
  test.route = BackoffKey(policy.RouteFor(test.destination, test.sender), test.destination);
  if (!store.Begin(mail, duration, reason, test) || mail.is_fault) return;
  if (mail.stops_mail()) {
    Log(LogLevel::kError, "refused_everywhere",
        {{"destination", mail.place},
         {"sender", mail.is_everybodys() ? "*" : mail.sender},
         {"reason", reason},
         {"advice", "its mail stays queued until the cause is fixed; see: holdfast action list"}});
    return;
  }
  Log(LogLevel::kError, "address_paused",
      {{"address", mail.source},
       {"receiver", test.receiver},
       {"seconds",
        absl::ToInt64Seconds(test.interval == absl::ZeroDuration() ? duration : test.interval)},
       {"reason", reason}});
}

}  // namespace holdfast::node
