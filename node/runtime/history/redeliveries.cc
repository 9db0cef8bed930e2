#include "node/runtime/history/redeliveries.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string_view>

#include "node/runtime/history/traced_message.h"

namespace holdfast::node {
namespace {

constexpr int kRedeliveriesReadMax = 50;
constexpr size_t kRedeliveryEventsMax = 200;

// `result` is a recipient of the redelivery that began with `arrival`.
void NoteRedelivery(const admin::MailEvent& arrival, const admin::TracedRecipient& result,
                    admin::TracedRecipient& original) {
  const auto& replaced = arrival.redelivered_for();
  if (replaced.empty() ? result.address() != original.address()
                       : std::count(replaced.begin(), replaced.end(), original.address()) == 0) {
    return;
  }
  auto& all = *original.mutable_redeliveries();
  admin::TracedRedelivery& added = *all.Add();
  added.set_queue_id(arrival.queue_id());
  *added.mutable_time() = arrival.time();
  added.set_to(result.address());
  added.set_outcome(result.outcome());
  all.MergeFrom(result.redeliveries());
  std::sort(all.begin(), all.end(),
            [](const auto& a, const auto& b) { return a.queue_id() < b.queue_id(); });
}

absl::Status FollowRedeliveries(const HistoryStore& store, Damage* damage,
                                const std::vector<admin::MailEvent>& arrivals, int& reads_left,
                                std::vector<admin::TracedRecipient>* recipients) {
  // Two segments may have the same event.
  std::map<std::string_view, const admin::MailEvent*, std::greater<>> newest_first;
  for (const admin::MailEvent& arrival : arrivals) newest_first[arrival.queue_id()] = &arrival;
  const HistoryStore::Reading reading{
      .events_max = kRedeliveryEventsMax, .all_outcomes = true, .damage = damage};
  for (const auto& [id, arrival] : newest_first) {
    if (--reads_left < 0) break;
    HOLDFAST_ASSIGN_OR_RETURN(const HistoryStore::Message message,
                              store.ReadMessage(arrival->queue_id(), reading));
    std::vector<admin::TracedRecipient> results = RecipientsOf(id, message.events);
    HOLDFAST_RETURN_IF_ERROR(
        FollowRedeliveries(store, damage, message.redeliveries, reads_left, &results));
    for (const admin::TracedRecipient& result : results) {
      for (admin::TracedRecipient& one : *recipients) NoteRedelivery(*arrival, result, one);
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AddRedeliveries(const HistoryStore& store, Damage* damage,
                             const std::vector<admin::MailEvent>& arrivals,
                             std::vector<admin::TracedRecipient>* recipients) {
  int reads_left = kRedeliveriesReadMax;
  return FollowRedeliveries(store, damage, arrivals, reads_left, recipients);
}

}  // namespace holdfast::node
