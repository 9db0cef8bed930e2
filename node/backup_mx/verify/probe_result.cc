#include "node/backup_mx/verify/probe_result.h"

#include "node/outbound/delivery/failure_classes.h"
#include "node/outbound/delivery/primary_probe.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {
namespace {

AddressResult::Kind JudgeRcptReply(const smtp::RecipientOutcome& outcome) {
  using enum AddressResult::Kind;
  const smtp::Answer& answer = outcome.answer;
  if (!answer.from_remote || outcome.phase != smtp::Phase::kRcpt) return kUndecided;
  if (answer.code / 100 == 2) return kAccepted;
  if (outcome.outcome != smtp::OutcomeClass::kPermanent) return kUndecided;
  return answer.meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient) ? kNoSuchAddress
                                                                        : kRejected;
}

// The first recipient's outcome shows whether the primary could accept any mail now.
bool ShowsOutage(const smtp::RecipientOutcome& first) {
  if (first.outcome != smtp::OutcomeClass::kTemporary) return false;
  if (!first.answer.from_remote) return first.about == smtp::About::kSession;
  return first.phase < smtp::Phase::kRcpt || first.about == smtp::About::kHost ||
         first.answer.meaning.cause == smtp::ReplyCause::kServer;
}

}  // namespace

RcptProbeResult JudgeProbe(const std::vector<smtp::RecipientOutcome>& outcomes,
                           const std::string& failure) {
  using enum RcptProbeResult::Kind;
  if (outcomes.empty()) return {kAway, failure.empty() ? "no reply to MAIL or RCPT" : failure, {}};
  if (ShowsOutage(outcomes.front())) return {kAway, outcomes.front().answer.ToString(), {}};
  RcptProbeResult result{kAnswered, "", {}};
  for (const smtp::RecipientOutcome& outcome : outcomes) {
    const bool refuses_probe = RefusesProbeSender(outcome) ||
                               IsConfigurationFault(outcome.answer.meaning, /*passed_spf=*/false);
    result.addresses.push_back({JudgeRcptReply(outcome), outcome.answer.ToString(), refuses_probe});
  }
  return result;
}

RcptProbeResult JudgeProbe(const PrimaryProbeReport& report) {
  // Anyone can make up subdomains, so one that does not exist is no outage.
  if (report.has_no_host) {
    return {RcptProbeResult::Kind::kAnswered,
            "",
            {{AddressResult::Kind::kNoSuchAddress, report.failure}}};
  }
  RcptProbeResult result = JudgeProbe(report.recipients, report.failure);
  result.by_backup = report.by_backup;
  return result;
}

}  // namespace holdfast::node
