// node/backup_mx/readiness/recipient_probes.h
// One node's part of the readiness check: it asks the primary of each domain for a recipient, and
// sends no message. That is an address from the domain's lists or confirmations, or else its
// postmaster. The replies go to nobody but the caller, so they pause, suppress and teach nothing.
// Threads: any that may block; it reads tables.
// Limits:  the domains of one primary and profile share one connection at a time. It returns within
//          kRecipientProbesTime; what is left then is NOT_ASKED.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/outbound/delivery/primary_probe.h"
#include "node/replication/control/policy.h"
#include "proto/readiness.pb.h"

namespace holdfast::node {

class TableReader;

inline constexpr absl::Duration kRecipientProbesTime = absl::Seconds(45);

struct RecipientProbeParts {
  std::shared_ptr<const PolicySnapshot> policy;
  const TableReader& tables;
  const Clock& clock;
  // AttemptRunner::ProbePrimary().
  std::function<void(PrimaryProbeTask, std::function<void(PrimaryProbeReport)>)> probe;
  std::function<bool()> is_stopping;
};

// In the order of the question's domains.
std::vector<readiness::Probe> ProbeRecipients(const RecipientProbeParts& parts,
                                              const readiness::Question& question);

}  // namespace holdfast::node
