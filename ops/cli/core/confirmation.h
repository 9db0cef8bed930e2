// ops/cli/core/confirmation.h
// Questions before changes that cannot be undone. They are asked only on a terminal.
// Threads: one.
#pragma once

#include <string>
#include <string_view>

#include "ops/cli/core/session.h"

namespace holdfast::cli {

// The default of --reason for calls in which the admin API requires one.
inline constexpr const char* kNoReason = "no reason given";
inline constexpr const char* kUnconfirmed =
    "this cannot be undone; confirm it with --yes, or give a --reason";

// A CLI11 validator for an option that selects mail. If an empty shell variable dropped the
// condition, the command would act on more mail than was meant.
inline std::string RefuseEmptySelector(const std::string& value) {
  return value.empty() ? "the value is empty; leave the option out to drop the condition" : "";
}

inline bool IsStandardInput(std::string_view file) { return file == "-" || file == "/dev/stdin"; }

// The functions below need a `verb` with this flag.
void AddYesFlag(CLI::App* verb);
// Standard input and output are a terminal, and neither --yes nor JSON output was given.
bool ShouldAsk(const Session& session, const CLI::App& verb);
// The same for a command that reads `file`. If that is standard input, the answer comes from the
// controlling terminal.
bool ShouldAskAbout(Session& session, const CLI::App& verb, std::string_view file);
// --yes or --reason was given.
bool IsDeliberate(const CLI::App& verb);

// Asks "`action`?", and restarts --timeout. Any answer but yes is printed as a failure.
bool Confirm(Session& session, std::string_view action,
             std::string_view warning = "This cannot be undone.");
// True if IsDeliberate(). Otherwise it asks, or throws a usage error if it cannot.
bool ConfirmUnlessDeliberate(Session& session, const CLI::App& verb, std::string_view action);

}  // namespace holdfast::cli
