#include "node/runtime/store/rebuild_files.h"

#include <sys/stat.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "base/text.h"
#include "node/config/small_file.h"
#include "node/replication/peers/forming_file.h"
#include "node/runtime/store/amnesia.h"

namespace holdfast::node {
namespace {

constexpr char kRebuildRequestFile[] = "/rebuild-request";
constexpr char kRebuildTokenFile[] = "/rebuild-token";
constexpr std::string_view kOldStorePrefix = "before-rebuild-";

// Empty if it cannot be read.
std::vector<std::filesystem::path> PathsIn(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> paths;
  std::error_code error;
  for (std::filesystem::directory_iterator one(directory, error); !error && one != end(one);
       one.increment(error))
    paths.push_back(one->path());
  return paths;
}

uint64_t BytesOfStore(const std::filesystem::path& parent, bool with_log) {
  uint64_t bytes = 0;
  for (const std::filesystem::path& path : PathsIn(parent / "store")) {
    struct stat file {};
    if ((with_log || path.extension() != ".log") && stat(path.c_str(), &file) == 0)
      bytes += static_cast<uint64_t>(file.st_size);
  }
  return bytes;
}

std::vector<std::filesystem::path> OldStores(const std::string& data_dir) {
  std::vector<std::filesystem::path> paths = PathsIn(data_dir);
  std::erase_if(
      paths, [](const auto& one) { return !one.filename().string().starts_with(kOldStorePrefix); });
  return paths;
}

struct MountRecord {
  std::string path;
  std::string now;  // The data directory if it has its own file system; otherwise empty.
};

std::optional<MountRecord> MountRecordOf(const std::string& data_dir) {
  const char* const directory = std::getenv("HOLDFAST_MOUNT_RECORD");
  struct stat record {};
  struct stat store {};
  if (directory == nullptr || stat(directory, &record) != 0 || stat(data_dir.c_str(), &store) != 0)
    return std::nullopt;
  // Without its disk, a directory outside /var may be on the root file system.
  struct stat root {};
  const bool is_own =
      store.st_dev != record.st_dev && (stat("/", &root) != 0 || store.st_dev != root.st_dev);
  return MountRecord{format("{}/own-file-system", directory), is_own ? data_dir : ""};
}

}  // namespace

absl::Status WriteRebuildRequest(const std::string& data_dir, const peer_call::Rebuild& request) {
  return WriteDurably(data_dir + kRebuildRequestFile, request.SerializeAsString());
}

std::optional<peer_call::Rebuild> TakeRebuildRequest(const std::string& data_dir) {
  const std::string path = data_dir + kRebuildRequestFile;
  const std::optional<std::string> bytes = ReadSmallFile(path).value_or(std::nullopt);
  peer_call::Rebuild request;
  if (!bytes || std::remove(path.c_str()) != 0 || !request.ParseFromString(*bytes))
    return std::nullopt;
  return request;
}

std::string RebuildToken(const std::string& data_dir, const std::string& used) {
  const std::string path = data_dir + kRebuildTokenFile;
  const auto stored =
      FormingRecord::FromText(ReadSmallFile(path).value_or(std::nullopt).value_or(""));
  if (stored.ok() && stored->token != used) return stored->token;
  const FormingRecord record{NewFormingToken(), {}};
  // On a full disk this fails. After a crash, the node then asks for a second rebuild.
  WriteDurably(path, record.ToText()).IgnoreError();
  return record.token;
}

uint64_t StoreContentBytes(const std::string& data_dir) {
  return BytesOfStore(data_dir, /*with_log=*/false);
}

uint64_t DiscardableBytes(const std::string& data_dir) {
  uint64_t bytes = BytesOfStore(data_dir, /*with_log=*/true);
  for (const auto& old : OldStores(data_dir)) bytes += BytesOfStore(old, /*with_log=*/true);
  return bytes;
}

absl::Status ReplaceStore(const std::string& data_dir, const std::string& token, uint64_t count,
                          bool discard) {
  const std::string store = data_dir + "/store";
  std::error_code error;
  if (discard) {
    DeleteOldStores(data_dir);
    std::filesystem::remove_all(store, error);
  } else if (std::filesystem::exists(store, error)) {
    const std::string old = format("{}/{}{}", data_dir, kOldStorePrefix, count);
    std::filesystem::create_directory(old, error);
    if (!error) std::filesystem::rename(store, old + "/store", error);
  }
  if (error)
    return MakeStatus(absl::StatusCode::kUnavailable, "cannot move {} aside: {}", store,
                      error.message());
  RemoveStoreFindings(data_dir);
  for (const char* name : {"/attempts.notes", "/dots.notes", "/scrub", "/crashes", "/first-level"})
    (void)std::remove((data_dir + name).c_str());
  HOLDFAST_RETURN_IF_ERROR(
      WriteFormingRecord(data_dir, {.token = token, .tokens = {}, .rebuild_count = count}));
  (void)std::remove((data_dir + kRebuildTokenFile).c_str());
  return absl::OkStatus();
}

bool DeleteOldStores(const std::string& data_dir) {
  bool has_deleted = false;
  for (const auto& old : OldStores(data_dir)) {
    std::error_code error;
    std::filesystem::remove_all(old, error);
    has_deleted |= !error;
  }
  return has_deleted;
}

absl::StatusOr<std::vector<std::string>> PreserveOldStores(const std::string& data_dir) {
  std::vector<std::string> paths;
  for (const auto& old : OldStores(data_dir)) {
    std::error_code error;
    std::filesystem::rename(
        old, paths.emplace_back(format("{}/kept-{}", data_dir, old.filename().string())), error);
    if (error)
      return MakeStatus(absl::StatusCode::kUnavailable, "cannot rename {}: {}", old.string(),
                        error.message());
  }
  return paths;
}

void RecordMount(const std::string& data_dir) {
  if (const auto record = MountRecordOf(data_dir))
    WriteDurably(record->path, record->now).IgnoreError();
}

absl::Status CheckMounted(const std::string& data_dir) {
  const std::optional<MountRecord> record = MountRecordOf(data_dir);
  if (!record || !record->now.empty() ||
      ReadSmallFile(record->path).value_or(std::nullopt) != data_dir)
    return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kFailedPrecondition,
                    "the disk of {} is not mounted; mount it, or rebuild the node without it",
                    data_dir);
}

}  // namespace holdfast::node
