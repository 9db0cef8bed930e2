// ops/cli/output/overview_print.h
// Prints the overview for a terminal, with the same content as the dashboard.
// Threads: pure functions.
#pragma once

#include <ostream>
#include <string>

#include "proto/overview.pb.h"

namespace holdfast::cli {

void PrintOverview(const admin::OverviewResponse& overview, std::ostream& out);

// Its sections. The last ends with one line for each destination.
void PrintOverviewQueue(const admin::OverviewResponse& overview, std::ostream& out);
void PrintOverviewNodes(const admin::OverviewResponse& overview, std::ostream& out);
void PrintOverviewDestinations(const admin::OverviewResponse& overview, std::ostream& out);

// What follows "paused until".
std::string PauseEndText(const admin::DestinationLook& destination);

}  // namespace holdfast::cli
