#include "ops/cli/setup/run_program.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <fmt/ranges.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/text.h"

namespace holdfast::cli {
namespace {

// `input` and `output` are file descriptors; a negative `output` discards it.
absl::Status SpawnAndWait(std::vector<std::string> words, int input, int output) {
  std::vector<char*> arguments;
  const std::string line = format("{}", fmt::join(words, " "));
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  pid_t child = 0;
  posix_spawn_file_actions_t streams;
  posix_spawn_file_actions_init(&streams);
  if (input != STDIN_FILENO) posix_spawn_file_actions_adddup2(&streams, input, STDIN_FILENO);
  if (output < 0) {
    posix_spawn_file_actions_addopen(&streams, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  } else if (output != STDOUT_FILENO) {
    posix_spawn_file_actions_adddup2(&streams, output, STDOUT_FILENO);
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

}  // namespace

absl::Status RunProgram(std::vector<std::string> words, ProgramOutput output) {
  const int shown = output == ProgramOutput::kToErrors ? STDERR_FILENO : STDOUT_FILENO;
  return SpawnAndWait(std::move(words), STDIN_FILENO,
                      output == ProgramOutput::kDiscarded ? -1 : shown);
}

absl::StatusOr<std::string> RunFilter(std::vector<std::string> words, std::string_view input) {
  const int in = memfd_create("input", MFD_CLOEXEC);
  const int out = memfd_create("output", MFD_CLOEXEC);
  const absl::Cleanup release = [in, out] {
    close(in);
    close(out);
  };
  if (in >= 0 && out >= 0 && pwrite(in, input.data(), input.size(), 0) == std::ssize(input)) {
    HOLDFAST_RETURN_IF_ERROR(SpawnAndWait(std::move(words), in, out));
    std::string output(static_cast<size_t>(lseek(out, 0, SEEK_END)), '\0');
    if (pread(out, output.data(), output.size(), 0) == std::ssize(output)) return output;
  }
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot buffer the data of a command: {}",
                    std::strerror(errno));
}

}  // namespace holdfast::cli
