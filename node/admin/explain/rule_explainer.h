// node/admin/explain/rule_explainer.h
// Describes what the policy's `rules` would do to a message of a trusted client.
// Threads: pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/config/mail_rules.h"

namespace holdfast::node {

struct RuleExplanation {
  std::vector<std::string> lines;
  bool is_rejected = false;
  smtp::Path recipient;               // The first after all redirects.
  std::optional<std::string> sender;  // After a rewrite.
};

// Without `sender` or the client's address, rules that name them are listed as not evaluated.
RuleExplanation ExplainRules(const PolicySettings& policy, const RuleClient& client,
                             const std::optional<std::string>& sender, const smtp::Path& recipient);

}  // namespace holdfast::node
