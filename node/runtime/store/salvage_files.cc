#include "node/runtime/store/salvage_files.h"

#include <fcntl.h>
#include <google/protobuf/util/json_util.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <string>
#include <utility>

#include "node/config/sender_key.h"

namespace holdfast::node {

SalvageFiles::SalvageFiles(std::filesystem::path directory, const std::filesystem::path& source)
    : directory_(std::move(directory)) {
  namespace fs = std::filesystem;
  std::error_code ignored;  // A path that cannot be examined cannot be created either.
  for (fs::path above = fs::weakly_canonical(fs::absolute(directory_, ignored), ignored);
       above.has_relative_path(); above = above.parent_path()) {
    if (fs::equivalent(above, source, ignored) ||
        fs::equivalent(above, source / "store", ignored)) {
      status_ = absl::InvalidArgumentError("--into must be outside the data directory");
      return;
    }
  }
  if (!Check(mkdir(directory_.c_str(), 0700) == 0 || errno == EEXIST, "")) return;
  if (!fs::is_empty(directory_, ignored)) {
    status_ = absl::InvalidArgumentError(
        format("{} is not empty; choose a new directory", directory_.string()));
    return;
  }
  for (const char* name : {"messages", "damaged", "kept", "mailings"}) {
    Check(mkdir(PathOf(name).c_str(), 0700) == 0, name);
  }
}

bool SalvageFiles::Check(bool succeeded, std::string_view name) {
  if (succeeded) return true;
  const char* const why = std::strerror(errno);
  status_.Update(absl::UnavailableError(format("cannot write {}: {}", PathOf(name).string(), why)));
  return false;
}

void SalvageFiles::Append(std::string_view name, std::string_view bytes) {
  if (!status_.ok()) return;
  const int file = open(PathOf(name).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (!Check(file >= 0, name)) return;
  while (!bytes.empty()) {
    const ssize_t written = write(file, bytes.data(), bytes.size());
    if (!Check(written > 0, name)) break;
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  Check(close(file) == 0, name);
}

void SalvageFiles::WriteJson(std::string_view name, const google::protobuf::Message& message) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  options.add_whitespace = true;
  std::string text;
  if (!google::protobuf::util::MessageToJsonString(message, &text, options).ok()) {
    status_.Update(absl::InternalError(format("cannot convert {} to JSON", name)));
  }
  Append(name, text);
}

void SalvageFiles::Rename(std::string_view from, std::string_view to) {
  if (status_.ok()) Check(std::rename(PathOf(from).c_str(), PathOf(to).c_str()) == 0, to);
}

void SalvageFiles::Remove(std::string_view name) { Check(unlink(PathOf(name).c_str()) == 0, name); }

void SalvageFiles::Sync() {
  const int directory = open(directory_.c_str(), O_RDONLY | O_CLOEXEC);
  if (!Check(directory >= 0, "")) return;
  Check(syncfs(directory) == 0, "");
  close(directory);
}

std::string ImpliedDestination(std::string_view address) {
  const auto key = SenderKey(address);
  return key && !address.starts_with('@') ? key->substr(key->rfind('@') + 1) : "";
}

}  // namespace holdfast::node
