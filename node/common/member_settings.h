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

#include "proto/members.pb.h"

namespace holdfast::node {

inline constexpr uint32_t kMemberSettingsLevel = 5;

// The top-level fields that a node file sets, by name, each in canonical text format.
using NodeFields = std::map<std::string, std::string>;

// nullopt: the text does not parse. The functions below treat such a text as empty.
std::optional<NodeFields> NodeFieldsOf(const std::string& text);
std::string NodeFieldsText(const NodeFields& fields);
// Only the fields of config::Services.
NodeFields ServiceFieldsOf(const std::string& text);
// Those and the hostname: all that MemberSettings can change.
NodeFields MemberFieldsOf(const std::string& text);
std::string HostnameIn(const std::string& text);

// The node file that is in effect. A field of `node_file` wins unless it has its adopted value.
// Returns `node_file` itself if nothing changes, or if it does not parse.
std::string WithMemberSettings(const std::string& node_file, const admin::MemberSettings& settings);

// These return an empty message if the list has none for the node.
const admin::MemberSettings& SettingsOfMember(const admin::MemberListResponse& list, uint64_t id);
const admin::MemberReport& ReportOfMember(const admin::MemberListResponse& list, uint64_t id);

}  // namespace holdfast::node
