// node/runtime/history/search_query.h
// The syntax of the search box and of the arguments of `holdfast trace`:
//
//   jane@big.example subject:"your invoice" status:bounced since:3d quota
//
// Threads: pure functions. Errors: kInvalidArgument names the word, and what was expected.
#pragma once

#include <absl/time/time.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/history.pb.h"

namespace holdfast::node {

// The request with its `query` converted to the other fields.
absl::StatusOr<admin::TraceRequest> ExpandQuery(admin::TraceRequest request, absl::Time now);

// Splits at blanks outside double quotes, and removes the quotes.
std::vector<std::string> SearchWords(std::string_view text);

// "unknown WHAT `word`", with the nearest of `names`, or else all of them.
absl::Status UnknownSearchName(std::string_view what, std::string_view word,
                               const std::vector<std::string>& names);

}  // namespace holdfast::node
