// node/runtime/store/salvage_files.h
// SalvageFiles writes the directory of an export. Names are relative to it.
// Threads: one.
// Errors:  the first failure stays in status(), and nothing is written after it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>

#include "base/status.h"

namespace google::protobuf {
class Message;
}

namespace holdfast::node {

inline constexpr uint32_t kSalvageFormat = 1;

class SalvageFiles {
 public:
  // Fails unless `directory` is new or empty, and outside `source`.
  SalvageFiles(std::filesystem::path directory, const std::filesystem::path& source);

  const absl::Status& status() const { return status_; }
  std::filesystem::path PathOf(std::string_view name) const { return directory_ / name; }

  // Creates the file if necessary.
  void Append(std::string_view name, std::string_view bytes);
  void WriteJson(std::string_view name, const google::protobuf::Message& message);
  void Rename(std::string_view from, std::string_view to);
  void Remove(std::string_view name);
  // Makes everything durable.
  void Sync();
  void Update(const absl::Status& status) { status_.Update(status); }
  // Records errno as the failure unless `succeeded`, which it returns.
  bool Check(bool succeeded, std::string_view name);

 private:
  const std::filesystem::path directory_;
  absl::Status status_;
};

// The destination of a recipient for which an envelope file has none: the domain of its address.
// Empty if the address is invalid.
std::string ImpliedDestination(std::string_view address);

}  // namespace holdfast::node
