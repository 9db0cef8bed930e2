// node/replication/control/kept_policies.h
// Cached MTA-STS policies are replicated by SetRecords commands under a reserved kind. A command
// has either policies or records. Their rows are stored apart from the records, because they are
// numerous and short-lived, and are neither audited nor backed up. The last write wins, so
// `expected_version` is ignored.
// Threads: constants.
#pragma once

#include <string_view>

namespace holdfast::node {

inline constexpr std::string_view kKeptPolicyKind = "mta-sts";

}  // namespace holdfast::node
