// node/admin/overview/standing_concerns.h
// Concerns other than nodes and destinations: pauses, held and in-doubt mail, and the warnings of
// `holdfast status`.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "node/replication/control/pauses.h"
#include "proto/admin.pb.h"
#include "proto/overview.pb.h"

namespace holdfast::node {

// `waiting`: the queued recipients that the pause is known to cover.
admin::Concern ConcernOf(const Pause& pause, uint64_t waiting, absl::Time now);

// Takes the command from a warning such as "... See `holdfast dkim check a.test`". The command's
// last argument becomes the subject; without one, `subject` does.
admin::Concern ConcernOf(std::string_view warning, std::string_view subject, admin::Mood mood);

// One concern for each node whose deliveries stall or break.
void SummarizePathFaults(const Pauses& pauses, absl::Time now, admin::OverviewResponse* response);

// Messages that are held, and recipients in doubt.
void SummarizeHeldMail(const admin::QueueCounts& queue, admin::OverviewResponse* response);

// The warnings that the other nodes sent in their status heartbeats.
void SummarizePeerWarnings(const admin::ClusterStatusResponse& cluster,
                           admin::OverviewResponse* response);

// Sorts the concerns by severity. If the first is more severe than the headline, the response gets
// its mood, and the headline names it.
void RankConcerns(admin::OverviewResponse* response);

}  // namespace holdfast::node
