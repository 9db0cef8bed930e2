// node/admin/core/access_rules.h
// Decides whether the holder of a verified client certificate may call a method of the admin API.
// Methods declare their role in the .proto files (proto/access.proto).
// Threads: pure.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/strong_id.h"
#include "node/replication/control/records.h"
#include "proto/access.pb.h"

namespace holdfast::node {

// Records of this kind have no value, and are named by RevocationName().
inline constexpr std::string_view kRevocationKind = "revoked";

struct AdminCaller {
  std::string common_name;
  std::vector<std::string> uris;
};

// The name as the audit log shows it, in lower case.
std::string RevocationName(std::string_view common_name);

// A certificate without a Holdfast URI is an operator's, as in releases without roles.
admin::AccessRole RoleOf(const AdminCaller& caller);

// `path`: "/holdfast.admin.Admin/Status". kUnimplemented: there is no such method.
// kPermissionDenied: the name is revoked, the certificate is that of a node in `removed`, the role
// is too low, or the method declares none.
absl::Status Authorize(const AdminCaller& caller, std::string_view path,
                       const RecordSnapshot& records, const std::set<NodeId>& removed);

}  // namespace holdfast::node
