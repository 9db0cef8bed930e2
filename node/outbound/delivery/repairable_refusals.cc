#include "node/outbound/delivery/repairable_refusals.h"

#include "base/log.h"
#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/delivery/reply_rules.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kFaultLogInterval = absl::Minutes(1);
constexpr size_t kFaultReplyBytesMax = 300;

}  // namespace

bool IsConfigurationFault(const smtp::ReplyMeaning& meaning, bool passed_spf) {
  return meaning.IsCertainly(smtp::ReplyCause::kRelaying) ||
         meaning.IsCertainly(smtp::ReplyCause::kClientAddress) ||
         (passed_spf && meaning.IsCertainly(smtp::ReplyCause::kSpf));
}

std::optional<AttemptReport> RepairableRefusals::Defer(const AttemptTask& task,
                                                       const command::Envelope& envelope,
                                                       const AttemptReport& report) {
  std::optional<AttemptReport> deferred;
  const PolicySnapshot& policy = *task.policy;
  for (size_t i = 0; i < report.outcomes.size() && i < task.recipients.size(); ++i) {
    if (report.outcomes[i].outcome != smtp::OutcomeClass::kPermanent) continue;
    const smtp::Answer& answer = report.outcomes[i].answer;
    const bool is_fault = IsConfigurationFault(answer.meaning, envelope.sender_spf() == "pass") &&
                          ReplyContextOf(policy, task.destination, envelope.sender()).configured;
    const bool is_unreported =
        answer.meaning.cause == smtp::ReplyCause::kMailboxFull &&
        DsnRestrictionFor(envelope, task.recipients[i].index, policy) == DsnRestriction::kWithheld;
    if (!is_fault && !is_unreported) continue;
    if (is_fault) LogFault(task, report, answer);
    if (!deferred) deferred = report;
    deferred->outcomes[i].outcome = smtp::OutcomeClass::kTemporary;
    deferred->outcomes[i].answer.MakeTemporary();
  }
  return deferred;
}

void RepairableRefusals::LogFault(const AttemptTask& task, const AttemptReport& report,
                                  const smtp::Answer& answer) {
  if (absl::AbsDuration(report.ended - logged_at_) < kFaultLogInterval) return;
  logged_at_ = report.ended;
  const smtp::ReplyExplanation* const known = answer.meaning.explanation;
  Log(LogLevel::kError, "next_hop_refuses_relay",
      {{"destination", task.destination},
       {"remote", report.host.remote},
       {"cause", smtp::ToString(answer.meaning.cause)},
       {"reason", smtp::Printable(answer.ToString(), kFaultReplyBytesMax)},
       {"advice", known == nullptr ? "" : known->advice}});
}

}  // namespace holdfast::node
