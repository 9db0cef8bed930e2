#include "ops/cli/core/members.h"

#include <absl/strings/match.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "base/text.h"
#include "node/common/member_settings.h"
#include "node/common/minimum_level.h"
#include "ops/cli/apply/cluster_state.h"
#include "ops/cli/output/table_print.h"
#include "proto/members.grpc.pb.h"

namespace holdfast::cli {

bool HasMinimumLevel(Session& session, const admin::ClusterStatusResponse& cluster) {
  if (cluster.feature_level() >= node::kMinimumLevel) return true;
  session.Fail(cluster.feature_level() == 0
                   ? "this node is still starting: see `holdfast status`, then try again"
                   : format("this command needs feature level {}, and the cluster is at {}: see "
                            "`holdfast cluster status`",
                            node::kMinimumLevel, cluster.feature_level()));
  return false;
}

bool ReadMembers(Session& session, admin::ClusterStatusResponse* cluster,
                 admin::MemberListResponse* members) {
  if (!session.Call(&admin::Admin::Stub::ClusterStatus, {}, cluster)) return false;
  const grpc::Status listed = session.Ask(&admin::Members::Stub::MemberList, {}, members);
  if (!listed.ok() && cluster->feature_level() >= node::kMinimumLevel) {
    session.Fail("cannot read the members' settings: " + listed.error_message());
    return false;
  }
  for (admin::ClusterNode& one : *cluster->mutable_nodes()) {
    if (one.hostname().empty())
      one.set_hostname(node::HostnameIn(node::ReportOfMember(*members, one.node_id()).running()));
    if (one.hostname().empty())
      one.set_hostname(node::SettingsOfMember(*members, one.node_id()).hostname());
  }
  return true;
}

bool NamesHost(const std::string& name, const std::string& hostname) {
  return absl::EqualsIgnoreCase(name, hostname) || absl::EqualsIgnoreCase(name, hostname + ".") ||
         absl::EqualsIgnoreCase(name, hostname.substr(0, hostname.find('.')));
}

std::string CheckNodeWord(const std::string& text) {
  uint64_t id = 0;
  const bool is_valid = CLI::detail::lexical_cast(text, id)
                            ? id != 0 && id <= UINT32_MAX
                            : !text.empty() && !text.starts_with('-');
  return is_valid ? "" : "expected a node's id or name";
}

bool FindNodeId(Session& session, const std::string& text, uint64_t* id) {
  if (text.empty() || CLI::detail::lexical_cast(text, *id)) return true;
  admin::ClusterStatusResponse cluster;
  admin::MemberListResponse members;
  if (!ReadMembers(session, &cluster, &members)) return false;
  std::vector<uint64_t> found;
  std::vector<std::string> all;
  for (const admin::ClusterNode& one : cluster.nodes()) {
    all.push_back(format("{}={}", one.node_id(), MemberHostname(one)));
    if (NamesHost(text, MemberHostname(one)) &&
        !std::ranges::contains(found, one.replaces_node_id()))
      found.push_back(one.node_id());
  }
  if (found.size() != 1) {
    throw CLI::ValidationError(
        Shown(format("`{}` is the name of {}; the members are {}", text,
                     found.empty() ? "no member" : "several members", fmt::join(all, ", "))));
  }
  *id = found.front();
  return true;
}

bool FindOtherNode(Session& session, const std::string& text, std::optional<uint64_t>* other) {
  if (text.empty()) return true;
  uint64_t id = 0;
  admin::ClusterStatusResponse cluster;
  if (!FindNodeId(session, text, &id) ||
      !session.Call(&admin::Admin::Stub::ClusterStatus, {}, &cluster))
    return false;
  if (id != cluster.node_id()) *other = id;
  return true;
}

}  // namespace holdfast::cli
