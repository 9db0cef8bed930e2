// ops/cli/commands/kept.h
// The commands for kept copies: `redeliver`, `kept` and `queue export`.
// Threads: one.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <thread>

#include "ops/cli/core/session.h"
#include "proto/kept.grpc.pb.h"

namespace holdfast::cli {

using KeptStub = admin::Kept::Stub;
using SharedSelection = std::shared_ptr<admin::KeptSelection>;

// Adds `redeliver` and `kept`.
void AddKept(CLI::App& app, Session& session);
void AddRedeliver(CLI::App& app, Session& session);
void AddQueueExport(CLI::App& queue, Session& session);

// Adds the options that select copies, except for queue ids. They set the fields of `selection`.
void AddCopyOptions(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection,
                    const char* recipient_names = "--recipient,--to");
void AddCopyIds(CLI::App* verb, const std::shared_ptr<admin::KeptSelection>& selection);
// Selects all domains if the selection names none.
void DefaultToAllDomains(admin::KeptSelection* selection);
// Whether it has conditions that only dead letters meet.
bool HasLetterConditions(const admin::KeptSelection& selection);

void PrintTold(uint64_t told, Session& session);

inline constexpr std::chrono::milliseconds kKeptRetryPause(500);

// For calls that are safe to repeat: they are repeated while leaders change, for up to --timeout.
template <typename Request, typename Response>
bool CallWithRetries(Session& session, Session::Method<KeptStub, Request, Response> method,
                     const Request& request, Response* response) {
  session.AllowSeconds(session.options().timeout_seconds);
  const bool is_local = !session.is_remote();
  while (!session.TimeIsUp() && !(is_local && session.NoNodeRuns())) {
    const grpc::Status status = session.Ask(method, request, response);
    if (status.ok()) return true;
    if (status.error_code() != grpc::StatusCode::UNAVAILABLE &&
        status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) {
      break;
    }
    std::this_thread::sleep_for(kKeptRetryPause);
  }
  // The last try reports the failure.
  session.AllowSeconds(session.options().timeout_seconds);
  return session.Call(method, request, response);
}

}  // namespace holdfast::cli
