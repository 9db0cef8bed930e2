// ops/cli/core/members.h
// Reads the members of a cluster, and finds one by its name.
// Threads: the command's own.
// Errors:  false means that the session has printed one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "ops/cli/core/session.h"
#include "proto/members.pb.h"

namespace holdfast::cli {

// Fails the session if the node is starting, or its cluster has not been raised that far.
bool HasMinimumLevel(Session& session, const admin::ClusterStatusResponse& cluster);

// Also fills in the host names of nodes that are silent. Below the minimum feature level,
// `members` may stay empty.
bool ReadMembers(Session& session, admin::ClusterStatusResponse* cluster,
                 admin::MemberListResponse* members);

// Whether `name` is this host name or its first label.
bool NamesHost(const std::string& name, const std::string& hostname);

// A CLI11 validator, which returns the error: refuses what can be neither an id nor a name.
std::string CheckNodeWord(const std::string& text);

// `text` is an id, or the name of one member; anything else is a usage error. A node that is about
// to replace one of the same name does not count. An empty text leaves `id` as it is.
bool FindNodeId(Session& session, const std::string& text, uint64_t* id);

// Finds the node of --node, as FindNodeId() does. `other` stays empty if that is the node that
// answers, or if `text` is empty.
bool FindOtherNode(Session& session, const std::string& text, std::optional<uint64_t>* other);

}  // namespace holdfast::cli
