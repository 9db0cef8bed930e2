// node/config/rule_reader.h
// Reads the policy's `rules`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include "node/config/config_text.h"

namespace holdfast::node {

// Null if the policy has none. Comparing the rules with each other takes quadratic time, so it is
// omitted for a policy that is `in_force`: that was checked before its proposal.
std::shared_ptr<const MailRules> ReadMailRules(const ConfigScope& root, bool in_force);

}  // namespace holdfast::node
