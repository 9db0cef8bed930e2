#include "node/runtime/dispatch/forwarded_attempt.h"

#include "node/outbound/bounce/backscatter.h"
#include "queue/state/forwarded_rows.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {

void SetForwardedEnvelope(const command::Envelope& envelope, AttemptTask* task) {
  if (!queue::KeepsSender(envelope)) task->transaction.reverse_path = envelope.srs_sender();
  if (envelope.sender().empty()) return;
  if (envelope.standing() == command::STANDING_STRANGER && envelope.sender_spf() != "pass")
    task->transaction.ret = smtp::DsnReturn::kHeaders;
  for (AttemptRecipient& one : task->recipients) {
    std::optional<smtp::NotifySet>& notify = one.recipient.notify;
    if (DsnRestrictionFor(envelope, one.index, *task->policy) == DsnRestriction::kWithheld) {
      notify = smtp::NotifySet{.never = true};
    } else if (queue::IsPrivateTarget(envelope.recipients(static_cast<int>(one.index)))) {
      notify = smtp::WithoutSuccess(notify);
    }
  }
}

}  // namespace holdfast::node
