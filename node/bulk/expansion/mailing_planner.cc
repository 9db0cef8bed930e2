#include "node/bulk/expansion/mailing_planner.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/bulk/expansion/summary_mail.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

// For another replica to catch up, or for open intents to be closed.
constexpr absl::Duration kMailingRecheck = absl::Milliseconds(500);
// Failure rows of a campaign are removed once a day, not one by one.
constexpr absl::Duration kRetentionMargin = absl::Hours(24);

class MailingPlanner {
 public:
  MailingPlanner(const MailingPlanInput& input, command::MailingState state,
                 queue::rows::MailingStatsRow stats, std::optional<queue::QueueId>& swept_to)
      : in_(input),
        id_(input.mailing),
        home_(queue::HomeGroup(id_, static_cast<uint32_t>(input.groups.size()))),
        rows_(*input.groups[input.group.value() - 1]),
        state_(std::move(state)),
        stats_(std::move(stats)),
        swept_to_(swept_to) {}

  MailingPlan Run() {
    if (queue::IsCampaign(id_) && IsOlder(stats_.active_us(), kIdleAfter) && RetireCampaign()) {
      return std::move(plan_);
    }
    if (in_.group == home_ ? Decide() : FollowHome()) return std::move(plan_);
    if (stats_.counts().waiting() > 0 && state_.phase() != State::DRAFT) Advance();
    if (plan_.steps.empty()) RemoveOldRows();
    return std::move(plan_);
  }

 private:
  using State = command::MailingState;
  using Change = command::ChangeMailing;
  static constexpr absl::Duration kIdleAfter = absl::Hours(29 * 24);

  bool IsOlder(int64_t us, absl::Duration age) const {
    return absl::FromUnixMicros(us) + age <= in_.now;
  }
  void Again(absl::Time time) { plan_.again = std::min(plan_.again, time); }
  void Propose(GroupId group, command::Command command, std::vector<std::string> bodies = {}) {
    plan_.steps.push_back({group, {std::move(command), std::move(bodies)}});
    Again(group == in_.group ? in_.now : in_.now + kMailingRecheck);
  }
  command::Command NewCommand() const {
    command::Command command;
    command.mutable_mailing()->set_id(id_.ToString());
    command.mutable_mailing()->set_stamped_us(absl::ToUnixMicros(in_.now));
    return command;
  }
  bool IsOwnerSuspended() const {
    const auto row = queue::ReadMailing(rows_, id_);
    return row.ok() && in_.is_suspended &&
           in_.is_suspended(row->definition().envelope().auth_user());
  }
  // False: it has to wait.
  bool BeginLargeWrite() {
    Again(in_.now);
    return plan_.writes_much = in_.may_write_much;
  }
  Change OwnChange(Change::Verb verb, std::string reason = "") const {
    Change change;
    change.set_verb(verb);
    change.set_actor(std::string(queue::kQueueActor));
    change.set_reason(std::move(reason));
    change.set_expected_version(state_.version());
    return change;
  }

  // These return true if nothing else is to be done now.
  bool RetireCampaign();
  bool FollowHome();
  bool Decide();
  bool CancelWithCampaign();
  bool RecordCancelled(const queue::NumberedBatch& batch);
  bool PauseIfHarmful(const queue::MailingStatus& status);

  void Finish(const queue::MailingStatus& status);
  void Advance();
  void Expand(const queue::NumberedBatch& batch);
  void Purge(bool failures_only);
  void RemoveOldRows();

  const MailingPlanInput& in_;
  const queue::QueueId id_;
  const GroupId home_;
  const queue::TablesReader& rows_;
  const State state_;
  const queue::rows::MailingStatsRow stats_;
  std::optional<queue::QueueId>& swept_to_;
  MailingPlan plan_;
};

// Nothing is copied on a campaign's last day, or one leader would recreate what another has purged.
bool MailingPlanner::RetireCampaign() {
  const auto status = queue::ReadMailingStatus(in_.groups, id_);
  if (!status.ok()) return true;
  const int64_t active_us = status->stats.active_us();
  if (status->stats.counts().waiting() > 0 || !IsOlder(active_us, kIdleAfter)) return false;
  if (IsOlder(active_us, queue::kMailingKeptFor)) Purge(/*failures_only=*/false);
  return true;
}

bool MailingPlanner::FollowHome() {
  const auto home = queue::ReadMailingState(*in_.groups[home_.value() - 1], id_);
  if (home.ok() ? home->version() == state_.version() : !absl::IsNotFound(home.status())) {
    return false;
  }
  const auto row = queue::ReadMailing(rows_, id_);
  if (!row.ok()) return true;
  if (home.ok() && home->version() > state_.version()) {
    Propose(in_.group, queue::CopyCommand(row->definition(), *home, in_.now));
    return true;
  }
  if (queue::IsCampaign(id_)) {
    Propose(home_, queue::CopyCommand(row->definition(), state_, in_.now));
    return false;
  }
  // A part that arrived after the home group had removed the mailing.
  const int64_t created_us = row->definition().created_us();
  if (!home.ok() && state_.version() == 0 && IsOlder(created_us, queue::kMailingKeptFor)) {
    State ended;
    ended.set_version(1);
    ended.set_phase(State::CANCELLED);
    ended.set_finished_us(created_us);
    Propose(in_.group, queue::CopyCommand(row->definition(), ended, in_.now));
    return true;
  }
  return false;
}

bool MailingPlanner::Decide() {
  if (state_.finished_us() != 0) return false;
  const auto status = queue::ReadMailingStatus(in_.groups, id_);
  if (!status.ok()) return true;
  if (state_.phase() == State::DRAFT) {
    if (IsOlder(status->definition.created_us(), queue::kDraftKeptFor)) {
      const Change cancel = OwnChange(Change::CANCEL, "the draft was not started within a day");
      Propose(home_, queue::ChangeCommand(id_, cancel, in_.now));
    }
    return true;
  }
  if (state_.campaign().empty() ? PauseIfHarmful(*status) : CancelWithCampaign()) return true;
  for (const GroupId group : status->late_groups) {
    // The leader of a group without a row does not know that the campaign exists.
    const auto state = queue::ReadMailingState(*in_.groups[group.value() - 1], id_);
    if (queue::IsCampaign(id_) && !state.ok()) {
      Propose(group, queue::CopyCommand(status->definition, status->state, in_.now));
    }
  }
  // A group that has the current state accepts no more batches, so its `waiting` can only fall.
  if (queue::IsCampaign(id_) || !status->late_groups.empty() ||
      status->stats.counts().waiting() > 0) {
    return false;
  }
  Finish(*status);
  return true;
}

// The campaign's gate already stops this part's messages.
bool MailingPlanner::CancelWithCampaign() {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(state_.campaign());
  if (!id || state_.phase() == State::CANCELLED) return false;
  const auto campaign = queue::ReadMailingState(rows_, *id);
  if (!campaign.ok() || campaign->phase() != State::CANCELLED) return false;
  Change cancel = OwnChange(Change::CANCEL, campaign->reason());
  cancel.set_actor(campaign->actor());
  Propose(home_, queue::ChangeCommand(id_, std::move(cancel), in_.now));
  return true;
}

bool MailingPlanner::PauseIfHarmful(const queue::MailingStatus& status) {
  const queue::rows::MailingStatsRow& stats = status.stats;
  const bool is_over = !queue::IsCampaign(id_) && stats.counts().waiting() == 0;
  if (state_.phase() != State::RUNNING || is_over) return false;
  const command::MailingRates total = queue::RatesOf(stats);
  // A replica here may be behind the one by which the last pause was decided.
  const auto since = [](uint64_t now, uint64_t before) { return now - std::min(now, before); };
  const uint64_t outcomes = since(total.outcomes(), state_.judged().outcomes());
  const uint64_t complaints = since(total.complaints(), state_.judged().complaints());
  const uint64_t unknown = since(total.unknown_users(), state_.judged().unknown_users());
  if (outcomes < kAutoPauseOutcomesMin) return false;
  std::string reason;
  if (complaints * 1000 > outcomes * kComplaintsPerThousandMax) {
    reason =
        format("{} of {} recipients complained, which is more than 0.3 %", complaints, outcomes);
  } else if (unknown * 1000 > outcomes * kUnknownUsersPerThousandMax) {
    reason = format("{} of {} recipients do not exist, which is more than 5 %", unknown, outcomes);
  } else {
    return false;
  }
  Change pause = OwnChange(Change::PAUSE, std::move(reason));
  *pause.mutable_judged() = total;
  Propose(home_, queue::ChangeCommand(id_, std::move(pause), in_.now));
  return true;
}

void MailingPlanner::Finish(const queue::MailingStatus& status) {
  Change finish = OwnChange(Change::FINISH);
  std::vector<std::string> bodies;
  if (auto summary =
          MakeSummaryMail(status, in_.next_queue_id(), in_.mail_name, in_.now, in_.expiry)) {
    *finish.add_notices()->mutable_enqueue() = std::move(summary->enqueue);
    bodies.push_back(std::move(summary->content));
  }
  Propose(home_, queue::ChangeCommand(id_, std::move(finish), in_.now), std::move(bodies));
}

// A cancellation must also end with a full disk or a lost batch. Then a sweep drops the batch.
bool MailingPlanner::RecordCancelled(const queue::NumberedBatch& batch) {
  if (batch.number >= state_.batches() || !in_.may_expand) {
    return false;
  }
  Expand(batch);
  return !plan_.steps.empty();
}

void MailingPlanner::Advance() {
  const bool cancelled = state_.phase() == State::CANCELLED;
  const absl::Time deadline = state_.not_after_us() == 0
                                  ? absl::InfiniteFuture()
                                  : absl::FromUnixMicros(state_.not_after_us());
  const bool sweeps = cancelled || in_.now >= deadline;
  const bool expands =
      !queue::IsCampaign(id_) && stats_.unexpanded() > 0 && queue::MayExpand(state_, in_.now);
  Again(sweeps ? in_.now + kMailingRecheck : deadline);
  if (const absl::Time start = absl::FromUnixMicros(state_.start_us()); start > in_.now)
    Again(start);
  if ((!sweeps && !expands) || !BeginLargeWrite()) return;

  const auto next = queue::ListBatches(rows_, id_, stats_.next_batch(), 1);
  const bool has_batch = next.ok() && !next->empty();
  if (cancelled && has_batch && RecordCancelled(next->front())) return;
  std::vector<queue::QueueId> messages;
  if (sweeps) {
    messages = queue::ListMailingMessages(rows_, id_, swept_to_, queue::kSweptPerCommandMax);
  }
  const bool may_have_more = !messages.empty();
  if (may_have_more) swept_to_ = messages.back();
  // Apply leaves these alone, so they are not worth a log entry.
  std::erase_if(messages, [this](const queue::QueueId& message) {
    const auto unit = queue::ReadUnit(rows_, {message, 0});
    return unit.ok() && unit->has_intent();
  });
  if (!messages.empty() || (has_batch && (cancelled || next->front().number >= state_.batches()))) {
    command::Command command = NewCommand();
    command::SweepMailing& sweep = *command.mutable_mailing()->mutable_sweep();
    sweep.set_keep_seconds(in_.keep_removed_seconds);
    for (const queue::QueueId& message : messages) sweep.add_queue_ids(message.ToString());
    return Propose(in_.group, std::move(command));
  }
  if (has_batch && expands && in_.may_expand && (sweeps || !IsOwnerSuspended()))
    Expand(next->front());
  if (!plan_.steps.empty()) return;
  plan_.writes_much = false;
  if (may_have_more) return;
  // What is left has an open intent, or cannot be expanded now.
  swept_to_.reset();
  plan_.again = in_.now + kMailingRecheck;
}

void MailingPlanner::Expand(const queue::NumberedBatch& batch) {
  if (batch.row.parts().empty()) return;
  const auto row = queue::ReadMailing(rows_, id_);
  const auto body = in_.read_body(queue::FromRow(batch.row.parts(0).body()));
  queue::rows::BatchBody part;
  if (!row.ok() || body == nullptr || !part.ParseFromString(*body)) return;
  command::Command command = NewCommand();
  command::ExpandBatch& expand = *command.mutable_mailing()->mutable_expand();
  expand.set_batch(batch.number);
  expand.set_offset(batch.row.offset());
  expand.mutable_recipients()->Swap(part.mutable_recipients());
  for (int i = 0; i < expand.recipients_size(); ++i) expand.add_queue_ids(in_.next_queue_id());
  *expand.mutable_envelope() = row->definition().envelope();
  expand.set_message_id_domain(row->definition().message_id_domain());
  expand.set_expires_us(absl::ToUnixMicros(in_.now + in_.expiry));
  Propose(in_.group, std::move(command));
}

void MailingPlanner::Purge(bool failures_only) {
  if (!BeginLargeWrite()) return;
  command::Command command = NewCommand();
  command.mutable_mailing()->mutable_purge()->set_failures_only(failures_only);
  Propose(in_.group, std::move(command));
}

void MailingPlanner::RemoveOldRows() {
  if (stats_.due_us() != 0 && IsOlder(stats_.due_us(), absl::ZeroDuration())) {
    return Purge(/*failures_only=*/false);
  }
  if (!queue::IsCampaign(id_)) return;
  const auto oldest = queue::ListFailures(in_.groups.subspan(in_.group.value() - 1, 1), id_, 1);
  if (oldest.ok() && !oldest->failures.empty() &&
      IsOlder(oldest->failures[0].ended_us(), queue::kMailingKeptFor + kRetentionMargin)) {
    Purge(/*failures_only=*/true);
  }
}

}  // namespace

MailingPlan PlanMailing(const MailingPlanInput& input, std::optional<queue::QueueId>* swept_to) {
  const queue::TablesReader& rows = *input.groups[input.group.value() - 1];
  absl::StatusOr<command::MailingState> state = queue::ReadMailingState(rows, input.mailing);
  if (!state.ok()) return {};
  absl::StatusOr<queue::rows::MailingStatsRow> stats = queue::ReadMailingStats(rows, input.mailing);
  if (!stats.ok()) return {};
  return MailingPlanner(input, *std::move(state), *std::move(stats), *swept_to).Run();
}

}  // namespace holdfast::node
