#include "ops/cli/output/where_text.h"

#include <fmt/ranges.h>

#include <vector>

#include "base/text.h"

namespace holdfast::cli {
namespace {

struct Heard {
  std::vector<uint64_t> here;
  std::vector<uint64_t> silent;
};

Heard HeardOf(const admin::ClusterStatusResponse& cluster) {
  Heard heard;
  for (const admin::ClusterNode& node : cluster.nodes()) {
    (node.state() == admin::SILENT ? heard.silent : heard.here).push_back(node.node_id());
  }
  return heard;
}

std::string JoinedNodes(const std::vector<uint64_t>& nodes, std::string_view between) {
  return format("node{} {}", nodes.size() == 1 ? "" : "s", fmt::join(nodes, between));
}

}  // namespace

std::string WhereItHolds(const admin::ClusterStatusResponse& cluster) {
  if (cluster.nodes_size() < 2) return "";
  const Heard heard = HeardOf(cluster);
  if (heard.silent.empty()) return "by a quorum";
  const bool one = heard.silent.size() == 1;
  return format("by a quorum; {} {} unreachable and will catch up when {} back",
                JoinedNodes(heard.silent, ", "), one ? "is" : "are", one ? "it is" : "they are");
}

std::string MissingMajority(const admin::ClusterStatusResponse& cluster) {
  const Heard heard = HeardOf(cluster);
  if (heard.here.size() > heard.silent.size()) return "";
  return format(
      "no quorum: {} of {} nodes {} reachable, so nothing can be changed. Bring {} back; if "
      "they are lost permanently, see docs/runbooks/lost-majority.md",
      heard.here.size(), cluster.nodes_size(), heard.here.size() == 1 ? "is" : "are",
      JoinedNodes(heard.silent, " or "));
}

}  // namespace holdfast::cli
