#include "node/replication/peers/removed_file.h"

#include <optional>

#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

std::string RemovedFilePath(const std::string& data_dir) { return data_dir + "/removed"; }

}  // namespace

absl::Status WriteRemovedFile(const std::string& data_dir) {
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, HasRemovedFile(data_dir));
  if (exists) return absl::OkStatus();
  return WriteDurably(RemovedFilePath(data_dir), "This node was removed from the cluster.\n");
}

absl::StatusOr<bool> HasRemovedFile(const std::string& data_dir) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> text,
                            ReadSmallFile(RemovedFilePath(data_dir)));
  return text.has_value();
}

}  // namespace holdfast::node
