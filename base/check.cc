#include "base/check.h"

#include <unistd.h>

#include <cstdlib>

#include "base/log_writer.h"

namespace holdfast {

CheckFailure::CheckFailure(const char* file, int line, const char* condition) {
  text_ << file << ":" << line << ": check failed: " << condition << " ";
}

CheckFailure::~CheckFailure() {
  FinishLog(text_.str() + "\n");
  std::abort();
}

void DieOfEnvironment(const char* message) {
  FinishLog(std::string("fatal: ") + message + "\n");
  _exit(1);
}

}  // namespace holdfast
