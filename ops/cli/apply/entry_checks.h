// ops/cli/apply/entry_checks.h
// The rules of node/admin/services for the entries of a cluster file. The admin API cannot check
// these objects without storing them, and a file must be refused before its first change.
// Threads: pure.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/apply/cluster_file.h"

namespace holdfast::cli {

// `content` is that of `file`. Its values get the form that nodes store.
std::vector<node::ConfigProblem> CheckEntries(const ClusterFile& file,
                                              config::ClusterFile& content);

enum class SecretKind {
  kPolicySecret,
  kPassword,
  kStandardWebhook,
  kMailgunWebhook,
  kListmonkWebhook,
  kBasicAuth,
  kAuthority,
};
// What was expected instead of `value`; empty if it is valid.
std::string_view ExpectedSecret(SecretKind kind, std::string_view value);

// The last second of a day such as "2027-11-30".
std::optional<absl::Time> EndOfDay(const std::string& day);

}  // namespace holdfast::cli
