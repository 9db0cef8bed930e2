#include "node/backup_mx/kept/redelivery.h"

#include <algorithm>
#include <utility>

#include "node/backup_mx/hosted/alias_expansion.h"
#include "node/common/error_detail.h"
#include "node/config/mail_rules.h"
#include "node/security/auth/users.h"
#include "queue/state/forwarded_rows.h"
#include "queue/state/rows.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

// More than healthy clocks differ, plus the duration of a step.
constexpr absl::Duration kPostdatedMin = absl::Minutes(2);
// One command has up to 200 messages, each with all targets of its alias.
constexpr size_t kRedeliveredTargetsMax = 20;

absl::StatusOr<command::Recipient> MailboxOf(const std::string& address) {
  // ASCII only, because the messages may lack SMTPUTF8.
  const absl::StatusOr<smtp::WrittenAddress> read = smtp::ReadAddress(address);
  if (!read.ok() || read->path.needs_smtputf8()) {
    const absl::Status invalid =
        InvalidInput("to", "expected one ASCII address, such as anna@example.com");
    return WithCliText(invalid, fmt::format("invalid --deliver-to `{}`: {}", address.substr(0, 255),
                                            Message(invalid)));
  }
  command::Recipient recipient;
  recipient.set_address(read->path.mailbox());
  recipient.set_destination(read->path.domain_key);
  return recipient;
}

absl::Status ChooseSkipped(const admin::KeptSelection& asked, RedeliveryPlan* plan) {
  const MailSelection& selection = plan->selection;
  if (selection.queue_ids.empty() && selection.failed_in_job.empty()) {
    plan->skips_told = selection.domains.empty();
    // A DSN is unreported only if its message is no longer kept.
    plan->skips_dsns = selection.domains.empty() && !selection.unreported;
    plan->skips_spam =
        (selection.domains.empty() || selection.unreported) && selection.cause.empty();
    plan->skips_never_known =
        selection.unreported && selection.cause.empty() && selection.recipient.empty();
  }
  for (const std::string& kind : asked.include()) {
    if (kind == "dsn") {
      plan->skips_dsns = false;
    } else if (kind == "spam") {
      plan->skips_spam = false;
    } else if (kind == "told") {
      plan->skips_told = false;
    } else if (kind == "never-known") {
      plan->skips_never_known = false;
    } else if (kind == "in-doubt") {
      plan->skips_in_doubt = false;
    } else {
      return WithCliText(InvalidInput("include", "unknown kind of mail to include"),
                         "invalid --include: expected told, spam, dsn, never-known or in-doubt");
    }
  }
  return absl::OkStatus();
}

bool IsOfSuspendedUser(const RedeliveryPlan& plan, const queue::rows::SharedContentRow& content) {
  if (plan.users == nullptr || content.envelope().auth_user().empty()) return false;
  const std::optional<record::User> user = FindUser(*plan.users, content.envelope().auth_user());
  // A removed user may have been suspended first, so its mail has to be named.
  const MailSelection& named = plan.selection;
  if (!user) return named.domains.empty() && named.user.empty() && named.queue_ids.empty();
  return user->stopped() || content.accepted_us() < user->added_us();
}

bool SkipsSuppressed(const RedeliveryPlan& plan, const command::Envelope& envelope,
                     const std::string& address, admin::SkippedCopies* skipped) {
  using enum RedeliveryPlan::Suppressed;
  if (!plan.suppressed) return false;
  const auto found = plan.suppressed(envelope, plan.to ? plan.to->address() : address);
  if (found == kByTable) skipped->set_suppressed(skipped->suppressed() + 1);
  if (found == kByPolicy) skipped->set_suppressed_by_policy(skipped->suppressed_by_policy() + 1);
  return found != kNo;
}

// Counts the copy if it is skipped.
bool SkipsCopy(const queue::TablesReader& rows, const RedeliveryPlan& plan,
               const SelectedMail& mail, size_t copy, admin::SkippedCopies* skipped) {
  const queue::rows::DeadLetter& letter = mail.copies[copy].letter();
  if (!queue::WaitingRedelivery(rows, mail.KeyOf(copy), mail.copies[copy]).empty()) {
    skipped->set_waiting(skipped->waiting() + 1);
  } else if (IsOfSuspendedUser(plan, mail.content)) {
    skipped->set_suspended(skipped->suspended() + 1);
  } else if (plan.skips_dsns && mail.content.envelope().is_notice()) {
    skipped->set_dsn(skipped->dsn() + 1);
  } else if (plan.skips_spam && letter.cause().spam()) {
    skipped->set_spam(skipped->spam() + 1);
  } else if (plan.skips_told && queue::IsSenderTold(letter)) {
    skipped->set_told(skipped->told() + 1);
  } else if (plan.skips_never_known && letter.cause().never_known()) {
    skipped->set_never_known(skipped->never_known() + 1);
  } else if (plan.skips_in_doubt && letter.in_doubt()) {
    skipped->set_in_doubt(skipped->in_doubt() + 1);
  } else {
    return SkipsSuppressed(plan, mail.content.envelope(), mail.KeyOf(copy).address, skipped);
  }
  return true;
}

command::Envelope RedeliveredEnvelope(const RedeliveryPlan& plan, SelectedMail& mail) {
  command::Envelope envelope = std::move(*mail.content.mutable_envelope());
  // The campaign has counted these recipients already.
  envelope.clear_mailing();
  envelope.clear_campaign();
  if (plan.to) {
    for (const command::Recipient& recipient : envelope.recipients()) {
      envelope.mutable_redelivery()->add_source_addresses(recipient.address());
    }
    envelope.clear_recipients();
    if (plan.targets.empty()) *envelope.add_recipients() = *plan.to;
    for (const command::Recipient& target : plan.targets) *envelope.add_recipients() = target;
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

// Incoming mail that goes to an outside mailbox is forwarded. Mail that was forwarded before gets a
// new SRS sender, because the old one may be about to expire.
absl::Status ForwardRedelivery(const RedeliveryPlan& plan, const PolicySnapshot& policy,
                               const command::Recipient& original, command::Enqueue* enqueue) {
  command::Envelope& envelope = *enqueue->mutable_envelope();
  if (plan.forwarder == nullptr || !policy.settings().forwarding) return absl::OkStatus();
  if (!plan.to) {
    if (envelope.srs_sender().empty() || queue::KeepsSender(envelope)) return absl::OkStatus();
    HOLDFAST_ASSIGN_OR_RETURN(*envelope.mutable_srs_sender(),
                              plan.forwarder->AddressFor(policy.settings(), envelope.sender()));
    return absl::OkStatus();
  }
  if (envelope.standing() != command::STANDING_STRANGER && envelope.srs_sender().empty())
    return absl::OkStatus();
  ForwardedMessage mail{envelope.sender(), envelope.sender_spf(), {envelope.from_address()}, {}};
  for (command::Recipient& one : *envelope.mutable_recipients()) {
    if (policy.Accepting(MailboxPath(one.address()).domain_key) != nullptr) continue;
    one.set_forwarded_for(original.forwarded_for().empty() ? original.address()
                                                           : original.forwarded_for());
    mail.destinations.push_back(one.destination());
  }
  if (mail.destinations.empty()) return absl::OkStatus();
  // The envelope has only the first From address, and a further one may have been the reason.
  if (!envelope.sender().empty() && queue::KeepsSender(envelope))
    mail.from.push_back(policy.settings().forwarding->postmaster());
  HOLDFAST_ASSIGN_OR_RETURN(const ForwardedSender sender, plan.forwarder->SenderFor(policy, mail));
  envelope.set_srs_sender(sender.srs_sender);
  envelope.set_keeps_sender(sender.keeps_sender);
  enqueue->set_held_reason(sender.hold_reason);
  enqueue->set_held(!sender.hold_reason.empty());
  return absl::OkStatus();
}

// A recipient that has become an alias is redirected to it, in a message of its own. Returns these
// messages, each with its plan, and then the rest of `mail`.
absl::StatusOr<std::vector<std::pair<RedeliveryPlan, SelectedMail>>> SplitOffAliases(
    const RedeliveryPlan& plan, const PolicySnapshot& policy, SelectedMail mail) {
  std::vector<std::pair<RedeliveryPlan, SelectedMail>> parts;
  auto& recipients = *mail.content.mutable_envelope()->mutable_recipients();
  for (size_t i = plan.to || !plan.lists ? 0 : mail.copies.size(); i-- > 0;) {
    const command::Recipient& recipient = recipients[static_cast<int>(i)];
    const smtp::Path address = MailboxPath(recipient.address());
    HOLDFAST_ASSIGN_OR_RETURN(const Resolution found, ExpandAlias(address, policy, plan.lists));
    // An alias that lists itself is a mailbox, and its other targets have their own copies. Held
    // mail must stay held, which redirected mail does not.
    if (!found.aliased || std::ranges::contains(found.targets, address) ||
        mail.copies[i].letter().has_held_reason())
      continue;
    if (found.targets.size() > kRedeliveredTargetsMax) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "{} is an alias with more than {} targets; redeliver its mail to a mailbox",
                        recipient.address(), kRedeliveredTargetsMax);
    }
    auto& [own_plan, own] = parts.emplace_back(plan, SelectedMail{mail.KeyOf(i), mail.content});
    own_plan.to = recipient;
    own_plan.targets = RecipientsOf(recipient, found, policy);
    own.content.mutable_envelope()->clear_recipients();
    *own.content.mutable_envelope()->add_recipients() = recipient;
    mail.copies.erase(mail.copies.begin() + static_cast<ptrdiff_t>(i));
    recipients.DeleteSubrange(static_cast<int>(i), 1);
  }
  if (!mail.copies.empty()) mail.source = mail.KeyOf(0);
  if (!recipients.empty()) parts.emplace_back(plan, std::move(mail));
  return parts;
}

absl::StatusOr<command::Enqueue> EnqueueOfRedelivery(const RedeliveryPlan& plan,
                                                     const PolicySnapshot& policy,
                                                     SelectedMail& mail, absl::Time now) {
  command::Enqueue enqueue;
  const command::Recipient original = mail.content.envelope().recipients(0);
  *enqueue.mutable_envelope() = RedeliveredEnvelope(plan, mail);
  HOLDFAST_RETURN_IF_ERROR(ForwardRedelivery(plan, policy, original, &enqueue));
  const command::Envelope& envelope = enqueue.envelope();
  const RetrySettings& retry = policy.DestinationFor(envelope.recipients(0).destination()).retry;
  enqueue.set_accepted_us(absl::ToUnixMicros(now));
  enqueue.set_due_us(std::max(enqueue.accepted_us(), envelope.release_us()));
  enqueue.set_expires_us(absl::ToUnixMicros(
      now + (envelope.sender().empty() ? retry.null_sender_expiry : retry.expiry)));
  return enqueue;
}

}  // namespace

absl::StatusOr<RedeliveryPlan> PlanRedelivery(const admin::RedeliveryJob& job,
                                              const PolicySnapshot& policy, absl::Time now) {
  const admin::KeptSelection& asked = job.selection();
  const bool is_undelivered = asked.failed() || SelectsDeadLetters(asked);
  if (asked.all() && !is_undelivered) {
    return WithCliText(
        InvalidInput("all", "delivered mail cannot be redelivered for all domains"),
        "a redelivery cannot select all domains, except with --failed, --removed or --quarantined");
  }
  RedeliveryPlan plan;
  plan.job = queue::QueueId::Parse(job.job()).value_or(queue::QueueId());
  HOLDFAST_ASSIGN_OR_RETURN(plan.selection, ResolveSelection(asked, policy));
  plan.selection.job = job.job();
  if (job.has_begun()) {
    MailSelection& selection = plan.selection;
    selection.gap_from_us = job.begun().seconds() * 1'000'000 + job.begun().nanos() / 1000;
    selection.gap_until_us = absl::ToUnixMicros(now + kPostdatedMin);
    if (selection.until_us == selection.gap_from_us) selection.until_us = MailSelection().until_us;
  }
  HOLDFAST_RETURN_IF_ERROR(ChooseSkipped(asked, &plan));
  if (!asked.has_since() && !is_undelivered && !asked.waiting()) {
    return WithCliText(
        InvalidInput("since", "enter the time of the backup that the primary was restored from"),
        "--since is required: the time of the backup that the primary was restored from");
  }
  if (asked.waiting() && job.to().empty()) {
    return WithCliText(
        InvalidInput("to", "enter another mailbox, because the originals stay queued"),
        "--waiting needs --to, because the originals stay queued");
  }
  if (!job.to().empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(plan.to, MailboxOf(job.to()));
  }
  return plan;
}

absl::Status ExpandRedeliveryAlias(const PolicySnapshot& policy, const ListLookup& lookup,
                                   RedeliveryPlan* plan) {
  plan->lists = lookup;
  if (!plan->to) return absl::OkStatus();
  const auto found = ExpandAlias(MailboxPath(plan->to->address()), policy, lookup);
  if (absl::IsFailedPrecondition(found.status()))
    return InvalidInput("to", "{}", Message(found.status()));
  if (!found.ok() || !found->aliased) return found.status();
  if (found->targets.size() > kRedeliveredTargetsMax) {
    return InvalidInput("to",
                        "the alias has {} targets, and at most {} are possible; name a mailbox",
                        found->targets.size(), kRedeliveredTargetsMax);
  }
  plan->targets = RecipientsOf(*plan->to, *found, policy);
  return absl::OkStatus();
}

uint64_t SkipCopies(const queue::TablesReader& rows, const RedeliveryPlan& plan, MailPage* page,
                    admin::SkippedCopies* skipped) {
  uint64_t count = 0;
  for (SelectedMail& mail : page->mail) {
    for (auto i = static_cast<int>(mail.copies.size()); i-- > 0;) {
      if (!SkipsCopy(rows, plan, mail, static_cast<size_t>(i), skipped)) continue;
      mail.copies.erase(mail.copies.begin() + i);
      mail.content.mutable_envelope()->mutable_recipients()->DeleteSubrange(i, 1);
      ++count;
    }
    if (!mail.copies.empty()) mail.source = mail.KeyOf(0);
  }
  std::erase_if(page->mail, [](const SelectedMail& mail) {
    return mail.content.envelope().recipients().empty();
  });
  return count;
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
  admin::SkippedCopies reasons;
  redeliver.set_skipped(SkipCopies(rows, plan, &page, &reasons));
  for (SelectedMail& selected : page.mail) {
    HOLDFAST_ASSIGN_OR_RETURN(auto parts, SplitOffAliases(plan, policy, std::move(selected)));
    for (auto& [own_plan, mail] : parts) {
      command::Enqueue& enqueue = *redeliver.add_messages();
      HOLDFAST_ASSIGN_OR_RETURN(enqueue, EnqueueOfRedelivery(own_plan, policy, mail, now));
      enqueue.set_queue_id(next_queue_id());
    }
  }
  return command;
}

}  // namespace holdfast::node
