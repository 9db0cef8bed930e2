// node/backup_mx/kept/copy_listing.h
// Lists the selected copies of all queue groups, the oldest first. It merges key ranges that are
// each ordered by time, so the cost of a page does not depend on how many copies follow.
// Threads: a pure function.
// Errors:  kInvalidArgument for an invalid token, or as in queue/state/rows.h.
// Limits:  a page examines at most 20,000 copies. It may be short, or empty, although more follows.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "node/backup_mx/kept/mail_selection.h"

namespace holdfast::node {

// An empty `page_token` is the beginning.
absl::StatusOr<admin::KeptListResponse> ListCopies(
    std::span<const queue::TablesReader* const> groups, const MailSelection& selection,
    size_t page_size, std::string_view page_token);

}  // namespace holdfast::node
