#include "node/runtime/dispatch/sender_retry.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "node/outbound/outcomes/outcome_rules.h"
#include "queue/state/forwarded_rows.h"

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

// The sizes are those of RFC 5321 4.5.3.1. Exim's default configuration refuses the characters.
bool IsUnusualAddress(std::string_view address) {
  constexpr size_t kLocalPartBytes = 64;
  constexpr size_t kMailboxBytes = 254;
  const std::string_view local_part = address.substr(0, address.rfind('@'));
  return local_part.size() > kLocalPartBytes || address.size() > kMailboxBytes ||
         local_part.find_first_of("\"%!/|") != std::string_view::npos;
}

// Many hosts check the sender only at RCPT.
bool MayRefuseSrsSender(const smtp::RecipientOutcome& refusal) {
  const smtp::ReplyMeaning& meaning = refusal.answer.meaning;
  if (refusal.phase < smtp::Phase::kMail) return false;
  return meaning.cause == smtp::ReplyCause::kSender ||
         (refusal.phase <= smtp::Phase::kData && !meaning.certain && !meaning.rule);
}

bool IsPermanentReply(const smtp::RecipientOutcome& one) {
  return one.answer.from_remote && one.answer.code >= 500;
}

bool CallsForOtherSender(const AttemptTask& task, const command::Envelope& envelope,
                         const smtp::RecipientOutcome& one) {
  if (!IsPermanentReply(one)) return false;
  if (task.is_forwarded) {
    return !queue::KeepsSender(envelope) && IsUnusualAddress(envelope.srs_sender()) &&
           MayRefuseSrsSender(one);
  }
  return envelope.is_notice() && !envelope.is_digest() && envelope.sender().empty() &&
         MayRefuseNullSender(task, one) && !OtherDsnSender(task).empty();
}

}  // namespace

bool SenderRetry::Prepare(AttemptTask& task) const {
  if (is_due_.empty()) return false;
  const auto found = is_due_.find({task.queue_id, task.unit});
  if (found == is_due_.end()) return false;
  if (task.is_forwarded) {
    const std::string& srs = task.mailer.sender;
    task.transaction.reverse_path = "postmaster@" + srs.substr(srs.rfind('@') + 1);
    return found->second;
  }
  if (!found->second) return false;
  task.transaction.reverse_path = OtherDsnSender(task);
  return task.replaces_from = !task.transaction.reverse_path.empty();
}

void SenderRetry::OnVerdict(const AttemptTask& task, const command::Envelope& envelope,
                            AttemptVerdict* verdict) {
  AttemptReport& report = verdict->report;
  if (std::ranges::none_of(report.outcomes, IsPermanentReply)) return;
  if (const auto found = is_due_.find({task.queue_id, task.unit}); found != is_due_.end()) {
    found->second &= !task.is_forwarded && !task.replaces_from;
    return;
  }
  if (verdict->moves || is_due_.size() >= kUnitsMax) return;
  for (size_t i = 0; i < report.outcomes.size(); ++i) {
    smtp::RecipientOutcome& refusal = report.outcomes[i];
    if (!CallsForOtherSender(task, envelope, refusal)) continue;
    is_due_[{task.queue_id, task.unit}] = true;
    std::optional<OutcomeRule>& rule = verdict->recipients[i].rule;
    if (rule == OutcomeRule::kPermanent) rule = OutcomeRule::kTemporary;
    refusal.outcome = smtp::OutcomeClass::kTemporary;
    refusal.answer.MakeTemporary();
    // Mail in doubt may have arrived, so it is not repeated early.
    if (!report.HasOutcome(smtp::OutcomeClass::kInDoubt)) report.wait = absl::Microseconds(1);
    report.is_extra = report.postpones_expiry = true;
  }
}

void SenderRetry::OnMessageEnded(const queue::QueueId& id) {
  if (is_due_.empty()) return;
  const std::string text = id.ToString();
  is_due_.erase(is_due_.lower_bound({text, 0}), is_due_.upper_bound({text, UINT32_MAX}));
}

}  // namespace holdfast::node
