#include "node/backup_mx/outage/refusal_guard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "smtp/protocol/reply.h"

namespace holdfast::node {
namespace {

// Leaves room for the remark in the stored text.
constexpr size_t kGuardedReplyBytesMax = 800;

// The row is replicated with the message, so it outlasts restarts and leader changes.
RefusalEvidence EvidenceOf(const GuardView& view, const queue::rows::UnitRow& unit,
                           uint32_t recipient, absl::Time started) {
  RefusalEvidence evidence{started, view.failed_at, kNotYet};
  if (unit.attempts() == 0) {
    // Something kept it back, such as a backoff on a node that has been restarted since.
    const absl::Time accepted = absl::FromUnixMicros(unit.accepted_us());
    if (started >= accepted + view.times.down_after) {
      evidence.failed_at = std::max(evidence.failed_at, accepted);
    }
    return evidence;
  }
  for (const queue::rows::RecipientRow& row : unit.recipients()) {
    if (row.recipient() != recipient) continue;
    const absl::Time last = absl::FromUnixMicros(unit.last_started_us());
    const smtp::ReplyFacts reply =
        smtp::RecordedReply(row.code(), row.enhanced(), row.text(), unit.last_remote());
    const DeferralKind deferral = ClassifyDeferral(reply, view.rules).kind;
    if (deferral == DeferralKind::kRefused) evidence.refused_at = last;
    if (deferral == DeferralKind::kUnreachable || deferral == DeferralKind::kBroken) {
      evidence.failed_at = std::max(evidence.failed_at, last);
    }
  }
  return evidence;
}

// Whether a primary that has lost its mailboxes or its configuration could explain the refusal.
bool NeedsGuard(const smtp::RecipientOutcome& refused) {
  if (!refused.answer.from_remote || refused.phase < smtp::Phase::kMail) return true;
  const smtp::ReplyCause cause = refused.answer.meaning.cause;
  if (refused.phase <= smtp::Phase::kRcpt) return !IsOrdinaryRefusal(cause);
  // A recipient that passed RCPT exists, unless the reply says otherwise.
  return cause == smtp::ReplyCause::kNoSuchRecipient || cause == smtp::ReplyCause::kServer;
}

void AddGuardRemark(smtp::Answer* answer) {
  std::string text;
  for (const std::string& line : answer->lines) {
    if (!text.empty()) text += " / ";
    text += line;
  }
  answer->lines = {smtp::Printable(text, kGuardedReplyBytesMax), std::string(kGuardRemark)};
}

}  // namespace

std::optional<AttemptReport> GuardRefusals(const GuardView& view, const queue::rows::UnitRow& unit,
                                           const std::vector<AttemptRecipient>& recipients,
                                           const AttemptReport& report) {
  std::optional<AttemptReport> guarded;
  for (size_t i = 0; i < report.outcomes.size() && i < recipients.size(); ++i) {
    if (report.outcomes[i].outcome != smtp::OutcomeClass::kPermanent) continue;
    if (!NeedsGuard(report.outcomes[i])) continue;
    const RefusalEvidence evidence = EvidenceOf(view, unit, recipients[i].index, report.started);
    const bool is_final = IsRefusalFinal(view.state, unit.destination(), evidence);
    // A name that is missing from DNS, or a refused connection, is an outage and not a verdict.
    const bool is_outage = report.outcomes[i].phase <= smtp::Phase::kGreeting;
    if (is_final && view.current && !is_outage) continue;
    if (!guarded) guarded = report;
    smtp::RecipientOutcome& outcome = guarded->outcomes[i];
    outcome.outcome = smtp::OutcomeClass::kTemporary;
    outcome.answer.MakeTemporary();
    if (is_outage) continue;
    // The remark would make the leader start a guard for which there is no reason.
    if (!is_final) AddGuardRemark(&outcome.answer);
    const bool first = evidence.refused_at == kNotYet;
    if (first) guarded->wait = view.times.probe_interval;
    // A primary that stays undecided must not keep mail for ever.
    if (first || report.ended < view.state.guard_until) guarded->postpones_expiry = true;
  }
  return guarded;
}

}  // namespace holdfast::node
