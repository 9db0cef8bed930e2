// node/bulk/mailing/filter_changes.h
// Decides whether a mailing can take over what the filters have done to one of its messages.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::node {

// The refusal of a mailing because a filter does `what`, such as "changes the body".
absl::Status UnsupportedFilterAction(std::string_view what);

// The fields that the header section `after` has besides those of `before`, each without its last
// CRLF. Errors: UnsupportedFilterAction(), if a field was changed or removed, or if a new one is a
// signature or not ASCII.
absl::StatusOr<std::vector<std::string>> FieldsAddedByFilters(std::string_view before,
                                                              std::string_view after);

}  // namespace holdfast::node
