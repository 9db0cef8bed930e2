// ops/cli/setup/run_program.h
// Runs a local program and waits for it. Its standard error is passed through.
// Threads: any.
// Errors:  kUnavailable, with the command line: it could not be started, or did not exit with 0.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::cli {

enum class ProgramOutput { kDiscarded, kToErrors, kPassedThrough };

// `words`: the program, which is looked for in PATH, and its arguments.
absl::Status RunProgram(std::vector<std::string> words,
                        ProgramOutput output = ProgramOutput::kDiscarded);

// The same with `input` as its standard input; returns its standard output. Neither is written to
// a disk.
absl::StatusOr<std::string> RunFilter(std::vector<std::string> words, std::string_view input);

}  // namespace holdfast::cli
