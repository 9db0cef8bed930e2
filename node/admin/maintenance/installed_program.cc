#include "node/admin/maintenance/installed_program.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "base/utf8.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kRunTimeMax = absl::Seconds(20);
// It becomes a gRPC status, which travels in a header of limited size.
constexpr size_t kOutputBytesMax = 2000;

// False: the program did not close its output in time.
bool ReadOutput(int pipe, std::string* output) {
  pollfd readable{pipe, POLLIN, 0};
  std::array<char, 512> piece{};
  const absl::Duration until = SystemClock().SinceBoot() + kRunTimeMax;
  while (true) {
    const int64_t left_ms = absl::ToInt64Milliseconds(until - SystemClock().SinceBoot());
    if (left_ms <= 0 || poll(&readable, 1, static_cast<int>(left_ms)) <= 0) return false;
    const ssize_t size = read(pipe, piece.data(), piece.size());
    if (size <= 0) return true;
    if (output->size() < kOutputBytesMax) output->append(piece.data(), static_cast<size_t>(size));
  }
}

// Standard output and error, which are the status's message if the program fails.
absl::StatusOr<std::string> OutputOf(std::vector<std::string> words) {
  std::vector<char*> arguments(words.size() + 1, nullptr);
  for (size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return absl::UnavailableError(std::strerror(errno));
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&files, ends[1], STDERR_FILENO);
  posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  pid_t child = 0;
  const int error =
      posix_spawn(&child, words[0].c_str(), &files, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&files);
  close(ends[1]);
  std::string output = error == 0 ? "" : std::strerror(error);
  int state = -1;
  if (error == 0) {
    if (!ReadOutput(ends[0], &output)) {
      kill(child, SIGKILL);
      output = format("`{}` did not finish within {}", words[1], absl::FormatDuration(kRunTimeMax));
    }
    waitpid(child, &state, 0);
  }
  close(ends[0]);
  while (output.ends_with('\n')) output.pop_back();
  std::ranges::replace(output, '\n', ' ');
  if (state == 0) return MendUtf8(output);
  return absl::FailedPreconditionError(MendUtf8(output));
}

}  // namespace

absl::Status CheckSupervised() {
  const char* const value = std::getenv("HOLDFAST_SUPERVISED");
  if (value != nullptr && std::string_view(value) == "1") return absl::OkStatus();
  return absl::FailedPreconditionError(
      "no supervisor would restart this node. Use the shipped systemd unit, or set "
      "HOLDFAST_SUPERVISED=1 in a supervisor that restarts it after exit code 75");
}

absl::Status CheckInstalledProgram(const std::string& version, const std::string& config_file,
                                   uint32_t feature_level) {
  // Not /proc/self/exe: an upgrade may have changed a symbolic link.
  const std::string program = std::bit_cast<const char*>(getauxval(AT_EXECFN));
  const absl::StatusOr<std::string> installed = OutputOf({program, "--version"});
  if (!installed.ok()) return Annotate(installed.status(), format("cannot run {}", program));
  if (!version.empty() && *installed != version) {
    return MakeStatus(absl::StatusCode::kFailedPrecondition, "{} has version {}, not {}", program,
                      *installed, version);
  }
  std::vector<std::string> check = {program, "--check"};
  if (!config_file.empty()) check.push_back("--config=" + config_file);
  HOLDFAST_RETURN_IF_ERROR(
      Annotate(OutputOf(check).status(), format("version {} refuses the node file", *installed)));
  check.push_back(format("--feature-level={}", feature_level));
  if (OutputOf(check).ok()) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "version {} does not support the cluster's feature level {}", *installed,
                    feature_level);
}

}  // namespace holdfast::node
