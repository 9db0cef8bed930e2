// queue/state/mailing_status.h
// A mailing or campaign as a whole: the sum of its parts in all queue groups (mailings.h). Each
// group's counts add up by themselves, so the sum does too, however far a replica is behind.
// Threads: any; pure.
// Errors:  as in rows.h.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "queue/state/mailings.h"

namespace holdfast::queue {

// The rows of all queue groups. Index i belongs to queue group i + 1.
using GroupReaders = std::span<const TablesReader* const>;

struct MailingStatus {
  command::MailingDefinition definition;
  // The newest that a group has.
  command::MailingState state;
  // The sum. Receivers and reasons are sorted by size, the largest first.
  rows::MailingStatsRow stats;
  // Groups that take part and have not copied `state` yet. A pause or cancellation is in effect
  // everywhere once this is empty.
  std::vector<GroupId> late_groups;
};

// kNotFound: no group knows the mailing.
absl::StatusOr<MailingStatus> ReadMailingStatus(GroupReaders groups, const QueueId& mailing);

struct FailurePage {
  std::vector<rows::FailureRow> failures;  // The oldest first, and cancelled ones last.
  std::string next_page_token;             // Binary. Empty: that was all.
};
absl::StatusOr<FailurePage> ListFailures(GroupReaders groups, const QueueId& mailing,
                                         size_t page_size, std::string_view page_token = {},
                                         bool with_cancelled = false);

}  // namespace holdfast::queue
