#include "node/common/program_file.h"

#include <sys/stat.h>

namespace holdfast::node {

bool ProgramWasReplaced() {
  struct stat program{};
  return stat("/proc/self/exe", &program) == 0 && program.st_nlink == 0;
}

}  // namespace holdfast::node
