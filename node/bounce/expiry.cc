#include "node/bounce/expiry.h"

#include <algorithm>

#include "node/limits/pause_lookup.h"
#include "node/limits/route_selector.h"

namespace holdfast::node {

absl::Time ExpiryOf(const queue::MessageView& message, std::string_view destination,
                    const PolicySnapshot& policy, const NextHops& next_hops) {
  const RetrySettings& retry = policy.DestinationFor(destination).retry;
  const bool null_sender = message.row.envelope().sender().empty();
  const queue::Originator mailer = MailerOf(message.row.envelope());
  return queue::After(PausedTimesOf(policy, next_hops, destination, mailer),
                      absl::FromUnixMicros(message.row.accepted_us()),
                      null_sender ? retry.null_sender_expiry : retry.expiry);
}

absl::Time ExpiryOf(const queue::MessageView& message, const PolicySnapshot& policy) {
  absl::Time last = absl::FromUnixMicros(message.row.accepted_us());
  for (const queue::UnitView& unit : message.units) {
    if (!unit.ended) last = std::max(last, ExpiryOf(message, unit.row.destination(), policy));
  }
  return last;
}

}  // namespace holdfast::node
