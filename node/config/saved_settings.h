// node/config/saved_settings.h
// What a machine knows of its MemberSettings without a cluster: the file `member` in the data
// directory, and the copy of the services beside the node file. `setup` creates that copy with the
// ports of the first start. From then on the node rewrites it, and it counts only while the data
// directory has no services (docs/design/member-settings.md). A node file can override both.
// Threads: one writer at a time.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "proto/members.pb.h"

namespace holdfast::node {

inline constexpr char kMemberFile[] = "/member";
// Also in the data directory: services that `setup` gave a stopped node. The node starts with them,
// stores them in the cluster, and deletes the file.
inline constexpr char kPendingServicesFile[] = "/member.pending";

// Empty if the file is missing or damaged; the cluster's record then restores it.
admin::MemberFile MemberFileAt(const std::string& path);
// Unlike ReadNodeConfig(), this does not need a node file that is valid by itself.
std::string DataDirectoryIn(const std::string& node_file);

// The settings for the next start. `node_file` is the text of `config_file`.
admin::MemberSettings SavedSettingsOf(const std::string& node_file, const std::string& config_file);

// The content of a copy for these fields of a node file.
std::string ServicesCopyText(const std::string& fields);
// nullopt if the copy is missing, empty or damaged.
std::optional<std::string> ReadServicesCopy(const std::string& config_file);
// Creates an empty copy if there is none, and lets the node's user write it.
absl::Status CreateServicesCopy(const std::string& config_file, const std::string& user);
// In place, because the node may not write to the directory. Does nothing without a copy.
absl::Status UpdateServicesCopy(const std::string& config_file, const std::string& fields);

// A field of a node file that wins against a different one of the cluster's services.
struct ServiceOverride {
  std::string field;
  std::vector<std::string> closed;  // The cluster's addresses that the node file's do not cover.
};
std::vector<ServiceOverride> OverridesOf(const std::string& node_file,
                                         const admin::MemberSettings& settings);
// Names the closed addresses and the remedy. Empty if there are none.
std::string ClosedPortsText(const std::string& node_file, const admin::MemberSettings& settings);

}  // namespace holdfast::node
