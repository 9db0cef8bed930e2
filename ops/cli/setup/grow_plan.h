// ops/cli/setup/grow_plan.h
// Derives the node files of new nodes from that of a member, and the `cluster` block for a single
// node, for `holdfast cluster grow` and `cluster replace`.
// Threads: pure.
// Errors:  kInvalidArgument, kFailedPrecondition, with advice.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "proto/config.pb.h"

namespace holdfast::cli {

// A node and its cluster address.
struct NewNode {
  uint64_t node_id = 0;
  std::string host;  // Its public name.
  std::string port = "7026";
  bool store_only = false;
  std::string peer = {};  // The host of its cluster address, if that is not `host`.
  std::vector<std::string> sources = {};
  // Its own address for "listen", "acme", "api" or "console".
  std::map<std::string, std::string> service_addresses = {};
  // Services, and the hostname that goes with them, instead of those in a member's node file.
  std::optional<std::string> inherited = {};
  // Its bundle has the services in their own file, which the node passes on to the cluster.
  bool has_services_copy = false;

  std::string address() const;  // "mail2.example.com:7026".
};

// "2=mail2.example.com", "2=mail2.example.com:7126", "2=[2001:db8::2]:7126". Attributes may follow:
// ",peer=10.0.0.2", ",source=192.0.2.2", ",acme=127.0.0.1:8080".
absl::StatusOr<NewNode> ReadNewNode(std::string_view text);

// Checks that the new ids are unique, and that the total is odd, because four nodes tolerate no
// more failures than three. `members`: the ids of the current members.
absl::Status CheckGrowth(const std::vector<uint64_t>& members, const std::vector<NewNode>& fresh);

absl::StatusOr<config::NodeConfig> ParseMemberFile(std::string_view node_file);
// 0 if the file does not parse.
uint64_t NodeIdOf(std::string_view node_file);

// The path of the secrets key according to that node file.
std::string SecretsKeyFileOf(std::string_view node_file);

// The same for the CA of administrators' certificates; empty if it names none.
std::string AdminAuthorityFileOf(std::string_view node_file);

// `node_file` with a `cluster` block and with `admin.tcp`, where it lacks them. Comments and layout
// are kept. `directory`: where the node's files are. `admin_port`: 0 for none.
std::string WithClustering(std::string node_file, const NewNode& self, const std::string& directory,
                           uint16_t admin_port);
// Reverts that.
std::string WithoutClustering(std::string node_file, const NewNode& self,
                              const std::string& directory, uint16_t admin_port);

// The settings that NodeFileLike() omits, because they cannot be translated for another machine.
std::vector<std::string> SettingsNotCopied(std::string_view pattern);

// The node file for `fresh`, derived from the node file `pattern`. Addresses of the machine become
// wildcard addresses. The paths of public certificates stay. `members` become its peers.
absl::StatusOr<std::string> NodeFileLike(std::string_view pattern, const NewNode& fresh,
                                         const std::vector<NewNode>& members,
                                         const std::string& directory);

// A result of NodeFileLike() without the fields of config::Services.
std::string WithoutServices(const std::string& node_file);

}  // namespace holdfast::cli
