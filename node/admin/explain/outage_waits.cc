#include "node/admin/explain/outage_waits.h"

#include <utility>

#include "node/backup_mx/outage/outage_status.h"

namespace holdfast::node {
namespace {

WaitText WaitForPrimary(const PrimaryOutage& outage) {
  WaitText wait;
  wait.text = outage.TextWithReason();
  wait.waits_for = "the return of the primary " + outage.primary;
  if (!outage.reason.empty()) wait.waits_for += ": " + outage.reason;
  wait.advice = "the primary is probed automatically; ETRN causes a probe at once";
  wait.delay.set_kind(admin::Delay::BACKOFF);
  wait.delay.set_subject("the primary " + outage.primary);
  wait.delay.set_reason(outage.reason);
  wait.delay.set_outage(outage.Text());
  return wait;
}

}  // namespace

OutageWaits::OutageWaits(const OutageStatus* status, std::shared_ptr<const PolicySnapshot> policy)
    : status_(status), policy_(std::move(policy)) {}

const WaitText* OutageWaits::Of(std::string_view destination) {
  const HostedDomain* const domain = policy_->Hosted(destination);
  if (status_ == nullptr || domain == nullptr) return nullptr;
  const auto [found, is_new] = by_primary_.try_emplace(domain->primary);
  std::optional<WaitText>& wait = found->second;
  if (is_new) {
    if (const auto outage = status_->OutageOf(domain->primary)) wait = WaitForPrimary(*outage);
  }
  return wait ? &*wait : nullptr;
}

bool YieldsToOutage(const admin::Delay& delay) {
  return delay.kind() != admin::Delay::PAUSE && delay.kind() != admin::Delay::MAILING_PAUSE;
}

}  // namespace holdfast::node
