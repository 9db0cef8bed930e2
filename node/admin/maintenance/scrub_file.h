// node/admin/maintenance/scrub_file.h
// The file `scrub` in the data directory keeps a scrub's schedule, position and findings across
// restarts: the line "1 CRC-32C", then an admin::NodeScrub.
// Threads: functions. Pure.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>

#include "base/strong_id.h"
#include "proto/maintenance.pb.h"

namespace holdfast::node {

std::string EncodeScrubFile(const admin::NodeScrub& scrub);

// The state at startup. Without a file, the first scrub is due within a day, at an hour that
// depends on the node; with a damaged file, now. It is never due later than `interval` from now.
admin::NodeScrub ScrubAtStartup(const std::optional<std::string>& file, NodeId node, absl::Time now,
                                absl::Duration interval);

}  // namespace holdfast::node
