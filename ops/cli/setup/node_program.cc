#include "ops/cli/setup/node_program.h"

#include <filesystem>

#include "ops/cli/setup/run_program.h"

namespace holdfast::cli {

std::string NodeProgram() {
  std::error_code error;
  const std::filesystem::path here =
      std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  // In an installation prefix, or in a build directory.
  for (const char* const place : {"../sbin/holdfastd", "../../node/holdfastd"}) {
    const std::filesystem::path path = (here / place).lexically_normal();
    if (std::filesystem::exists(path, error)) return path.string();
  }
  return "holdfastd";
}

bool IsNodeFileRight(const std::string& config) {
  return RunProgram({NodeProgram(), "--config", config, "--check"}).ok();
}

std::string ReadStoredSettings(const std::string& data_dir) {
  return RunFilter({NodeProgram(), "stored-settings", "--data", data_dir}, "").value_or("");
}

}  // namespace holdfast::cli
