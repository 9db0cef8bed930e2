// node/common/member_settings.h
// How the settings that a cluster holds for a member (proto/members.proto) combine with its node
// file. The node and the command line apply the same rules.
// Threads: pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/members.pb.h"

namespace holdfast::node {

// The top-level fields that a node file sets, by name, each in canonical text format.
using NodeFields = std::map<std::string, std::string>;

// nullopt: the text does not parse. The functions below treat such a text as empty.
std::optional<NodeFields> NodeFieldsOf(const std::string& text);
std::string NodeFieldsText(const NodeFields& fields);
// Only the fields of config::Services.
NodeFields ServiceFieldsOf(const std::string& text);
// The same as canonical text.
std::string ServicesIn(const std::string& text);
// Those and the hostname: all that MemberSettings can change.
NodeFields MemberFieldsOf(const std::string& text);
std::string HostnameIn(const std::string& text);

// The node file that is in effect. A field of `node_file` wins unless it has its adopted value.
// Returns `node_file` itself if nothing changes, or if it does not parse.
std::string WithMemberSettings(const std::string& node_file, const admin::MemberSettings& settings);

// The path of the copy of a node's services (node/config/saved_settings.h), if it has a node file.
std::string ServicesCopyPath(const std::string& config_file);
// `node_file` with the ports and the name that the node last ran with, according to that copy.
std::string WithServicesCopy(const std::string& node_file, const std::string& copy);

// The services and the name that a node runs with, or has stored for its next start.
inline const std::string& SettledFieldsOf(const admin::MemberReport& report) {
  return report.has_next() ? report.next() : report.running();
}

// These return an empty message if the list has none for the node.
const admin::MemberSettings& SettingsOfMember(const admin::MemberListResponse& list, uint64_t id);
const admin::MemberReport& ReportOfMember(const admin::MemberListResponse& list, uint64_t id);

}  // namespace holdfast::node
