// node/runtime/history/event_run.h
// A run is a sequence of one queue group's events in log order, written and read together: the
// bytes of a history::EventRun. One event can be read without parsing the others.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/history_rows.pb.h"

namespace holdfast::node {

void AppendEvent(const history::LoggedEvent& event, std::string* run);

// Visits the events of entries first..last until `visit` returns false. kDataLoss: malformed run.
// Events whose bytes do not contain `needle` are skipped without being parsed.
absl::Status VisitEvents(std::string_view run, uint64_t first, uint64_t last,
                         const std::function<bool(history::LoggedEvent)>& visit,
                         std::string_view needle = "");

// Visits the events in whose bytes FindNeedle() finds one of `needles`, and parses no others.
absl::Status VisitEventsWith(std::string_view run, const std::vector<std::string>& needles,
                             const std::function<void(const admin::MailEvent&)>& visit);

// The log index of the first event.
absl::StatusOr<uint64_t> FirstEntryOf(std::string_view run);

}  // namespace holdfast::node
