#include "node/backup_mx/outage/refusal_guard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/backup_mx/hosted/hosted_tables.h"
#include "node/outbound/delivery/failure_classes.h"
#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kDoubtedRetryMax = absl::Minutes(15);

// The row is replicated with the message, so it outlasts restarts and leader changes.
PrimaryDeferral LastDeferralOf(const GuardView& view, const queue::rows::UnitRow& unit,
                               uint32_t recipient) {
  for (const queue::rows::RecipientRow& row : unit.recipients()) {
    if (row.recipient() != recipient || unit.attempts() == 0) continue;
    return ClassifyDeferral(
        smtp::RecordedReply(row.code(), row.enhanced(), row.text(), unit.last_remote()), view.rules,
        row.rule(), row.final_after_us());
  }
  return {};
}

RefusalEvidence EvidenceOf(const GuardView& view, const queue::rows::UnitRow& unit,
                           DeferralKind deferral, absl::Time started) {
  RefusalEvidence evidence{started, view.failed_at, kNotYet};
  if (unit.attempts() == 0) {
    // Something kept it back, such as a backoff on a node that has been restarted since.
    const absl::Time accepted = absl::FromUnixMicros(unit.accepted_us());
    if (started >= accepted + view.times.down_after) {
      evidence.failed_at = std::max(evidence.failed_at, accepted);
    }
    return evidence;
  }
  const absl::Time last = absl::FromUnixMicros(unit.last_started_us());
  if (deferral == DeferralKind::kRefused ||
      (deferral == DeferralKind::kDoubted && view.state.phase != PrimaryPhase::kUp)) {
    evidence.refused_at = last;
  }
  if (deferral == DeferralKind::kUnreachable || deferral == DeferralKind::kBroken) {
    evidence.failed_at = std::max(evidence.failed_at, last);
  }
  return evidence;
}

bool ShowsAMailbox(const std::vector<AttemptRecipient>& recipients, const AttemptReport& report) {
  for (size_t i = 0; i < report.outcomes.size() && i < recipients.size(); ++i) {
    if (report.outcomes[i].outcome != smtp::OutcomeClass::kDelivered) continue;
    if (!IsRoleAddress(recipients[i].recipient.mailbox)) return true;
  }
  return false;
}

bool MayBeDoubted(const GuardView& view, const AttemptRecipient& recipient,
                  const smtp::Answer& answer) {
  return answer.from_remote && answer.meaning.cause != smtp::ReplyCause::kMailboxDisabled &&
         view.is_known(recipient.recipient.mailbox);
}

// When the refusal of a known recipient becomes final; kNotYet if it is now.
absl::Time DoubtEnd(const GuardView& view, const queue::rows::UnitRow& unit,
                    const std::string& address, const PrimaryDeferral& last, absl::Time now) {
  const absl::Time latest = now + view.times.guard;
  if (last.kind != DeferralKind::kRefused && last.kind != DeferralKind::kDoubted) return latest;
  // Other words may be about the sender or this node, which a success of other mail does not test.
  // They are refuted by address, when a probe gets them for that mailbox alone.
  const bool denied = last.cause == smtp::ReplyCause::kNoSuchRecipient;
  const auto refuted = view.state.refuted.find(NameHash(denied ? view.DomainOf(unit) : address));
  if (refuted != view.state.refuted.end() &&
      refuted->second >= absl::FromUnixMicros(unit.last_started_us())) {
    return kNotYet;
  }
  if (last.kind == DeferralKind::kRefused) return latest;
  // The absence of a pause shows nothing if there is no room for one.
  const bool is_over =
      now >= last.doubted_until && view.state.pauses.size() < kGuardDomainPausesMax;
  return is_over ? kNotYet : std::min(last.doubted_until, latest);
}

}  // namespace

void GuardRefusals(const GuardView& view, const queue::rows::UnitRow& unit,
                   const std::vector<AttemptRecipient>& recipients, AttemptFacts* facts) {
  using enum PrimaryDoubt::Kind;
  const AttemptReport& report = facts->report;
  for (size_t i = 0; i < report.outcomes.size() && i < recipients.size(); ++i) {
    if (report.outcomes[i].outcome != smtp::OutcomeClass::kPermanent) continue;
    if (!NeedsGuard(report.outcomes[i])) continue;
    const PrimaryDeferral last = LastDeferralOf(view, unit, recipients[i].index);
    const RefusalEvidence evidence = EvidenceOf(view, unit, last.kind, report.started);
    const bool is_final = IsRefusalFinal(view.state, view.DomainOf(unit), evidence);
    // A name that is missing from DNS, a refused connection or a full disk is not a verdict.
    const bool is_outage = report.outcomes[i].phase <= smtp::Phase::kGreeting ||
                           report.outcomes[i].answer.meaning.IsCertainly(smtp::ReplyCause::kServer);
    const bool doubts = is_final && !ShowsAMailbox(recipients, report) &&
                        MayBeDoubted(view, recipients[i], report.outcomes[i].answer);
    const absl::Time until =
        doubts ? DoubtEnd(view, unit, recipients[i].recipient.mailbox, last, report.ended)
               : kNotYet;
    PrimaryDoubt& doubt = facts->recipients[i].doubt;
    if (is_outage) {
      doubt = {kUnreachable};
    } else if (until != kNotYet) {
      // Each wait is as long as all before it.
      doubt = {.kind = kKnownRecipient,
               .wait = std::clamp(report.ended - (until - view.times.guard),
                                  std::min(kRefusalRecheck, view.times.probe_interval),
                                  kDoubtedRetryMax),
               .until = until};
    } else if (!is_final || !view.current) {
      const bool first = evidence.refused_at == kNotYet;
      const bool is_guarded = report.ended < view.state.guard_until;
      // Only mail that is due can test a pause.
      const bool may_test =
          view.state.PauseFor(view.DomainOf(unit)) != nullptr ||
          (is_guarded && MayBeDoubted(view, recipients[i], report.outcomes[i].answer));
      // A primary that stays undecided must not keep mail for ever.
      doubt = {is_final ? kStateUnknown : kReturning,
               first || may_test ? view.times.probe_interval : absl::ZeroDuration(),
               first || is_guarded};
    }
  }
}

}  // namespace holdfast::node
