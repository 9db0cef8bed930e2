#include "node/runtime/store/free_space.h"

#include <sys/statvfs.h>

#include <cerrno>
#include <cstring>

namespace holdfast::node {

absl::StatusOr<FreeSpace> FreeSpaceOf(const std::string& path) {
  struct statvfs space {};
  if (statvfs(path.c_str(), &space) != 0) {
    return MakeStatus(absl::StatusCode::kUnavailable, "free space of {}: {}", path,
                      std::strerror(errno));
  }
  FreeSpace free;
  free.bytes = uint64_t{space.f_bavail} * space.f_frsize;
  // Some file systems make inodes as they are needed and say that they have none at all.
  if (space.f_files != 0) free.files = space.f_favail;
  return free;
}

absl::Status CheckSpaceToOpen(const std::string& data_dir, const FreeSpace& free) {
  if (free.bytes < kSpaceToOpen.bytes)
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "the disk of {} is full; the node needs {} MiB free to start", data_dir,
                      kSpaceToOpen.bytes >> 20);
  if (free.files < kSpaceToOpen.files)
    return MakeStatus(absl::StatusCode::kResourceExhausted,
                      "the disk of {} is out of inodes; the node needs {} free to start", data_dir,
                      kSpaceToOpen.files);
  return absl::OkStatus();
}

}  // namespace holdfast::node
