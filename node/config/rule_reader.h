// node/config/rule_reader.h
// Reads the policy's `rules`. Private to this directory.
// Threads: thread-compatible.
#pragma once

#include <memory>

#include "node/config/config_text.h"

namespace holdfast::node {

// Null if the policy has none.
std::shared_ptr<const MailRules> ReadMailRules(const ConfigScope& root);

}  // namespace holdfast::node
