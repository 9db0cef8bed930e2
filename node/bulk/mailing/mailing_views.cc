#include "node/bulk/mailing/mailing_views.h"

#include <algorithm>
#include <limits>
#include <map>
#include <vector>

#include "base/ascii.h"
#include "base/redaction.h"
#include "base/text.h"
#include "queue/dsn/explain.h"

namespace holdfast::node {
namespace {

using command::MailingState;

constexpr int kDelayedReceiversShown = 5;

uint32_t ShownCount(uint64_t count) {
  return static_cast<uint32_t>(std::min<uint64_t>(count, std::numeric_limits<uint32_t>::max()));
}

void SetMailingTime(int64_t micros, google::protobuf::Timestamp* time) {
  time->set_seconds(micros / 1'000'000);
}

std::string MailingStateName(const queue::MailingStatus& status, absl::Time now) {
  const MailingState& state = status.state;
  if (state.phase() == MailingState::DRAFT) return "draft";
  if (state.phase() == MailingState::PAUSED) return "paused";
  if (state.phase() == MailingState::CANCELLED) return "cancelled";
  if (state.start_us() > absl::ToUnixMicros(now)) return "scheduled";
  const bool may_end = state.finished_us() != 0 || status.definition.template_chunks() == 0;
  return may_end && status.stats.counts().waiting() == 0 ? "finished" : "sending";
}

void AddMailingReceivers(const queue::rows::MailingStatsRow& stats, admin::Mailing* mailing) {
  admin::MailingReceiver others;
  for (const queue::rows::ReceiverCounts& row : stats.receivers()) {
    const bool is_shown =
        !row.domain().empty() && mailing->receivers_size() < kMailingReceiversShown;
    admin::MailingReceiver& one = is_shown ? *mailing->add_receivers() : others;
    if (is_shown) one.set_destination(row.domain());
    const queue::rows::MailingCounts& counts = row.counts();
    one.set_waiting(ShownCount(one.waiting() + counts.waiting()));
    one.set_delivered(ShownCount(one.delivered() + counts.delivered()));
    one.set_failed(
        ShownCount(one.failed() + counts.accepted() - counts.waiting() - counts.delivered()));
    if (counts.waiting() > 0 && one.last_deferral().empty()) {
      one.set_last_deferral(queue::ReplyAsReceived(WithoutLoginUser(row.last_deferral())));
    }
  }
  if (others.ByteSizeLong() > 0) *mailing->add_receivers() = others;
}

// The rows count each enhanced status code of a reason separately.
void AddMailingFailureReasons(const queue::rows::MailingStatsRow& stats, admin::Mailing* mailing) {
  std::map<std::string, admin::MailingFailureReason*> known;
  for (const queue::rows::ReasonCount& row : stats.reasons()) {
    admin::MailingFailureReason*& one = known[row.reason()];
    if (one == nullptr) {
      one = mailing->add_failure_reasons();
      one->set_reason(row.reason());
      one->set_example(queue::ReplyAsReceived(WithoutLoginUser(row.example())));
    }
    one->set_recipients(ShownCount(one->recipients() + row.recipients()));
  }
  auto& reasons = *mailing->mutable_failure_reasons();
  std::stable_sort(reasons.pointer_begin(), reasons.pointer_end(),
                   [](const auto* a, const auto* b) { return a->recipients() > b->recipients(); });
}

void AddMailingProgress(const queue::rows::MailingStatsRow& stats, absl::Time now,
                        admin::Mailing* mailing) {
  const int64_t length = int64_t{1} << stats.progress_bits();
  const int64_t latest =
      mailing->has_ended() ? mailing->ended().seconds() + 1 : absl::ToUnixSeconds(now) + 1;
  admin::MailingProgress point;
  for (const queue::rows::ProgressPoint& row : stats.progress()) {
    // Nothing ended between two intervals, and a chart must show that.
    if (row.start_seconds() > point.at().seconds()) {
      point.mutable_at()->set_seconds(row.start_seconds());
      *mailing->add_progress() = point;
    }
    point.mutable_at()->set_seconds(
        std::clamp(latest, row.start_seconds(), row.start_seconds() + length));
    point.set_delivered(ShownCount(point.delivered() + row.delivered()));
    point.set_failed(ShownCount(point.failed() + row.undelivered()));
    *mailing->add_progress() = point;
  }
}

void AddMailingDelays(const MailingRestraints& restraints, admin::Mailing* mailing) {
  const MailingOutlook outlook = restraints.outlook.value_or(MailingOutlook());
  std::multimap<uint64_t, std::string, std::greater<>> reasons;
  for (const auto& [limit, estimated] : outlook.limited) {
    const uint64_t count = std::min<uint64_t>(estimated, mailing->counts().waiting());
    reasons.emplace(count, format("{} {} for {}", count, count == 1 ? "waits" : "wait", limit));
  }
  for (const admin::MailingReceiver& one : mailing->receivers()) {
    const bool is_named = !one.destination().empty();
    const std::string pause =
        is_named && restraints.pause_of ? restraints.pause_of(one.destination()) : "";
    if (one.waiting() == 0 || (pause.empty() && one.last_deferral().empty())) continue;
    const auto deferred = outlook.deferred.find(one.destination());
    const uint64_t count =
        pause.empty() && deferred != outlook.deferred.end() ? deferred->second : one.waiting();
    if (count == 0) continue;
    reasons.emplace(
        count,
        format("{} for {}: {}", count, is_named ? one.destination() : "other destinations",
               pause.empty() ? format("the last deferral was: {}", one.last_deferral()) : pause));
  }
  for (const auto& [count, reason] : reasons) {
    if (mailing->waiting_reasons_size() < kDelayedReceiversShown)
      mailing->add_waiting_reasons(reason);
  }
  if (!restraints.stream_rate.empty()) {
    mailing->add_waiting_reasons(
        format("the stream {} is limited to {}", mailing->stream(), restraints.stream_rate));
  }
  if (mailing->waiting_reasons().empty()) {
    mailing->add_waiting_reasons(
        "no receiver has deferred the mail; it leaves as fast as the limits for each destination "
        "and source address allow");
  }
}

void AddMailingWaitingReasons(const MailingRestraints& restraints, admin::Mailing* mailing) {
  if (mailing->counts().waiting() == 0) return;
  const std::string& state = mailing->state();
  if (state == "draft") {
    mailing->add_waiting_reasons(
        "the mailing has not been started; a draft is cancelled after a day");
  } else if (state == "scheduled") {
    mailing->add_waiting_reasons("the start time has not come yet");
  } else if (state == "paused") {
    mailing->add_waiting_reasons(format("the mailing is paused until it is resumed{}{}",
                                        mailing->reason().empty() ? "" : ": ", mailing->reason()));
  } else if (state == "cancelled") {
    mailing->add_waiting_reasons("the remaining recipients are being removed");
  } else {
    AddMailingDelays(restraints, mailing);
  }
}

}  // namespace

admin::Mailing MailingSummary(const queue::MailingStatus& status, absl::Time now) {
  const command::MailingDefinition& definition = status.definition;
  const MailingState& state = status.state;
  const queue::rows::MailingCounts& sum = status.stats.counts();
  admin::Mailing mailing;
  mailing.set_id(definition.id());
  mailing.set_name(definition.name());
  mailing.set_user(definition.envelope().auth_user());
  mailing.set_stream(definition.envelope().stream());
  mailing.set_state(MailingStateName(status, now));
  if (state.phase() != MailingState::RUNNING) mailing.set_reason(state.reason());
  mailing.set_campaign(definition.template_chunks() == 0);
  mailing.set_from(definition.envelope().from_address());
  mailing.set_subject(definition.subject());
  SetMailingTime(definition.created_us(), mailing.mutable_created());
  if (state.start_us() != 0) SetMailingTime(state.start_us(), mailing.mutable_start_at());
  if (state.not_after_us() != 0) SetMailingTime(state.not_after_us(), mailing.mutable_not_after());
  if (state.finished_us() != 0 && sum.waiting() == 0) {
    SetMailingTime(state.finished_us(), mailing.mutable_ended());
  }
  admin::MailingCounts& counts = *mailing.mutable_counts();
  counts.set_accepted(ShownCount(sum.accepted()));
  counts.set_waiting(ShownCount(sum.waiting()));
  counts.set_delivered(ShownCount(sum.delivered()));
  counts.set_bounced(ShownCount(sum.bounced()));
  counts.set_expired(ShownCount(sum.expired()));
  counts.set_suppressed(ShownCount(sum.suppressed()));
  counts.set_cancelled(ShownCount(sum.cancelled()));
  counts.set_late_bounces(ShownCount(status.stats.late_bounces()));
  counts.set_complaints(ShownCount(status.stats.complaints()));
  counts.set_unsubscribes(ShownCount(status.stats.unsubscribes()));
  counts.set_in_doubt(ShownCount(status.stats.in_doubt()));
  counts.set_opens(ShownCount(status.stats.opens()));
  counts.set_clicks(ShownCount(status.stats.clicks()));
  const command::Envelope& envelope = definition.envelope();
  mailing.set_tracks_opens(envelope.track_opens());
  mailing.set_tracks_clicks(envelope.track_clicks() || envelope.track_text_clicks());
  return mailing;
}

admin::Mailing MailingDetails(const queue::MailingStatus& status,
                              const MailingRestraints& restraints, absl::Time now) {
  admin::Mailing mailing = MailingSummary(status, now);
  AddMailingReceivers(status.stats, &mailing);
  AddMailingFailureReasons(status.stats, &mailing);
  AddMailingProgress(status.stats, now, &mailing);
  AddMailingWaitingReasons(restraints, &mailing);
  return mailing;
}

admin::MailingFailure MailingFailureOf(const queue::rows::FailureRow& row) {
  admin::MailingFailure failure;
  failure.set_address(row.address());
  failure.set_outcome(absl::AsciiStrToLower(queue::rows::RecipientRow::End_Name(row.end())));
  failure.set_reason(row.reason());
  const std::string reply =
      queue::RecordedReplyText(row.code(), row.enhanced(), WithoutLoginUser(row.text()));
  failure.set_reply(std::string(Trimmed(reply)));
  failure.set_queue_id(row.queue_id());
  SetMailingTime(row.ended_us(), failure.mutable_at());
  return failure;
}

}  // namespace holdfast::node
