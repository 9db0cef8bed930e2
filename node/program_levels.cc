#include "node/program_levels.h"

namespace holdfast::node {

#ifdef HOLDFAST_LEVEL_MAX_OF_TEST
const LevelRange kProgramLevels{1, HOLDFAST_LEVEL_MAX_OF_TEST};
#else
const LevelRange kProgramLevels = kBuildLevels;
#endif

}  // namespace holdfast::node
