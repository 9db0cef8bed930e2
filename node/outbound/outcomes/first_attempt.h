// node/outbound/outcomes/first_attempt.h
// Judges an imagined first attempt with the code that judges real ones, for `explain --reply`.
// Threads: any.
#pragma once

#include "node/outbound/outcomes/outcome_rules.h"
#include "node/replication/env/node_env.h"

namespace holdfast::node {

struct FirstRuling {
  OutcomeRule rule;
  bool can_bounce = false;  // Now, or when the evidence is there.
};

// Assumes signed mail of a trusted client, no earlier evidence, an address for each node, and that
// the probes of other nodes fail too. It changes nothing.
FirstRuling JudgeFirstAttempt(const NodeEnv& env, const RouteSettings& route,
                              const smtp::RecipientOutcome& failure);

}  // namespace holdfast::node
