// node/outbound/delivery/avoided_hosts.h
// What an attempt does about a host that refuses everybody (suppression/mass_failure.h).
// A host is *avoided* while a pause record says so, and *suspected* for the seconds in which this
// node awaits that verdict. Nothing happens for a task without `recent`.
// Threads: any.
#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "node/outbound/delivery/attempt.h"

namespace holdfast::node {

// As in Receiver::host.
std::string HostAddress(const smtp::Endpoint& endpoint);

// Moves avoided and suspected hosts to the end. As a trial, an avoided host that DNS has put first
// keeps its place about once a minute. Also notes for each host whether there are others.
void PutAvoidedHostsLast(const AttemptTask& task, const Clock& clock,
                         std::vector<smtp::NextHop>* hops);

// Recipients that such a host calls unknown, or refuses in unrecognized words, go on to the next
// host. If there is none, they stay queued. Notes that in `report`, with the time of their retry.
void DistrustAvoidedHost(const AttemptTask& task, const Clock& clock,
                         smtp::TransactionResult* result, AttemptReport* report);

}  // namespace holdfast::node
