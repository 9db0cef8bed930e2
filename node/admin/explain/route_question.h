// node/admin/explain/route_question.h
// Parses the destination and sender of an explain or route test request.
// Threads: pure functions. Errors: kInvalidArgument, with what to write instead.
#pragma once

#include <optional>
#include <string>

#include "base/status.h"

namespace holdfast::node {

// The routing key of a domain, of an address, or of an address literal.
absl::StatusOr<std::string> ReadDestination(const std::string& text);
// An address, or empty for "<>"; nullopt if no sender was given.
absl::StatusOr<std::optional<std::string>> ReadSender(const std::string& text);

}  // namespace holdfast::node
