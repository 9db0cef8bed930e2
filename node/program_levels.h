// node/program_levels.h
// The feature levels that this program supports. Upgrade tests link a stand-in for the previous
// release, which differs from holdfastd only in this value.
#pragma once

#include "node/replication/control/feature_level.h"

namespace holdfast::node {

extern const LevelRange kProgramLevels;

}  // namespace holdfast::node
