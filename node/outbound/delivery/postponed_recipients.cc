#include "node/outbound/delivery/postponed_recipients.h"

#include <algorithm>

#include "node/config/stream_settings.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/pools/source.h"

namespace holdfast::node {
namespace {

// The slot does not know a next hop that this attempt was the first to look up.
bool IsRateLimited(const AttemptTask& task, const smtp::RemoteFacts& remote) {
  if (task.slot.has_rate || (task.source && task.source->request.rate)) return true;
  const StreamSettings* const stream =
      FindStream(task.policy->settings(), task.mailer.subqueue.stream);
  return (stream != nullptr && stream->message_rate) ||
         NextHopRuleOf(*task.policy, remote.host, remote.endpoint.address.ToString()).message_rate;
}

}  // namespace

void PostponeUnderRate(const AttemptTask& task, const smtp::TransactionResult& result,
                       HostFailover* failover) {
  // A reused connection that had ended has not carried a transaction.
  if (std::ranges::all_of(result.recipients, &smtp::RecipientOutcome::retry_now)) return;
  if (!failover->Due().empty() && IsRateLimited(task, result.remote)) failover->PostponeDue();
}

void DropPostponed(AttemptTask* task, AttemptReport* report) {
  if (report->postponed.empty()) return;
  const auto drop = [report](auto& list) {
    for (auto at = report->postponed.rbegin(); at != report->postponed.rend(); ++at) {
      list.erase(list.begin() + static_cast<ptrdiff_t>(*at));
    }
  };
  drop(task->recipients);
  drop(report->outcomes);
  drop(report->hosts);
  drop(report->open_elsewhere);
  report->is_extra = true;
}

}  // namespace holdfast::node
