#include "node/replication/peers/removed_file.h"

#include <optional>
#include <sstream>

#include "base/text.h"
#include "node/config/small_file.h"

namespace holdfast::node {
namespace {

std::string RemovedFilePath(const std::string& data_dir) { return data_dir + "/removed"; }
std::string SupersededFilePath(const std::string& data_dir) { return data_dir + "/superseded"; }

}  // namespace

absl::Status WriteExclusion(const std::string& data_dir, const std::string& incarnation,
                            const Exclusion& exclusion) {
  HOLDFAST_ASSIGN_OR_RETURN(const auto stored, ReadRecoveredMembers(data_dir, incarnation));
  if (stored != exclusion.recovered) {
    std::string text = incarnation + "\n";
    for (const NodeId member : exclusion.recovered) text += format("{}\n", member.value());
    HOLDFAST_RETURN_IF_ERROR(WriteDurably(SupersededFilePath(data_dir), text));
  }
  HOLDFAST_ASSIGN_OR_RETURN(const bool exists, HasRemovedFile(data_dir));
  if (exists || !exclusion.removed) return absl::OkStatus();
  return WriteDurably(RemovedFilePath(data_dir), "This node was removed from the cluster.\n");
}

absl::StatusOr<std::set<NodeId>> ReadRecoveredMembers(const std::string& data_dir,
                                                      const std::string& incarnation) {
  HOLDFAST_ASSIGN_OR_RETURN(const auto text, ReadSmallFile(SupersededFilePath(data_dir)));
  std::istringstream lines(text.value_or(""));
  std::set<NodeId> members;
  if (std::string first; !std::getline(lines, first) || first != incarnation) return members;
  for (uint64_t member = 0; lines >> member;) members.insert(NodeId{member});
  return members;
}

absl::StatusOr<bool> HasRemovedFile(const std::string& data_dir) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> text,
                            ReadSmallFile(RemovedFilePath(data_dir)));
  return text.has_value();
}

}  // namespace holdfast::node
