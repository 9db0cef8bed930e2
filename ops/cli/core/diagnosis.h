// ops/cli/core/diagnosis.h
// Runs the checks of `holdfast doctor` and `domain check` and prints their findings, also for other
// commands.
// Threads: the command's own.
#pragma once

#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/core/session.h"
#include "proto/doctor.pb.h"
#include "proto/domains.pb.h"

namespace holdfast::cli {

// Fails the session if a check fails. With `problems`, it omits the checks that passed.
void RunDoctor(const admin::DiagnoseRequest& request, bool problems, Session& session);
// Prints what `holdfast doctor --problems` finds, at the end of a command whose exit code stays.
void PrintDoctorProblems(Session& session);
// The readiness check of those of `domains` that are hosted, after a command has added or changed
// them. It never fails the session: a check that cannot run is an inconclusive finding.
std::vector<admin::DomainReport> CheckReadiness(Session& session,
                                                const std::vector<std::string>& domains);
// As `domain check` does. With `problems`, it omits the checks that passed.
void PrintDomainFindings(const google::protobuf::RepeatedPtrField<admin::DomainFinding>& findings,
                         bool problems, std::ostream& out);
// "example.com. IN MX 20 relay.example.com."
std::string ZoneLine(const admin::DomainRecord& record);
// How `doctor` and `domain check` print a verdict: "FAIL" for "fail".
std::string_view VerdictMark(std::string_view verdict);

}  // namespace holdfast::cli
