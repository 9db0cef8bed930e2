// node/backup_mx/outage/primary_outage.h
// PrimaryOutage describes a primary that is unreachable or down. All commands and the console show
// this text.
// Threads: a value.
#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <optional>
#include <string>

namespace holdfast::node {

struct PrimaryOutage {
  std::string primary;                   // HostedDomain::primary.
  bool is_down = false;                  // It has lasted for `down_after`.
  std::optional<absl::Time> since = {};  // The first failed attempt, if mail waits.
  uint64_t messages = 0;                 // For all its domains.
  std::string reason;                    // The error of that attempt.

  // "the primary [mail.example] is unreachable since 2027-01-15 12:37 UTC; 18 messages wait, and
  // leave when it returns".
  std::string Text() const;
  std::string TextWithReason() const;
};

}  // namespace holdfast::node
