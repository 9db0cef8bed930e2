// The part of GroupDuties that applies the suppression table to our clients' mail, and that
// reports failed recipients to it.
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "node/config/stream_settings.h"
#include "node/inbound/streams/provider_fields.h"
#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/delivery/route_options.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/outcomes/mail_path.h"
#include "node/outbound/suppression/mass_failure.h"
#include "node/outbound/suppression/send_check.h"
#include "node/replication/control/features.h"
#include "node/replication/control/records.h"
#include "node/runtime/dispatch/attempt_judge.h"
#include "node/runtime/dispatch/group_duties.h"

namespace holdfast::node {
namespace {

using PendingCause = command::PendingSuppression::Cause;

std::optional<PendingCause> FailureCauseOf(const command::RecipientOutcome& recorded,
                                           const smtp::RecipientOutcome& said) {
  const bool bounced = recorded.result() == command::RESULT_BOUNCED;
  if (!bounced && recorded.result() != command::RESULT_EXPIRED) return std::nullopt;
  // DNS says that the domain does not exist, or takes no mail.
  if (bounced && said.phase == smtp::Phase::kRoute && recorded.enhanced().starts_with("5.1.")) {
    return command::PendingSuppression::NO_SUCH_DOMAIN;
  }
  const smtp::ReplyMeaning& meaning = said.answer.meaning;
  if (meaning.IsCertainly(smtp::ReplyCause::kMailboxFull)) {
    return command::PendingSuppression::MAILBOX_FULL;
  }
  if (bounced && meaning.doubtful) {
    return command::PendingSuppression::DOUBTFUL_RECIPIENT;
  }
  if (!bounced || !meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient)) return std::nullopt;
  return command::PendingSuppression::UNKNOWN_RECIPIENT;
}

// Without the host. The next hop is left out if it is unknown, or if only domains are counted.
Receiver ReceiverOfTask(const AttemptTask& task, const NextHops& next_hops) {
  if (task.recent == nullptr) return {task.destination};
  const RouteSettings& route = task.policy->RouteFor(task.destination, task.mailer.sender);
  if (route.kind != NextHopKind::kMx)
    return {task.destination, HostPortName(route.host, route.port)};
  const std::optional<NextHopSite> site = next_hops.SiteOf(route, task.destination);
  return {task.destination, site ? site->Name() : ""};
}

// Whether a bounce that suppresses nobody is evidence against one host of several. Anybody can
// cause refusals of incoming mail and of DSNs.
bool CountsAgainstHost(const AttemptTask& task, const smtp::RecipientOutcome& said) {
  return task.vouched == MailTrust::kUs && !task.mailer.sender.empty() &&
         said.phase >= smtp::Phase::kRcpt &&
         (IsUnrecognized(said) || said.answer.meaning.cause == smtp::ReplyCause::kNoSuchRecipient);
}

command::PendingSuppression RefusalByHost(const AttemptTask& task, size_t position, int64_t at_us) {
  command::PendingSuppression pending;
  pending.set_cause(command::PendingSuppression::REFUSED_BY_HOST);
  pending.set_queue_id(task.queue_id);
  pending.set_address_hash(AddressHash(task.recipients[position].recipient.mailbox));
  pending.set_user(task.mailer.user);
  pending.set_destination(task.destination);
  pending.set_sender(task.mailer.sender);
  pending.set_stamped_us(at_us);
  return pending;
}

// Also names the receiver in the pending rows of unknown recipients.
void NoteRecentOutcomes(const AttemptTask& task, const AttemptReport& report, Receiver receiver,
                        absl::Duration now, RecentOutcomes& recent,
                        command::AttemptOutcome* outcome) {
  // A host that has lost its users still accepts mail for the postmaster.
  const bool shows_acceptance = task.recent == nullptr || ShowsAcceptance(task, report);
  std::map<std::string, RecentOutcomes::Attempt> by_host;
  for (size_t i = 0; i < task.recipients.size(); ++i) {
    command::RecipientOutcome& one = *outcome->mutable_recipients(static_cast<int>(i));
    const std::string host =
        task.recent != nullptr && i < report.hosts.size() ? report.hosts[i].address : "";
    by_host[host].delivered += shows_acceptance && one.result() == command::RESULT_DELIVERED;
    if (one.result() != command::RESULT_BOUNCED || task.recipients[i].is_copy) continue;
    const bool is_repeat = task.recipients[i].was_refused_by_avoided_host;
    if (!one.suppression().destination().empty()) {
      by_host[host].unknown += !is_repeat;
    } else if (CountsAgainstHost(task, report.outcomes[i]) && recent.HasOtherHosts(host)) {
      by_host[host].refused_by_host += !is_repeat;
      *one.mutable_suppression() = RefusalByHost(task, i, outcome->ended_us());
    } else {
      continue;
    }
    command::PendingSuppression& pending = *one.mutable_suppression();
    pending.set_next_hop(receiver.next_hop);
    pending.set_is_repeat(is_repeat);
    if (host.empty()) continue;
    pending.set_host(host);
    pending.set_host_name(report.hosts[i].remote);
    pending.set_has_other_hosts(recent.HasOtherHosts(host));
  }
  for (auto& [host, attempt] : by_host) {
    receiver.host = host;
    receiver.has_other_hosts = recent.HasOtherHosts(host);
    attempt.ended_us = outcome->ended_us();
    recent.Add(receiver, EvidenceUser(task.mailer.user, task.mailer.sender), attempt, now);
  }
}

void AddPendingRows(const AttemptTask& task, const AttemptReport& report,
                    command::AttemptOutcome* outcome) {
  const MailOrigin& origin = task.stream->origin;
  // The outcome begins with the attempt's recipients, in their order.
  for (size_t i = 0; i < task.recipients.size(); ++i) {
    const AttemptRecipient& recipient = task.recipients[i];
    command::RecipientOutcome& recorded = *outcome->mutable_recipients(static_cast<int>(i));
    std::optional<PendingCause> cause = FailureCauseOf(recorded, report.outcomes[i]);
    if (recorded.result() == command::RESULT_DELIVERED &&
        task.stream->counted.contains(recipient.index)) {
      cause = command::PendingSuppression::DELIVERED;
    }
    const bool is_unknown = cause == command::PendingSuppression::UNKNOWN_RECIPIENT ||
                            cause == command::PendingSuppression::DOUBTFUL_RECIPIENT;
    const bool is_per_mailing = !is_unknown && cause != command::PendingSuppression::DELIVERED;
    if (!cause || recipient.is_copy || (is_per_mailing && origin.mailing.empty())) continue;
    command::PendingSuppression& pending = *recorded.mutable_suppression();
    pending.set_cause(*cause);
    if (is_unknown) {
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

absl::StatusOr<std::string> WhyStoppedByTable(const SendCheck& check, const CheckedMail& mail,
                                              const smtp::TransactionRecipient& recipient,
                                              const SuppressionRules& rules) {
  HOLDFAST_ASSIGN_OR_RETURN(std::string why, check.WhySuppressed(mail, recipient.mailbox, rules));
  if (!why.empty() || !recipient.orcpt) return why;
  const std::string alias = AliasOfRecipient(rules.policy, recipient.mailbox, *recipient.orcpt);
  if (alias.empty()) return why;
  return check.WhySuppressed(mail, alias, rules);
}

absl::Status LeaveOutByTable(const SendCheck& check, const SuppressionRules& rules,
                             AttemptTask& task) {
  TableAttempt& found = *task.suppression;
  absl::Status status;
  std::erase_if(task.recipients, [&](const AttemptRecipient& one) {
    if (one.is_copy) return false;
    absl::StatusOr<std::string> why = WhyStoppedByTable(check, found.mail, one.recipient, rules);
    status.Update(why.status());
    if (!why.ok() || why->empty()) return false;
    found.suppressed[one.index] = *std::move(why);
    return true;
  });
  return status;
}

}  // namespace

void GroupDuties::StartAdmitted(const std::shared_ptr<AttemptTask>& task, const queue::UnitKey& key,
                                const std::string& failed_already, bool may_start) {
  // It may have waited long, and has permits for the route of that time.
  const auto policy = parts_.policy.Current();
  const bool is_rerouted =
      IsRerouted(*task->policy, *policy, task->destination, task->route_sender()) ||
      !MissedProvider(policy->FirstRouteFor(task->destination, task->mailer.sender),
                      task->providers)
           .empty();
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
  } else if (!failed_already.empty()) {
    FailWithoutAttempt(task, failed_already);
  } else if (const absl::Status routed = parts_.judge.fallbacks().Prepare(*task); !routed.ok()) {
    DeferUnchecked(task, routed);
  } else if (sender_retry_.Prepare(*task)) {
    Launch(task, key);
  } else {
    const UnitViews::View view = task->attempts_before > 0 ? Show(key) : nullptr;
    const auto report = view ? parts_.judge.Prepare(*task, *view) : std::nullopt;
    if (!report) return Launch(task, key);
    // Posted: the gate is still in the middle of Enter().
    parts_.apply.Post([this, task, report] { OnAttemptDone(task, *report); });
  }
}

void GroupDuties::AwaitSuppressionTable(const std::shared_ptr<AttemptTask>& task,
                                        std::function<void(bool)> done) {
  if (parts_.send_check == nullptr) return done(true);
  // The refusals of a primary are judged in node/backup_mx/outage.
  if (task->policy->Hosted(task->destination) == nullptr) {
    task->recent = parts_.send_check->outcomes();
  }
  if (task->stream == nullptr) return done(true);
  const MailOrigin& origin = task->stream->origin;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  parts_.send_check->Await(origin, FindStream(policy->settings(), origin.stream),
                           {task->destination, EvidenceUser(origin.owner, task->mailer.sender)},
                           std::move(done));
}

absl::Status GroupDuties::CheckSuppressionTable(const queue::QueueId& id, AttemptTask& task) const {
  if (task.suppression == nullptr || parts_.send_check == nullptr) return absl::OkStatus();
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  absl::Status status = LeaveOutByTable(*parts_.send_check, {*task.policy, *records}, task);
  if (task.stream == nullptr) return status;
  StreamAttempt& found = *task.stream;
  const StreamSettings* const stream = FindStream(task.policy->settings(), found.origin.stream);
  const std::string sender = CanonicalDomainOf(task.transaction.reverse_path);
  for (AttemptRecipient& one : task.recipients) {
    absl::StatusOr<SendCheck::Verdict> verdict =
        parts_.send_check->Check(found.origin, stream, id, one.recipient.mailbox, sender);
    status.Update(verdict.status());
    if (!verdict.ok()) continue;
    if (verdict->counted) found.counted.insert(one.index);
    one.tokens = std::move(verdict->tokens);
  }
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
  if (task.stream != nullptr) AddPendingRows(task, report, outcome);
  if (parts_.send_check != nullptr) {
    NoteRecentOutcomes(task, report, ReceiverOfTask(task, parts_.next_hops),
                       parts_.clock.SinceBoot(), *parts_.send_check->outcomes(), outcome);
  }
  if (task.suppression == nullptr) return;
  for (const auto& [index, text] : task.suppression->suppressed) {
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
