#include "node/runtime/dispatch/null_sender_retry.h"

#include "node/outbound/outcomes/outcome_rules.h"

namespace holdfast::node {
namespace {

// Empty: there is none, or it has another route, for which the attempt has no permits.
std::string OtherDsnSender(const AttemptTask& task) {
  const PolicySnapshot& policy = *task.policy;
  const std::string sender =
      policy.settings().report_sender.value_or(policy.settings().postmaster_address);
  const bool has_same_route =
      &policy.RouteFor(task.destination, sender) == &policy.RouteFor(task.destination, "");
  return has_same_route ? sender : "";
}

bool MayRefuseNullSender(const AttemptTask& task, const smtp::RecipientOutcome& refusal) {
  using enum smtp::ReplyCause;
  const smtp::ReplyCause cause = refusal.answer.meaning.cause;
  if (refusal.phase < smtp::Phase::kMail) return false;
  if (cause == kSender) return true;
  // An MX host may refuse a DSN because its user never sent the original.
  if (task.policy->RouteFor(task.destination, "").kind == NextHopKind::kMx &&
      refusal.phase != smtp::Phase::kMail)
    return false;
  return cause == kUnknown || cause == kPolicy || cause == kSenderDomain || cause == kSpf ||
         cause == kAccount;
}

}  // namespace

bool NullSenderRetry::Prepare(AttemptTask& task) const {
  const auto found = is_due_.find(task.queue_id);
  if (found == is_due_.end() || !found->second) return false;
  task.transaction.reverse_path = OtherDsnSender(task);
  return task.replaces_from = !task.transaction.reverse_path.empty();
}

void NullSenderRetry::OnVerdict(const AttemptTask& task, const command::Envelope& envelope,
                                AttemptVerdict* verdict) {
  AttemptReport& report = verdict->report;
  if (!envelope.is_notice() || envelope.is_digest() || !envelope.sender().empty() ||
      report.outcomes.size() != 1)
    return;
  smtp::RecipientOutcome& refusal = report.outcomes.front();
  if (!refusal.answer.from_remote || refusal.answer.code < 500) return;
  if (const auto found = is_due_.find(task.queue_id); found != is_due_.end()) {
    found->second &= !task.replaces_from;
    return;
  }
  if (verdict->moves || is_due_.size() >= kMessagesMax || !MayRefuseNullSender(task, refusal) ||
      OtherDsnSender(task).empty())
    return;
  is_due_.emplace(task.queue_id, true);
  std::optional<OutcomeRule>& rule = verdict->recipients.front().rule;
  if (rule == OutcomeRule::kPermanent) rule = OutcomeRule::kTemporary;
  refusal.outcome = smtp::OutcomeClass::kTemporary;
  refusal.answer.MakeTemporary();
  report.wait = absl::Microseconds(1);
  report.is_extra = report.postpones_expiry = true;
}

}  // namespace holdfast::node
