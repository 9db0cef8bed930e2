// The part of TrafficStats that restores figures from history after a start.
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "node/admin/overview/traffic_stats.h"
#include "node/runtime/history/covers.h"

namespace holdfast::node {
namespace {

queue::MessageFacts RecalledFacts(const admin::MailEvent& event, absl::Time at) {
  queue::MessageFacts facts;
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(event.queue_id());
  facts.accepted = id ? id->time() : at;
  facts.user = event.user();
  const auto labels = std::make_shared<queue::MessageLabels>();
  labels->stream = event.stream();
  facts.labels = labels;
  return facts;
}

queue::FeedbackRecorded RecalledComplaint(const admin::MailEvent& event, absl::Time at) {
  const auto feedback = std::make_shared<command::Feedback>();
  feedback->set_kind(command::Feedback::COMPLAINT);
  feedback->set_stamped_us(absl::ToUnixMicros(at));
  if (!event.recipients().empty()) feedback->set_address(event.recipients(0));
  feedback->set_user(event.user());
  feedback->set_stream(event.stream());
  return {feedback};
}

// Only the fields that the figures need.
std::optional<queue::Event> EventOf(const admin::MailEvent& event) {
  if (event.late()) return std::nullopt;  // The figures count our own attempts.
  const absl::Time at =
      absl::FromUnixMicros(google::protobuf::util::TimeUtil::TimestampToMicroseconds(event.time()));
  const queue::Reply reply = {event.code(), event.enhanced(), event.text(), event.remote(), ""};
  if (event.type() == "complained") return RecalledComplaint(event, at);
  if (event.type() == "accepted") {
    queue::MessageAccepted accepted;
    accepted.message = RecalledFacts(event, at);
    accepted.message.accepted = at;
    accepted.message.is_notice = !event.about().empty();
    return accepted;
  }
  if (event.type() == "deferred") {
    queue::RecipientDeferred deferred;
    deferred.message = RecalledFacts(event, at);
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
    final.message = RecalledFacts(event, at);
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
  MutexLock lock(mutex_);
  recalled_ = true;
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
