#include "node/runtime/dispatch/attempt_judge.h"

#include <algorithm>

#include "node/backup_mx/outage/outage_service.h"
#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/bounce/expiry.h"
#include "node/outbound/delivery/attempt_finding.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/limits/pause_lookup.h"
#include "node/outbound/paths/source_assignment.h"
#include "node/outbound/paths/stall_monitor.h"

namespace holdfast::node {

AttemptJudge::AttemptJudge(const Parts& parts)
    : parts_(parts),
      path_of_(
          [&sources = parts.sources](const AttemptTask& task) { return sources.PathOf(task); }),
      evidence_({parts, path_of_, parts.retry,
                 std::bind_front(&RouteFallbacks::Divert, &parts.fallbacks)}),
      refusals_(parts, path_of_, parts.successes,
                std::bind_front(&PathEvidence::IsPremature, &evidence_)),
      trials_(parts, parts.next_hops, path_of_),
      users_(parts) {}

std::optional<AttemptReport> AttemptJudge::Prepare(AttemptTask& task,
                                                   const queue::MessageView& message) {
  if (task.tests_first_hop || trials_.IsTrial(task.attempt_id)) return std::nullopt;
  const queue::rows::UnitRow& unit = message.units[task.unit].row;
  const auto is_suspected = [](const queue::rows::RecipientRow& row) {
    return row.rule() == RuleName(OutcomeRule::kSuspectedFault);
  };
  const absl::Time suspected_until =
      std::ranges::any_of(unit.recipients(), is_suspected)
          ? refusals_.SuspectedUntil(task, absl::FromUnixMicros(unit.last_started_us()))
          : absl::InfinitePast();
  return unproven_.Prepare(task, unit, IsExpired(task, message, parts_.clock.Now()),
                           suspected_until);
}

void AttemptJudge::OnRecorded(const queue::AttemptRecorded& attempt,
                              const queue::RecipientFinal& recipient) {
  parts_.fallbacks.OnRecorded(attempt, recipient.message.sender);
  parts_.stalls.OnRecorded(attempt, recipient.message.bytes);
  evidence_.OnRecorded(attempt, recipient);
}

void AttemptJudge::OnAsked(const queue::AttemptsAsked& asked) {
  trials_.Hasten(asked.destination);
  unproven_.Release(asked.key);
}

AttemptFacts AttemptJudge::Observe(const AttemptTask& task, const AttemptReport& report) {
  if (report.broken_at) parts_.sources.NoteEndpoint(report.broken_at->hop.endpoint.address);
  if (const auto ip = smtp::IpAddress::Parse(report.host.local)) parts_.sources.NoteEndpoint(*ip);
  trials_.OnDone(task, report);
  if (report.login_failed) parts_.connect_faults.OnLoginFailed(task, report.not_sent_reason);
  AttemptFacts facts(report);
  if (report.is_replayed) return facts;
  const queue::ThrottleVerdict* const throttling = task.throttling();
  if (throttling != nullptr) facts.throttle_wait = throttling->wait;
  if (report.HasOutcome(smtp::OutcomeClass::kDelivered)) {
    evidence_.OnDelivery(task, report);
  } else if (const Pause* const pause = PauseOf(*task.policy, parts_.next_hops, task.destination,
                                                &task.mailer, report.ended)) {
    parts_.fallbacks.OnPaused(*pause, task.destination, task.mailer.sender);
  }
  // A later failure of forwarded mail may be due to its content.
  const auto is_before_content = [](const auto& one) { return one.phase <= smtp::Phase::kData; };
  if (!task.is_forwarded || report.destination_failed ||
      std::ranges::all_of(report.outcomes, is_before_content) ||
      report.HasOutcome(smtp::OutcomeClass::kDelivered))
    parts_.fallbacks.Observe(task, &facts);
  const bool is_surplus =
      throttling != nullptr && throttling->kind == queue::Throttling::kConnections;
  if (!facts.has_switched_route && !is_surplus) facts.wide = refusals_.Observe(task, report);
  if (task.source) facts.source = parts_.sources.Observe(task, report, facts.wide.has_value());
  facts.source.is_stalled = parts_.stalls.OnAttempt(task, report);
  facts.source.tunnel_failed = task.source && FindUnanswered(report) != nullptr &&
                               parts_.sources.TunnelFailed(*task.source, report.started);
  return facts;
}

bool AttemptJudge::IsExpired(const AttemptTask& task, const queue::MessageView& message,
                             absl::Time now) const {
  return now >= ExpiryOf(message, task.destination, *parts_.policy.Current(), parts_.next_hops);
}

void AttemptJudge::AddNodeFacts(const AttemptTask& task, const queue::MessageView& message,
                                AttemptFacts* facts) {
  const AttemptReport& report = facts->report;
  const smtp::RecipientOutcome* refuted = nullptr;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    const auto failure = PathFailureOf(report.outcomes[i], task);
    if (!failure || !failure->permanent) continue;
    facts->is_known_domain =
        parts_.successes.Last({.domain = task.destination}) > report.ended - kKnownDomainTime;
    const auto& unconfirmed = facts->recipients[i].unconfirmed =
        confirmation_.Of(task, *failure, facts->is_known_domain);
    if (unconfirmed && unconfirmed->is_refuted) refuted = &report.outcomes[i];
  }
  if (report.HasOutcome(smtp::OutcomeClass::kPermanent)) {
    for (const queue::rows::RecipientRow& row : message.units[task.unit].row.recipients()) {
      if (row.rule() != RuleName(OutcomeRule::kKnownDomain)) continue;
      facts->domain_awaited_until = absl::FromUnixMicros(row.final_after_us());
    }
  }
  if (facts->SparesDestination()) return;
  if (facts->throttle_wait && task.throttling() && !task.throttling()->may_be_path_failure) return;
  const absl::Duration wait = parts_.connect_faults.OnAttempt(
      task, report, refuted, [&] { return IsExpired(task, message, report.ended); });
  if (wait > absl::ZeroDuration()) facts->expiry_delay = {wait};
}

AttemptVerdict AttemptJudge::Judge(const AttemptTask& task, const queue::MessageView& message,
                                   AttemptFacts facts) {
  const PolicySnapshot& policy = *task.policy;
  const command::Envelope& envelope = message.row.envelope();
  AddRouteFacts(task, &facts);
  facts.passed_spf = envelope.sender_spf() == "pass";
  for (size_t i = 0; i < facts.recipients.size(); ++i) {
    facts.recipients[i].dsn_withheld =
        DsnRestrictionFor(envelope, task.recipients[i].index, policy) == DsnRestriction::kWithheld;
  }
  const bool is_new = !facts.report.is_replayed;
  if (is_new) {
    unproven_.AddFacts(task, message.units[task.unit].row, &facts);
    if (!facts.SparesDestination() && parts_.outages != nullptr)
      parts_.outages->AddDoubts(task, message, &facts);
    AddNodeFacts(task, message, &facts);
  }
  AttemptVerdict verdict = Decide(facts);

  // Only deferred mail expires, so this fact depends on all the others.
  const bool was_delayed = task.source && task.source->history.unanswered_us() != 0;
  if ((was_delayed || FindUnanswered(facts.report) != nullptr) &&
      IsExpired(task, message, facts.report.ended)) {
    facts.expiry_delay = parts_.stalls.DelayExpiry(task, verdict);
    if (facts.expiry_delay) verdict = Decide(facts);
  }
  unproven_.OnVerdict(task, facts, verdict);
  if (is_new && !task.is_forwarded) evidence_.OnVerdict(task, facts, verdict);
  if (is_new && !facts.fallback_wait) refusals_.OnVerdict(task, facts, verdict);
  users_.Hear(task, verdict.report);
  if (parts_.outages != nullptr) parts_.outages->OnVerdict(verdict);
  return verdict;
}

}  // namespace holdfast::node
