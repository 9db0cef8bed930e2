#include "node/outbound/outcomes/attempt_facts.h"

#include "node/outbound/delivery/reply_rules.h"

namespace holdfast::node {

void AddRouteFacts(const AttemptTask& task, AttemptFacts* facts) {
  const PolicySnapshot& policy = *task.policy;
  facts->configured = ReplyContextOf(policy, task.destination, task.mailer.sender).configured;
  facts->hosted = policy.Hosted(task.destination) != nullptr;
  facts->tls_off = policy.RouteFor(task.destination, task.mailer.sender).tls == TlsPolicy::kNone;
  const std::vector<absl::Duration>& waits = policy.DestinationFor(task.destination).retry.waits;
  if (!waits.empty()) facts->first_retry = waits.front();
}

}  // namespace holdfast::node
