#include "node/common/new_file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace holdfast {
namespace {

using absl::StatusCode;

constexpr mode_t kSecretMode = 0600;
constexpr mode_t kPublicMode = 0644;
constexpr mode_t kGroupMode = 0640;
constexpr mode_t kDirectoryMode = 0700;

absl::Status Refused(std::string_view what, const std::string& path) {
  const int error = errno;
  return MakeStatus(StatusCode::kUnavailable, "cannot {} {}: {}", what, path, std::strerror(error));
}

std::string DirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

absl::Status WriteAll(int file, std::string_view bytes, const std::string& path) {
  while (!bytes.empty()) {
    const ssize_t written = write(file, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return Refused("write", path);
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

// Before the file has its name, so that nobody finds it with other rights.
absl::Status SetRights(int file, const std::string& path, const NewFileOptions& options) {
  mode_t mode = options.secret ? kSecretMode : kPublicMode;
  struct stat there {};
  const bool is_root = geteuid() == 0;
  const std::string directory =
      options.node_directory.empty() ? DirectoryOf(path) : options.node_directory;
  if (options.keep_rights && stat(path.c_str(), &there) == 0) {
    mode = there.st_mode & 0777;
    if (is_root && fchown(file, there.st_uid, there.st_gid) != 0) {
      return Refused("keep the owner of", path);
    }
  } else if (options.secret && options.for_node && is_root &&
             stat(directory.c_str(), &there) == 0 && there.st_gid != 0) {
    mode = kGroupMode;
    if (fchown(file, 0, there.st_gid) != 0) return Refused("give the node read access to", path);
  }
  return fchmod(file, mode) == 0 ? absl::OkStatus() : Refused("set the mode of", path);
}

// Gives the temporary file its name.
absl::Status Publish(const std::string& temporary, const std::string& path, bool replace) {
  if (replace) {
    if (rename(temporary.c_str(), path.c_str()) != 0) return Refused("replace", path);
    return absl::OkStatus();
  }
  if (link(temporary.c_str(), path.c_str()) == 0) return absl::OkStatus();
  if (errno == EEXIST) {
    return MakeStatus(StatusCode::kAlreadyExists, "{} already exists", path);
  }
  return Refused("create", path);
}

absl::Status SyncDirectoryOf(const std::string& path) {
  const std::string directory = DirectoryOf(path);
  const int file = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (file < 0) return Refused("open", directory);
  const bool synced = fsync(file) == 0;
  const absl::Status result = synced ? absl::OkStatus() : Refused("sync", directory);
  close(file);
  return result;
}

}  // namespace

absl::Status WriteNewFile(const std::string& path, std::string_view bytes,
                          const NewFileOptions& options) {
  return StreamNewFile(
      path, [bytes](const AppendToFile& append) { return append(bytes); }, options);
}

absl::Status StreamNewFile(const std::string& path,
                           const std::function<absl::Status(const AppendToFile& append)>& produce,
                           const NewFileOptions& options) {
  std::string temporary = path + kTemporaryInfix + "XXXXXX";
  // Exclusive, and 0600 from the beginning.
  const int file = mkostemp(temporary.data(), O_CLOEXEC);
  if (file < 0) return Refused("create", path);
  absl::Status status =
      produce([file, &path](std::string_view bytes) { return WriteAll(file, bytes, path); });
  if (status.ok() && fsync(file) != 0) status = Refused("sync", path);
  if (status.ok()) status = SetRights(file, path, options);
  if (close(file) != 0 && status.ok()) status = Refused("write", path);
  if (status.ok()) status = Publish(temporary, path, options.replace);
  unlink(temporary.c_str());  // After a rename there is none, which is as well.
  if (!status.ok()) return status;
  return SyncDirectoryOf(path);
}

absl::Status MakeDirectory(const std::string& path) {
  if (mkdir(path.c_str(), kDirectoryMode) == 0) return absl::OkStatus();
  struct stat facts {};
  if (errno == EEXIST) {
    if (stat(path.c_str(), &facts) == 0 && S_ISDIR(facts.st_mode)) return absl::OkStatus();
    errno = ENOTDIR;
  }
  return Refused("create the directory", path);
}

std::vector<std::string> FileNamesIn(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; entry != end;
       entry.increment(error)) {
    names.push_back(entry->path().filename().string());
  }
  return names;
}

bool FileExists(const std::string& path) {
  struct stat facts {};
  return lstat(path.c_str(), &facts) == 0;
}

absl::StatusOr<std::string> ReadRegularFile(const std::string& path) {
  struct stat facts {};
  if (stat(path.c_str(), &facts) == 0 && !S_ISREG(facts.st_mode)) {
    return MakeStatus(StatusCode::kUnavailable, "{} is not a regular file", path);
  }
  std::ifstream file(path, std::ios::binary);
  std::string bytes(static_cast<size_t>(facts.st_size), '\0');
  if (!file.read(bytes.data(), facts.st_size)) return Refused("read", path);
  return bytes;
}

}  // namespace holdfast
