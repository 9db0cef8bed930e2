// node/admin/explain/wait_text.h
// Describes what delays mail for a destination: "waits for the rate limit of a.test until ...".
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <optional>
#include <string>

#include "proto/admin.pb.h"
#include "queue/schedule/attempt_permits.h"
#include "queue/schedule/limit_key.h"

namespace holdfast::node {

inline constexpr const char* kAdaptiveLimitAdvice =
    "the limit adapts to the receiver, and rises as mail is accepted";

struct WaitText {
  // "waits for next hop smtp.test:587 until 2027-01-15T08:01:00Z: 451 4.4.1 refused". Empty if
  // nothing delays it.
  std::string text;
  // The same for a table column: "next hop smtp.test:587: 451 4.4.1 refused".
  std::string waits_for;
  // When attempts resume, if that is known. Rounded up to a whole second.
  std::optional<absl::Time> until;
  admin::Delay delay = {};  // The same for programs.
  std::string advice = {};  // For a limit: what changes it.

  // Whether this delays mail beyond `due`.
  bool HoldsUp(absl::Time due, absl::Time now) const {
    return !text.empty() && (until ? due < *until : due <= now);
  }
};

// By destination; those without a delay are omitted.
using Waits = std::map<std::string, WaitText, std::less<>>;

// `now` and `since_boot` are the same moment by both clocks.
WaitText TextOf(const queue::LimitKey& key, const queue::PermitWait& wait, absl::Time now,
                absl::Duration since_boot);

}  // namespace holdfast::node
