// ops/cli/core/policy_changes.h
// Prints the settings that a change of the policy adds or removes.
// Threads: the command's own.
#pragma once

#include <ostream>
#include <string_view>

#include "ops/cli/core/session.h"
#include "ops/cli/formats/config_settings.h"

namespace holdfast::cli {

// Prints nothing if there are no settings, and only the first ones if there are many.
void PrintSettings(std::ostream& out, std::string_view title, const ConfigSettings& settings);

// Prints the settings that the policy `before` has and `after` lacks.
void NoteRemovedSettings(Session& session, std::string_view before, std::string_view after,
                         std::string_view sort = "note");

}  // namespace holdfast::cli
