#include "node/runtime/store/rebuild_files.h"

#include <sys/stat.h>

#include <cstdio>
#include <filesystem>
#include <vector>

#include "base/text.h"
#include "node/config/small_file.h"
#include "node/replication/peers/forming_file.h"
#include "node/runtime/store/amnesia.h"
#include "node/runtime/store/disk_probe.h"

namespace holdfast::node {
namespace {

constexpr char kRebuildRequestFile[] = "/rebuild-request";
constexpr char kRebuildTokenFile[] = "/rebuild-token";
constexpr std::string_view kOldStorePrefix = "before-rebuild-";
constexpr std::string_view kKeptStorePrefix = "kept-before-rebuild-";

// Empty if it cannot be read.
std::vector<std::string> PathsWithPrefix(const std::string& directory, std::string_view prefix) {
  std::vector<std::string> paths;
  for (const auto& path : PathsIn(directory).value_or(std::vector<std::filesystem::path>())) {
    if (path.filename().string().starts_with(prefix)) paths.push_back(path);
  }
  return paths;
}

uint64_t BytesOfStore(const std::filesystem::path& parent, bool with_log) {
  uint64_t bytes = 0;
  for (const std::string& path : PathsWithPrefix(parent / "store", "")) {
    struct stat file{};
    if ((with_log || !path.ends_with(".log")) && stat(path.c_str(), &file) == 0)
      bytes += static_cast<uint64_t>(file.st_size);
  }
  return bytes;
}

// A cluster that was restored from images repeats its rebuild counts.
std::string UnusedStorePath(const std::string& wanted) {
  std::string path = wanted;
  for (int number = 2; !PathsWithPrefix(path, "").empty(); ++number)
    path = format("{}.{}", wanted, number);
  return path;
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
    for (const std::string& old : OldStores(data_dir)) HOLDFAST_RETURN_IF_ERROR(DeleteStore(old));
    HOLDFAST_RETURN_IF_ERROR(DeleteStore(store));
  } else if (std::filesystem::exists(store, error)) {
    const std::string old = UnusedStorePath(format("{}/{}{}", data_dir, kOldStorePrefix, count));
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
  RecordMount(data_dir);  // An operator may have rebuilt the node without its disk.
  return absl::OkStatus();
}

std::vector<std::string> OldStores(const std::string& data_dir) {
  return PathsWithPrefix(data_dir, kOldStorePrefix);
}

std::vector<std::string> KeptStores(const std::string& data_dir) {
  return PathsWithPrefix(data_dir, kKeptStorePrefix);
}

absl::Status DeleteStore(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (!error) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot delete {}: {}", path, error.message());
}

Mutex& KeptStoresMutex() {
  static Mutex mutex;
  return mutex;
}

absl::StatusOr<std::string> KeepStore(const std::string& path) {
  std::string kept = UnusedStorePath(std::string(path).insert(path.rfind('/') + 1, "kept-"));
  std::error_code error;
  std::filesystem::rename(path, kept, error);
  if (!error) return kept;
  return MakeStatus(absl::StatusCode::kUnavailable, "cannot rename {}: {}", path, error.message());
}

absl::StatusOr<std::vector<std::string>> PreserveOldStores(const std::string& data_dir) {
  std::vector<std::string> paths;
  for (const std::string& old : OldStores(data_dir)) {
    HOLDFAST_ASSIGN_OR_RETURN(paths.emplace_back(), KeepStore(old));
  }
  return paths;
}

}  // namespace holdfast::node
