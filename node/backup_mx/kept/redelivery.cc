#include "node/backup_mx/kept/redelivery.h"

#include <utility>

#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

absl::StatusOr<command::Recipient> MailboxOf(const std::string& address) {
  // ASCII only, because the messages may lack SMTPUTF8.
  const smtp::PathResult parsed = smtp::ParseMailbox(address, smtp::PathRules());
  if (!parsed.path || parsed.path->domain_key.empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "invalid --to `{}`: expected one ASCII address, such as anna@example.com",
                      std::string_view(address).substr(0, 255));
  }
  command::Recipient recipient;
  recipient.set_address(address);
  recipient.set_destination(parsed.path->domain_key);
  return recipient;
}

command::Envelope RedeliveredEnvelope(const RedeliveryPlan& plan, SelectedMail& mail) {
  command::Envelope envelope = std::move(*mail.content.mutable_envelope());
  // The campaign has counted these recipients already.
  envelope.clear_mailing();
  envelope.clear_campaign();
  if (plan.to) {
    envelope.clear_recipients();
    *envelope.add_recipients() = *plan.to;
  }
  for (command::Recipient& recipient : *envelope.mutable_recipients()) {
    recipient.set_notify(command::NOTIFY_NEVER);
  }
  command::Redelivery& redelivery = *envelope.mutable_redelivery();
  redelivery.set_job(plan.job.ToString());
  *redelivery.mutable_source() = queue::ToCommand(mail.source);
  redelivery.set_waiting(plan.selection.kind == MailSelection::Kind::kWaiting);
  redelivery.set_redirected(plan.to.has_value());
  return envelope;
}

}  // namespace

absl::StatusOr<RedeliveryPlan> PlanRedelivery(const admin::RedeliveryJob& job,
                                              const PolicySnapshot& policy) {
  const admin::KeptSelection& asked = job.selection();
  if (asked.all()) return absl::InvalidArgumentError("a redelivery cannot select all domains");
  RedeliveryPlan plan;
  plan.job = queue::QueueId::Parse(job.job()).value_or(queue::QueueId());
  HOLDFAST_ASSIGN_OR_RETURN(plan.selection, ResolveSelection(asked, policy));
  plan.selection.job = job.job();
  if (!asked.has_since() && !asked.failed() && !asked.waiting()) {
    return absl::InvalidArgumentError(
        "--since is required: the time of the backup that the primary was restored from");
  }
  if (asked.waiting() && job.to().empty()) {
    return absl::InvalidArgumentError("--waiting needs --to, because the originals stay queued");
  }
  if (!job.to().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(plan.to, MailboxOf(job.to()));
  }
  return plan;
}

absl::StatusOr<std::optional<command::Command>> NextRedelivery(
    const queue::TablesReader& rows, const RedeliveryPlan& plan, const PolicySnapshot& policy,
    absl::Time now, const std::function<std::string()>& next_queue_id) {
  HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::RedeliveryJobRow job,
                            queue::ReadRedeliveryJob(rows, plan.job));
  std::optional<command::Command> command;
  if (job.done()) return command;
  HOLDFAST_ASSIGN_OR_RETURN(MailPage page, SelectMail(rows, plan.selection, job.cursor()));
  command.emplace().set_policy_version(policy.version());
  command::Redeliver& redeliver = *command->mutable_kept_copies()->mutable_redeliver();
  redeliver.set_job(plan.job.ToString());
  redeliver.set_expected_cursor(job.cursor());
  redeliver.set_cursor(page.cursor);
  redeliver.set_done(page.done);
  for (SelectedMail& mail : page.mail) {
    command::Enqueue& enqueue = *redeliver.add_messages();
    enqueue.set_queue_id(next_queue_id());
    *enqueue.mutable_envelope() = RedeliveredEnvelope(plan, mail);
    const command::Envelope& envelope = enqueue.envelope();
    const RetrySettings& retry = policy.DestinationFor(envelope.recipients(0).destination()).retry;
    enqueue.set_accepted_us(absl::ToUnixMicros(now));
    enqueue.set_due_us(enqueue.accepted_us());
    enqueue.set_expires_us(absl::ToUnixMicros(
        now + (envelope.sender().empty() ? retry.null_sender_expiry : retry.expiry)));
  }
  return command;
}

}  // namespace holdfast::node
