// node/program_levels.h
// The feature levels that this program supports. Upgrade tests link stand-ins for older releases,
// which differ from holdfastd only in this value.
#pragma once

#include "node/replication/control/feature_level.h"

namespace holdfast::node {

extern const LevelRange kProgramLevels;

}  // namespace holdfast::node
