// The part of GroupDuties that applies the suppression table to mail in streams, and that reports
// failed recipients to it.
#include <algorithm>
#include <optional>
#include <utility>

#include "node/config/stream_settings.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/suppression/mass_failure.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/control/features.h"
#include "node/runtime/dispatch/group_duties.h"

namespace holdfast::node {
namespace {

using PendingCause = command::PendingSuppression::Cause;

std::optional<PendingCause> FailureCauseOf(const command::RecipientOutcome& recorded,
                                           const smtp::RecipientOutcome& said, uint32_t level) {
  const bool bounced = recorded.result() == command::RESULT_BOUNCED;
  if (!bounced && recorded.result() != command::RESULT_EXPIRED) return std::nullopt;
  // DNS says that the domain does not exist, or takes no mail.
  if (bounced && said.phase == smtp::Phase::kRoute && recorded.enhanced().starts_with("5.1.")) {
    if (level < LevelOf(Feature::kOptOuts)) return std::nullopt;
    return command::PendingSuppression::NO_SUCH_DOMAIN;
  }
  const smtp::ReplyMeaning& meaning = said.answer.meaning;
  if (meaning.IsCertainly(smtp::ReplyCause::kMailboxFull)) {
    return command::PendingSuppression::MAILBOX_FULL;
  }
  if (!bounced || !meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient)) return std::nullopt;
  return command::PendingSuppression::UNKNOWN_RECIPIENT;
}

void NoteRecentOutcomes(const AttemptTask& task, const command::AttemptOutcome& outcome,
                        absl::Duration now, RecentOutcomes& recent) {
  size_t delivered = 0;
  size_t unknown = 0;
  for (const command::RecipientOutcome& one : outcome.recipients()) {
    delivered += one.result() == command::RESULT_DELIVERED;
    unknown += !one.suppression().destination().empty();
  }
  recent.Add({task.destination, EvidenceUser(task.mailer.user, task.mailer.sender)},
             {delivered, unknown, outcome.ended_us()}, now);
}

void AddPendingRows(const AttemptTask& task, const AttemptReport& report, uint32_t level,
                    command::AttemptOutcome* outcome) {
  const MailOrigin& origin = task.stream->origin;
  // The outcome begins with the attempt's recipients, in their order.
  for (size_t i = 0; i < task.recipients.size(); ++i) {
    const AttemptRecipient& recipient = task.recipients[i];
    command::RecipientOutcome& recorded = *outcome->mutable_recipients(static_cast<int>(i));
    std::optional<PendingCause> cause = FailureCauseOf(recorded, report.outcomes[i], level);
    if (recorded.result() == command::RESULT_DELIVERED &&
        task.stream->counted.contains(recipient.index)) {
      cause = command::PendingSuppression::DELIVERED;
    }
    const bool is_unknown = cause == command::PendingSuppression::UNKNOWN_RECIPIENT;
    // The other causes are counted for each mailing.
    if (!cause || (!is_unknown && origin.mailing.empty())) continue;
    command::PendingSuppression& pending = *recorded.mutable_suppression();
    pending.set_cause(*cause);
    if (is_unknown && level >= LevelOf(Feature::kOptOuts)) {
      pending.set_destination(task.destination);
      pending.set_sender(task.mailer.sender);
    }
    pending.set_queue_id(task.queue_id);
    pending.set_address_hash(AddressHash(recipient.recipient.mailbox));
    pending.set_address(recipient.recipient.mailbox);
    pending.set_user(origin.owner);
    pending.set_stream(origin.stream);
    pending.set_mailing(origin.mailing);
    pending.set_stamped_us(outcome->ended_us());
    pending.set_note(format("{} {}", recorded.code(), recorded.text()));
  }
}

}  // namespace

void GroupDuties::StartAdmitted(const std::shared_ptr<AttemptTask>& task, const queue::UnitKey& key,
                                const std::string& failed_already, bool may_start) {
  // It may have waited long, and has permits for the route of that time.
  const auto policy = parts_.policy.Current();
  const bool is_rerouted =
      IsRerouted(*task->policy, *policy, task->destination, task->transaction.reverse_path);
  task->policy = policy;
  LeaveOutSuppressed(task.get());
  const absl::Status checked =
      may_start ? CheckSuppressionTable(key.queue_id, *task) : absl::OkStatus();
  parts_.notes.Begin(key);
  const bool is_paused =
      next_hop_entry_.IsPaused(task->destination, task->mailer, task->attempt_id);
  if (!may_start || !MayStart(*task) || is_rerouted || task->recipients.empty() ||
      (is_paused && failed_already.empty())) {
    ReportNotSent(task);
  } else if (!checked.ok()) {
    DeferUnchecked(task, checked);
  } else if (failed_already.empty()) {
    Launch(task);
  } else {
    FailWithoutAttempt(task, failed_already);
  }
}

void GroupDuties::AwaitSuppressionTable(const std::shared_ptr<AttemptTask>& task,
                                        std::function<void(bool)> done) {
  if (task->stream == nullptr || parts_.send_check == nullptr) return done(true);
  const MailOrigin& origin = task->stream->origin;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  parts_.send_check->Await(origin, FindStream(policy->settings(), origin.stream),
                           {task->destination, EvidenceUser(origin.owner, task->mailer.sender)},
                           std::move(done));
}

absl::Status GroupDuties::CheckSuppressionTable(const queue::QueueId& id, AttemptTask& task) const {
  if (task.stream == nullptr || parts_.send_check == nullptr) return absl::OkStatus();
  StreamAttempt& found = *task.stream;
  const StreamSettings* const stream = FindStream(task.policy->settings(), found.origin.stream);
  const SuppressionRules rules{parts_.level.Has(Feature::kOptOuts), found.ignores_opt_outs,
                               &task.policy->settings()};
  std::optional<std::string> sender;
  if (parts_.level.Has(Feature::kSenderInLink)) {
    sender = CanonicalDomainOf(task.transaction.reverse_path);
  }
  absl::Status status;
  for (AttemptRecipient& one : task.recipients) {
    absl::StatusOr<SendCheck::Verdict> verdict =
        parts_.send_check->Check(found.origin, stream, id, one.recipient.mailbox, rules, sender);
    status.Update(verdict.status());
    if (!verdict.ok()) continue;
    if (!verdict->suppressed.empty()) found.suppressed[one.index] = std::move(verdict->suppressed);
    if (verdict->counted) found.counted.insert(one.index);
    one.tokens = std::move(verdict->tokens);
  }
  std::erase_if(task.recipients,
                [&found](const auto& one) { return found.suppressed.contains(one.index); });
  return status;
}

void GroupDuties::DeferUnchecked(const std::shared_ptr<AttemptTask>& task,
                                 const absl::Status& why) {
  AttemptReport report;
  report.started = report.ended = parts_.clock.Now();
  smtp::RecipientOutcome outcome;
  outcome.outcome = smtp::OutcomeClass::kTemporary;
  outcome.answer.enhanced = {4, 3, 5};
  outcome.answer.lines = {std::string(Message(why))};
  report.outcomes.assign(task->recipients.size(), outcome);
  // Posted: the gate may still be in the middle of Enter().
  parts_.apply.Post([this, task, report] { OnAttemptDone(task, report); });
}

void GroupDuties::AddSuppressions(const AttemptTask& task, const AttemptReport& report,
                                  command::AttemptOutcome* outcome) {
  if (task.stream != nullptr) AddPendingRows(task, report, parts_.level.agreed(), outcome);
  if (parts_.send_check != nullptr) {
    NoteRecentOutcomes(task, *outcome, parts_.clock.SinceBoot(), *parts_.send_check->outcomes());
  }
  if (task.stream == nullptr) return;
  for (const auto& [index, text] : task.stream->suppressed) {
    const auto is_same = [index = index](const auto& one) { return one.recipient() == index; };
    // The policy may have begun to suppress it during the attempt.
    if (std::any_of(outcome->recipients().begin(), outcome->recipients().end(), is_same)) continue;
    command::RecipientOutcome& one = *outcome->add_recipients();
    one.set_recipient(index);
    one.set_result(command::RESULT_SUPPRESSED);
    one.set_text(text);
  }
}

}  // namespace holdfast::node
