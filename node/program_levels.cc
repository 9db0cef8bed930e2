#include "node/program_levels.h"

namespace holdfast::node {

#ifdef HOLDFAST_PREVIOUS_LEVELS
const LevelRange kProgramLevels{1, kMinimumLevel};
#else
const LevelRange kProgramLevels = kBuildLevels;
#endif

}  // namespace holdfast::node
