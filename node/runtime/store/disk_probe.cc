#include "node/runtime/store/disk_probe.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "base/text.h"
#include "node/config/small_file.h"
#include "node/replication/peers/forming_file.h"

namespace holdfast::node {
namespace {

struct MountRecord {
  std::string path;
  std::string now;  // The data directory if it has its own file system; otherwise empty.
};

std::optional<MountRecord> MountRecordOf(const std::string& data_dir) {
  const char* const directory = std::getenv("HOLDFAST_MOUNT_RECORD");
  struct stat record{};
  if (directory == nullptr || stat(directory, &record) != 0) return std::nullopt;
  // Without its disk, a data directory below the mount point does not exist.
  struct stat store{};
  for (std::filesystem::path path = data_dir; stat(path.c_str(), &store) != 0;
       path = path.parent_path()) {
    if (errno != ENOENT || !path.has_relative_path()) return std::nullopt;
  }
  // Without its disk, a directory outside /var may be on the root file system.
  struct stat root{};
  const bool is_own =
      store.st_dev != record.st_dev && (stat("/", &root) != 0 || store.st_dev != root.st_dev);
  return MountRecord{format("{}/own-file-system", directory), is_own ? data_dir : ""};
}

absl::Status ProbeFailure(std::string_view verb, const std::filesystem::path& path, int error) {
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot {} {}: {}", verb, path.string(),
                    std::strerror(error));
}

// Returns errno, or 0. Whether a missing file matters is for the store to say.
int ErrorOfReading(const std::filesystem::path& path) {
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return errno == ENOENT ? 0 : errno;
  std::string buffer(1 << 20, '\0');
  ssize_t count = 0;
  while ((count = read(file, buffer.data(), buffer.size())) > 0) continue;
  const int error = count < 0 ? errno : 0;
  close(file);
  return error;
}

bool IsNeededToRun(const std::filesystem::path& path) {
  const std::string name = path.filename();
  return name.ends_with(".sst") || name.ends_with(".log") || name.starts_with("MANIFEST-") ||
         name == "CURRENT" || name == "IDENTITY" || name == "witness" || name == "forming";
}

// These errors concern the process, and a new store would not end them.
bool IsLimitOfProcess(int error) {
  return error == EACCES || error == EPERM || error == EMFILE || error == ENFILE || error == ENOMEM;
}

}  // namespace

absl::StatusOr<std::vector<std::filesystem::path>> PathsIn(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator one(directory, error); !error && one != end(one);
       one.increment(error))
    paths.push_back(one->path());
  if (error && error.value() != ENOENT) return ProbeFailure("list", directory, error.value());
  std::ranges::sort(paths);
  return paths;
}

void RecordMount(const std::string& data_dir) {
  if (const auto record = MountRecordOf(data_dir))
    WriteDurably(record->path, record->now).IgnoreError();
}

absl::Status CheckMounted(const std::string& data_dir) {
  const std::optional<MountRecord> record = MountRecordOf(data_dir);
  if (!record || !record->now.empty()) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> was, ReadSmallFile(record->path));
  if (was != data_dir) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnavailable,
                    "the disk of {} is not mounted; mount it, or remove {} if it is gone for good",
                    data_dir, record->path);
}

absl::Status CheckWritable(const std::string& data_dir) {
  for (const std::string& directory : {data_dir, data_dir + "/store"}) {
    if (directory != data_dir && access(directory.c_str(), F_OK) != 0 && errno == ENOENT) continue;
    const std::string path = directory + "/probe";
    HOLDFAST_RETURN_IF_ERROR(WriteDurably(path, "probe\n"));
    // The page cache would answer for a disk that cannot be read.
    if (const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC); file >= 0) {
      (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
      close(file);
    }
    if (const int error = ErrorOfReading(path)) return ProbeFailure("read", path, error);
    if (unlink(path.c_str()) != 0) return ProbeFailure("delete", path, errno);
  }
  return absl::OkStatus();
}

absl::Status ReadProbe::Check(absl::Duration now) {
  const std::filesystem::path failed_before = std::exchange(failing_, {});
  HOLDFAST_RETURN_IF_ERROR(CheckWritable(data_dir_));
  HOLDFAST_ASSIGN_OR_RETURN(auto paths, PathsIn(data_dir_ + "/store"));
  paths.emplace_back(FormingFile(data_dir_));
  paths.insert(paths.begin(), failed_before);
  for (const std::filesystem::path& path : paths) {
    const int error = IsNeededToRun(path) ? ErrorOfReading(path) : 0;
    if (error == 0) continue;
    absl::Status failure = ProbeFailure("read", path, error);
    if (IsLimitOfProcess(error)) return failure;
    failing_ = path;
    if (path != failed_before) failing_since_ = now;
    if (now - failing_since_ < kDamageAfter) return failure;
    return MakeStatus(absl::StatusCode::kDataLoss, "the store is damaged: {}", Message(failure));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
