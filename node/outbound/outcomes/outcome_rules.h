// node/outbound/outcomes/outcome_rules.h
// Decide() settles what follows from an attempt: which failures are final, when the other
// recipients are due again, and whether they may expire. It applies an ordered list of named rules.
// A recipient belongs to the first rule that claims it; a later rule may still change the wait,
// which all recipients share.
//
// `ops/dev reference` copies the list into docs/guides/refused-mail.md, and tests/outcomes records
// the results.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "node/outbound/outcomes/attempt_facts.h"

namespace holdfast::node {

// In the order in which they are applied.
enum class OutcomeRule : uint8_t {
  kInDoubtAtFirstHop,
  kFallback,
  kReplyRule,
  kOtherAddress,
  kPaused,
  kSuspectedFault,
  kThrottled,
  kPoolAddress,
  kStalledPath,
  kLostTunnel,
  kOwnSetting,
  kConfigurationFault,
  kUnreportedFullMailbox,
  kPrimaryUnreachable,
  kKnownRecipient,
  kPrimaryReturning,
  kPrimaryUnknown,
  kAvoidedHost,
  kOtherHost,
  kKnownDomain,
  kUnconfirmed,
  kUnprovenPath,
  kSecondNode,
  kPathFailure,
  kTemporary,
  kPermanent,
};

// The rules of the guard of a hosted domain's primary.
inline constexpr OutcomeRule kPrimaryRules[] = {
    OutcomeRule::kPrimaryUnreachable, OutcomeRule::kKnownRecipient, OutcomeRule::kPrimaryReturning,
    OutcomeRule::kPrimaryUnknown};
// The rules for a failure that another node may not have.
inline constexpr OutcomeRule kPathRules[] = {OutcomeRule::kOwnSetting, OutcomeRule::kUnconfirmed,
                                             OutcomeRule::kSecondNode, OutcomeRule::kPathFailure};

// Names are stored in rows and shown to programs, so they never change.
std::string_view RuleName(OutcomeRule rule);
std::optional<OutcomeRule> ParseOutcomeRule(std::string_view name);
// "NAME: when it applies; what follows", for operators.
std::string DescribeRule(OutcomeRule rule);
// Its last part: "the mail is bounced".
std::string EffectOfRule(OutcomeRule rule);

struct RecipientRuling {
  std::optional<OutcomeRule> rule;                // Absent: it was delivered, or not attempted.
  absl::Time final_after = absl::InfinitePast();  // The rule's deadline, if it has one.
};

struct AttemptVerdict {
  // To be recorded. Deferred refusals are temporary, and `wait` and `postpones_expiry` are set.
  AttemptReport report;
  std::vector<RecipientRuling> recipients;  // In the order of its outcomes.
  bool moves = false;                       // AttemptFacts::SparesDestination().
  std::optional<command::SourceHistory> history = std::nullopt;  // For the unit's row.
  bool ends_backoff = false;                                     // Of the destination.
};

AttemptVerdict Decide(const AttemptFacts& facts);

}  // namespace holdfast::node
