#include "ops/cli/setup/run_program.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/text.h"

namespace holdfast::cli {

absl::Status RunProgram(std::vector<std::string> words, ProgramOutput output) {
  std::vector<char*> arguments;
  const std::string line = format("{}", fmt::join(words, " "));
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  pid_t child = 0;
  posix_spawn_file_actions_t streams;
  posix_spawn_file_actions_init(&streams);
  if (output == ProgramOutput::kDiscarded) {
    posix_spawn_file_actions_addopen(&streams, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  } else if (output == ProgramOutput::kToErrors) {
    posix_spawn_file_actions_adddup2(&streams, STDERR_FILENO, STDOUT_FILENO);
  }
  const int error =
      posix_spawnp(&child, arguments[0], &streams, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&streams);
  if (error != 0) {
    return MakeStatus(absl::StatusCode::kUnavailable, "`{}`: {}", line, std::strerror(error));
  }
  int state = -1;
  while (waitpid(child, &state, 0) < 0 && errno == EINTR) {
  }
  if (state == 0) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnavailable, "`{}` failed", line);
}

}  // namespace holdfast::cli
