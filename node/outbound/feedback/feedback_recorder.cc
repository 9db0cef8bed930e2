#include "node/outbound/feedback/feedback_recorder.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/awaited.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "node/outbound/feedback/report_feedback.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/queue_readers.h"
#include "proto/command.pb.h"
#include "queue/state/feedback.h"
#include "queue/state/mailing_status.h"
#include "queue/state/mailings.h"

namespace holdfast::node {
namespace {

// A mailing's feedback is counted in its home group.
GroupId FeedbackGroup(const command::Feedback& feedback, uint32_t queue_groups) {
  if (const auto mailing = queue::QueueId::Parse(feedback.mailing())) {
    return queue::HomeGroup(*mailing, queue_groups);
  }
  return GroupId{Crc32c(feedback.queue_id()) % queue_groups + 1};
}

// A campaign begins in the group of its first message, and reaches its home group a moment later.
// Returns the command that takes it there, if this node's replica shows that it has not.
std::optional<command::Command> CampaignForHomeGroup(const command::Feedback& feedback,
                                                     const NodeEnv& env) {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(feedback.mailing());
  if (!id || !queue::IsCampaign(*id)) return std::nullopt;
  const auto home = env.groups.Rows(queue::HomeGroup(*id, env.queue_groups));
  if (home == nullptr || queue::ReadMailingState(GroupReader(*home), *id).ok()) return std::nullopt;
  const auto status =
      queue::ReadMailingStatus(QueueReaders(env.groups, env.queue_groups).all(), *id);
  const absl::Time now = env.clock.Now();
  // The home group may already have purged an old one.
  if (!status.ok() ||
      absl::FromUnixMicros(status->stats.active_us()) + queue::kMailingKeptFor / 2 < now) {
    return std::nullopt;
  }
  return queue::CopyCommand(status->definition, status->state, now);
}

absl::Status FeedbackResult(const absl::Status& status) {
  if (status.ok() || absl::IsAlreadyExists(status)) return absl::OkStatus();
  if (absl::IsDeadlineExceeded(status)) return status;
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot record feedback: {}", Message(status));
}

void LogFeedback(const command::Feedback& feedback) {
  Log(LogLevel::kInfo, "feedback",
      {{"type", queue::FeedbackEventType(feedback)},
       {"queue_id", feedback.queue_id()},
       {"to", feedback.address()},
       {"stream", feedback.stream()},
       {"suppresses", feedback.suppress()},
       {"text", feedback.text().substr(0, feedback.text().find(kExcerptStart))}});
}

}  // namespace

FeedbackRecorder::FeedbackRecorder(Parts parts)
    : parts_(std::move(parts)), context_("hf-feedback", kFeedbackWaitingMax) {
  command::Feedback example;
  for (int kind = command::Feedback::Kind_MIN; kind <= command::Feedback::Kind_MAX; ++kind) {
    example.set_kind(static_cast<command::Feedback::Kind>(kind));
    recorded_[example.kind()] = &parts_.registry.AddCounter(
        "holdfast_feedback_total",
        "Late bounces, complaints, unsubscribe requests, opens and clicks that this node received, "
        "without repeats.",
        {{"type", std::string(queue::FeedbackEventType(example))}});
  }
}

void FeedbackRecorder::Record(command::Feedback feedback, Done done) {
  const bool posted = context_.TryPost([this, feedback = std::move(feedback), done]() mutable {
    RecordHere(std::move(feedback), done);
  });
  if (!posted) done(absl::UnavailableError("cannot record feedback: too many reports are waiting"));
}

bool FeedbackRecorder::IsRecorded(const command::Feedback& feedback) const {
  const auto rows = parts_.groups.Rows(FeedbackGroup(feedback, parts_.queue_groups));
  return rows != nullptr && GroupReader(*rows).Get(queue::FeedbackKey(feedback)).has_value();
}

void FeedbackRecorder::RecordHere(command::Feedback feedback, const Done& done) {
  const absl::Status refusal = parts_.may_stamp();
  if (!refusal.ok()) return done(FeedbackResult(refusal));
  if (!feedback.address_hash().empty()) parts_.describe(feedback);
  feedback.set_stamped_us(absl::ToUnixMicros(parts_.clock.Now()));
  if (!parts_.level.Has(Feature::kLinkedMessages)) feedback.clear_from_domain();
  std::optional<command::Command> campaign = CampaignForHomeGroup(feedback, parts_);
  command::Command command;
  *command.mutable_feedback() = feedback;
  const GroupId group = FeedbackGroup(feedback, parts_.queue_groups);
  Counter* const recorded = recorded_.at(feedback.kind());
  raft::ProposeCallback finish = [feedback = std::move(feedback), recorded,
                                  done](const raft::ProposeResult& result) {
    if (result.status.ok()) {
      recorded->Increment();
      if (!queue::IsOpenOrClick(feedback)) LogFeedback(feedback);
    }
    done(FeedbackResult(result.status));
  };
  Groups& groups = parts_.groups;
  if (!campaign) return groups.Propose(group, std::move(command), {}, std::move(finish));
  groups.Propose(group, *std::move(campaign), {},
                 [&groups, group, command, finish](const raft::ProposeResult& copied) {
                   // A campaign that the group has refused must not hold up an opt-out.
                   if (!copied.status.ok() && copied.index == 0) return finish(copied);
                   groups.Propose(group, command, {}, finish);
                 });
}

absl::Status FeedbackRecorder::RecordAndWait(command::Feedback feedback, absl::Time deadline) {
  const Awaited<absl::Status> recorded;
  Record(std::move(feedback), recorded.Callback());
  return recorded.Wait(deadline - parts_.clock.Now())
      .value_or(absl::DeadlineExceededError("no answer before the call's deadline"));
}

}  // namespace holdfast::node
