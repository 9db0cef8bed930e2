#include "node/backup_mx/outage/bounce_streaks.h"

#include <algorithm>
#include <utility>

#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

void BounceStreaks::OnEnded(const queue::RecipientFinal& ended) {
  // A filter may exempt the cluster's own mail, such as the digest about its refusals.
  if (ended.message.is_notice) return;
  if (ended.end == queue::RecipientEnd::kDelivered) streaks_.erase(ended.destination);
  const queue::Reply& reply = ended.reply;
  if (ended.end != queue::RecipientEnd::kBounced || reply.code == 0 || !ended.actor.empty()) return;
  const smtp::ReplyMeaning meaning = smtp::ClassifyReply(
      smtp::RecordedReply(reply.code, reply.enhanced, reply.text, reply.remote));
  if (meaning.cause == smtp::ReplyCause::kNoSuchRecipient) return;
  BounceStreak& streak = streaks_[ended.destination];
  streak.domain = ended.destination;
  streak.since = std::min(streak.since, ended.at);
  const queue::QueueId& id = ended.message.queue_id;
  if (std::exchange(streak.last_message, id) != id) ++streak.messages;
}

std::vector<BounceStreak> BounceStreaks::List() const {
  std::vector<BounceStreak> list;
  for (const auto& [domain, streak] : streaks_) {
    if (streak.messages >= kMessagesMin) list.push_back(streak);
  }
  std::ranges::sort(list, std::greater<>(), &BounceStreak::last_message);
  list.resize(std::min(list.size(), kListedMax));
  std::ranges::sort(list, {}, &BounceStreak::domain);
  return list;
}

}  // namespace holdfast::node
