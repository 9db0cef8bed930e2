#include "node/runtime/store/divergence_file.h"

#include <optional>
#include <sstream>

#include "base/log.h"
#include "node/config/small_file.h"

namespace holdfast::node {

absl::Status UseDivergenceFile(const std::string& data_dir, raft::GroupHostOptions* options) {
  const std::string path = data_dir + "/diverged";
  HOLDFAST_ASSIGN_OR_RETURN(const std::optional<std::string> stored, ReadSmallFile(path));
  std::istringstream lines(stored.value_or(""));
  while (!(lines >> std::ws).eof()) {
    uint64_t node = 0;
    std::string evidence;
    if (!std::getline(lines >> node >> std::ws, evidence)) {
      return MakeStatus(absl::StatusCode::kDataLoss,
                        "{}: each line must have a node ID and a text; see "
                        "docs/runbooks/divergent-replicas.md",
                        path);
    }
    options->diverged[NodeId{node}] = evidence;
  }
  options->on_divergence = [path](const raft::Divergences& diverged) {
    std::string text;
    for (const auto& [node, evidence] : diverged) text += format("{} {}\n", node.value(), evidence);
    if (const absl::Status written = WriteDurably(path, text); !written.ok()) {
      Log(LogLevel::kError, "divergence_not_stored", {{"reason", Message(written)}});
    }
  };
  return absl::OkStatus();
}

}  // namespace holdfast::node
