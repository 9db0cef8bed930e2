// node/bulk/templates/json_variables.h
// Converts JSON to the variables of a template (smtp/compose/variables.h).
// Threads: pure function.
#pragma once

#include <string>

#include "node/inbound/api/json.h"

namespace holdfast::node {

std::string VariablesOf(const JsonValue& value);

}  // namespace holdfast::node
