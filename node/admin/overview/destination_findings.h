// node/admin/overview/destination_findings.h
// Decides which destinations and next hops need attention. Greylisting does not, nor does one dead
// domain among thousands that work; on a relay with ten messages a day, one stuck message does.
// A failing next hop is reported once, instead of each destination behind it. So is a failure of
// DNS or of the network that stops the mail of all domains.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "node/admin/core/deferral.h"
#include "node/admin/overview/rolling_counts.h"
#include "node/outbound/bounce/withheld_refusals.h"
#include "proto/overview.pb.h"
#include "smtp/protocol/reply_meaning.h"

namespace holdfast::node {

struct DestinationFacts {
  std::string name;
  uint64_t waiting = 0;                          // Queued recipients.
  bool all_held = false;                         // Operators hold all of them.
  absl::Time oldest = absl::InfiniteFuture();    // Ignores held messages.
  MailCounts hour;                               // Within the last hour.
  Deferral deferral;                             // The last one.
  std::string bounce;                            // The most common reply of the hour's bounces.
  absl::Time last_final = absl::InfinitePast();  // The last delivery or rejection.
  std::string next_hop;                          // See NextHopName(); may be empty.
  bool by_mx = false;                            // Its route leads to its own MX hosts.
  std::string held_up;                           // See WaitText::waits_for.
  std::string limit = {};  // The same, if due mail waits for a limit on any node.
  std::string limit_advice = {};
  bool login_refused = false;    // `held_up` says why; reported separately.
  bool primary_is_down = false;  // Of a hosted domain; reported separately.
  absl::Time paused_until = absl::InfinitePast();
  std::string pause_reason;
  bool pause_is_tested = false;
  std::shared_ptr<const std::vector<smtp::ReplyRule>> reply_rules;  // May be null.
};

// Adds the concerns, and at most `destinations_max` destinations, those with problems first.
// `complete_since`: `all` has every destination that has accepted or rejected mail since then.
void SummarizeDestinations(const std::vector<DestinationFacts>& all, absl::Time now,
                           size_t destinations_max, admin::OverviewResponse* response,
                           absl::Time complete_since = absl::InfinitePast());

// Adds a concern for each cause, unless one of `response` quotes its reply already.
void SummarizeRefusals(const std::vector<RefusalCause>& causes, admin::OverviewResponse* response);

// Indexes in `all` of the destinations that would be listed first.
std::vector<size_t> WorstDestinations(const std::vector<DestinationFacts>& all, absl::Time now,
                                      size_t max);

}  // namespace holdfast::node
