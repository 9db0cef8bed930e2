#include "node/inbound/submit/refusal_reason.h"

#include <algorithm>

namespace holdfast::node {
namespace {

struct Rule {
  int code;
  smtp::EnhancedCode enhanced;
  RefusalReason reason;
};

// Maps our replies to reasons; `code` 0 matches any. The first match applies.
constexpr std::array kRules = {
    Rule{452, {4, 3, 1}, RefusalReason::kNoRoom},
    Rule{0, {4, 3, 0}, RefusalReason::kFailed},
    Rule{0, {4, 4, 2}, RefusalReason::kSilent},
    Rule{452, {4, 5, 3}, RefusalReason::kLimits},
    Rule{450, {4, 7, 0}, RefusalReason::kBadLogin},
    Rule{454, {4, 7, 0}, RefusalReason::kBadLogin},
    Rule{535, {5, 7, 8}, RefusalReason::kBadLogin},
    Rule{0, {4, 7, 0}, RefusalReason::kLimits},
    Rule{0, {4, 7, 1}, RefusalReason::kLimits},
    Rule{550, {5, 1, 1}, RefusalReason::kUnknownRecipient},
    Rule{552, {5, 3, 4}, RefusalReason::kTooLarge},
    Rule{451, {4, 4, 6}, RefusalReason::kLoop},
    Rule{554, {5, 4, 6}, RefusalReason::kLoop},
    Rule{0, {5, 6, 0}, RefusalReason::kContent},
    Rule{530, {5, 7, 0}, RefusalReason::kNotAllowed},
    Rule{554, {5, 7, 0}, RefusalReason::kNotAllowed},
    Rule{0, {5, 7, 1}, RefusalReason::kNotAllowed},
    Rule{0, {4, 1, 8}, RefusalReason::kNotAllowed},
    Rule{0, {5, 1, 8}, RefusalReason::kNotAllowed},
    Rule{0, {4, 4, 3}, RefusalReason::kNotAllowed},
    Rule{0, {4, 7, 25}, RefusalReason::kNotAllowed},
    Rule{0, {5, 7, 25}, RefusalReason::kNotAllowed},
    Rule{0, {4, 7, 27}, RefusalReason::kNotAllowed},
    Rule{0, {5, 7, 27}, RefusalReason::kNotAllowed},
    Rule{538, {5, 7, 11}, RefusalReason::kNotAllowed},
};

}  // namespace

RefusalReason ReasonOf(const smtp::Reply& reply, const RefusingNode& node) {
  if (reply.enhanced() == smtp::EnhancedCode{4, 3, 2}) {
    if (!node.has_majority) return RefusalReason::kNoMajority;
    // On a ready node, the cause is its connection limit.
    return node.ready ? RefusalReason::kLimits : RefusalReason::kNotReady;
  }
  const auto* const rule = std::find_if(kRules.begin(), kRules.end(), [&reply](const Rule& one) {
    return reply.enhanced() == one.enhanced && (one.code == 0 || one.code == reply.code());
  });
  return rule == kRules.end() ? RefusalReason::kSyntax : rule->reason;
}

}  // namespace holdfast::node
