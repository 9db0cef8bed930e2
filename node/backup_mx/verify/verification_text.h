// node/backup_mx/verify/verification_text.h
// The SMTP reply for a decision of recipient verification, and its explanation for operators. The
// client is never told the primary's own words.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/backup_mx/hosted/hosted_hooks.h"
#include "node/backup_mx/verify/verification_core.h"

namespace holdfast::node {

inline constexpr char kImportHint[] = " Load a list with `holdfast recipients import`.";

// The hourly limit of a domain's unverified recipients, as it applied to RcptBasis::kPrimaryAway.
struct UnverifiedUse {
  enum class Result { kAllowed, kExceeded, kUnknown };
  Result result = Result::kAllowed;
  uint64_t used = 0;
  uint32_t limit = 0;
};

// `decision` is not RcptBasis::kProbe. `explain`: fill the verdict's steps.
RecipientVerdict VerdictOf(const VerificationFacts& domain, const RcptDecision& decision,
                           const UnverifiedUse& unverified, bool explain);

// What an operator should know about verification for this domain.
std::vector<std::string> VerificationNotes(const VerificationFacts& domain, uint64_t confirmed,
                                           bool has_list);

}  // namespace holdfast::node
