// The part of TrafficStats that restores figures from history after a start.
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "node/admin/overview/traffic_stats.h"
#include "node/runtime/history/covers.h"

namespace holdfast::node {
namespace {

// Only the fields that the figures need.
std::optional<queue::Event> EventOf(const admin::MailEvent& event) {
  if (event.late()) return std::nullopt;  // The figures count our own attempts.
  const absl::Time at =
      absl::FromUnixMicros(google::protobuf::util::TimeUtil::TimestampToMicroseconds(event.time()));
  const queue::Reply reply = {event.code(), event.enhanced(), event.text(), event.remote(), ""};
  if (event.type() == "accepted") {
    queue::MessageAccepted accepted;
    accepted.message.accepted = at;
    accepted.message.is_notice = !event.about().empty();
    return accepted;
  }
  if (event.type() == "deferred") {
    queue::RecipientDeferred deferred;
    deferred.destination = event.destination();
    deferred.at = at;
    deferred.reply = reply;
    return deferred;
  }
  for (const queue::RecipientEnd end :
       {queue::RecipientEnd::kDelivered, queue::RecipientEnd::kBounced,
        queue::RecipientEnd::kExpired}) {
    if (event.type() != queue::RecipientEndName(end)) continue;
    queue::RecipientFinal final;
    final.destination = event.destination();
    final.end = end;
    final.at = at;
    final.reply = reply;
    final.actor = event.actor();
    return final;
  }
  return std::nullopt;
}

}  // namespace

void TrafficStats::Recall(const History* history) {
  const absl::Duration until = clock_.SinceBoot() + kRecallMax;
  for (const auto& [group, before] : before_) {
    const bool can = history != nullptr && history->status().ok() && clock_.SinceBoot() < until;
    const bool whole = can && RecallGroup(*history, group, before, until);
    if (whole || before.applied <= before.saved) continue;
    MutexLock lock(mutex_);
    figures_.Miss(before.at, started_);
  }
}

bool TrafficStats::RecallGroup(const History& history, GroupId group, const Before& before,
                               absl::Duration until) {
  const HistoryStore::Covers covers = history.covers();
  const auto cover = covers.find(group);
  if (cover == covers.end() || before.applied == 0) return false;
  const raft::LogIndex first = before.applied - std::min(before.applied, kRecalledMax) + 1;
  bool whole = first <= before.saved + 1 &&
               GapWithin(before.saved + 1, before.applied, cover->second) == nullptr;
  const absl::Status read = history.store()->ReadLog(
      group, first, std::min(started_ - absl::Hours(1), before.at), [&](const auto& logged) {
        if (logged.index() > before.applied) return false;
        if (clock_.SinceBoot() >= until) {
          whole = false;
          return false;
        }
        const std::optional<queue::Event> event = EventOf(logged.event());
        if (!event) return true;
        const bool saved = logged.index() <= before.saved;
        MutexLock lock(mutex_);
        figures_.Count(std::span(&*event, 1),
                       saved ? MailFigures::Seen::kBefore : MailFigures::Seen::kFollowed, started_);
        return true;
      });
  return whole && read.ok();
}

}  // namespace holdfast::node
