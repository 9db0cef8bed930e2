// node/admin/core/access_rules.h
// Decides whether somebody may call a method of the admin API.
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

struct AdminCaller {
  std::string common_name;
  std::vector<std::string> uris;
};

bool RoleIncludes(admin::AccessRole held, admin::AccessRole required);
// "helpdesk".
std::string RoleName(admin::AccessRole role);
// ACCESS_ROLE_UNSET unless a person can have this role.
admin::AccessRole ParseRole(std::string_view name);

// `path`: "/holdfast.admin.Admin/Status". Null unless it is a method of holdfast.admin.
const google::protobuf::MethodDescriptor* FindAdminMethod(std::string_view path);

// kPermissionDenied, with a text that names `action`, the required role and `holder`.
absl::Status CheckRole(admin::AccessRole held, admin::AccessRole required, std::string_view action,
                       std::string_view holder);

// The name as the audit log shows it, in lower case.
std::string RevocationName(std::string_view common_name);

// A certificate without a Holdfast URI is an operator's, as in releases without roles.
admin::AccessRole RoleOf(const AdminCaller& caller);

// For the holder of a verified client certificate. kUnimplemented: there is no such method.
// kPermissionDenied: the name is revoked, the certificate is that of a node in `removed`, the role
// is too low, or the method declares none. kUnavailable: `is_removed_here`. A removed node learns
// of no revocation, so it only shows its state.
absl::Status Authorize(const AdminCaller& caller, std::string_view path,
                       const RecordSnapshot& records, const std::set<NodeId>& removed,
                       bool is_removed_here = false);

}  // namespace holdfast::node
