// ops/cli/kept.h
// The commands for kept copies: `redeliver`, `kept` and `queue export`.
// Threads: one.
#pragma once

#include <memory>

#include "ops/cli/session.h"
#include "proto/kept.grpc.pb.h"

namespace holdfast::cli {

// Adds all three. `app` must have the command `queue` already.
void AddKept(CLI::App& app, Session& session);
void AddQueueExport(CLI::App& queue, Session& session);

// Adds --since and --until, which set the fields of `selection`.
void AddTimeOptions(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection);

}  // namespace holdfast::cli
