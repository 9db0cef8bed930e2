// ops/cli/kept.h
// The commands for kept copies: `redeliver`, `kept` and `queue export`.
// Threads: one.
#pragma once

#include <memory>

#include "ops/cli/session.h"
#include "proto/kept.grpc.pb.h"

namespace holdfast::cli {

// Adds `redeliver` and `kept`.
void AddKept(CLI::App& app, Session& session);
void AddQueueExport(CLI::App& queue, Session& session);

// Adds the options that select copies, except for queue ids. They set the fields of `selection`.
void AddCopyOptions(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection,
                    const char* recipient_names = "--recipient,--to");
void AddCopyIds(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection);
// Selects all domains if the selection names none.
void DefaultToAllDomains(admin::KeptSelection* selection);
// Whether it has conditions that only dead letters meet.
bool HasLetterConditions(const admin::KeptSelection& selection);
// Fails the session for an older node, which would ignore such conditions and select more mail.
bool NodeKnowsDeadLetters(Session& session);

}  // namespace holdfast::cli
