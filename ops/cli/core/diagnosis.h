// ops/cli/core/diagnosis.h
// Runs the checks of `holdfast doctor` and prints their findings, also for other commands.
// Threads: the command's own.
#pragma once

#include <string_view>

#include "ops/cli/core/session.h"
#include "proto/doctor.pb.h"

namespace holdfast::cli {

// Fails the session if a check fails. With `problems`, it omits the checks that passed.
void RunDoctor(const admin::DiagnoseRequest& request, bool problems, Session& session);
// Prints what `holdfast doctor --problems` finds, at the end of a command whose exit code stays.
void PrintDoctorProblems(Session& session);
// How `doctor` and `domain check` print a verdict: "FAIL" for "fail".
std::string_view VerdictMark(std::string_view verdict);

}  // namespace holdfast::cli
