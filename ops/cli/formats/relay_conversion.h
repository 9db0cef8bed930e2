// ops/cli/formats/relay_conversion.h
// Plans how domains move from the policy's relay_domains to the tables of hosted domains.
// Threads: a pure function.
// Errors:  kInvalidArgument, with a message for the operator.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace holdfast::cli {

struct ConvertedDomain {
  std::string name;
  std::string primary;                              // The next hop of its route.
  std::optional<std::set<std::string>> recipients;  // Local parts. Absent: it has no list.
};

struct RelayConversion {
  std::vector<ConvertedDomain> domains;
  std::string policy;               // Without their entries and routes.
  std::vector<std::string> losses;  // What their routes have, and the hosted domains would not.
  std::vector<std::string> notes;
};

// `domains` are in lower case and A-labels.
absl::StatusOr<RelayConversion> PlanRelayConversion(const std::string& policy_text,
                                                    const std::set<std::string>& domains,
                                                    std::string_view profile_name);

}  // namespace holdfast::cli
