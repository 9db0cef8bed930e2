// node/config/stream_reader.h
// The part of the policy reader for `streams`. Only for policy_reader.cc.
// Threads: functions without state. Errors: problems at the field's position.
#pragma once

#include <memory>

#include "node/config/config_text.h"
#include "node/config/settings.h"

namespace holdfast::node {

// Never nullptr: the built-in stream is always included.
std::shared_ptr<const Streams> ReadStreams(const ConfigScope& root);

}  // namespace holdfast::node
