// node/outbound/delivery/postponed_recipients.h
// A rate counts attempts, so under a rate an attempt has one transaction with each host. The
// recipients that need another are postponed to the next attempt.
// Threads: any; they change only their arguments.
#pragma once

#include "node/outbound/delivery/attempt.h"
#include "node/outbound/delivery/host_failover.h"

namespace holdfast::node {

// Call after `failover` has taken the result.
void PostponeUnderRate(const AttemptTask& task, const smtp::TransactionResult& result,
                       HostFailover* failover);

// Leaves an ordinary attempt for the recipients that were offered, which uses no retry step.
void DropPostponed(AttemptTask* task, AttemptReport* report);

}  // namespace holdfast::node
