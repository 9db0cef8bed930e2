#include "node/admin/core/access_rules.h"

#include <absl/strings/ascii.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <array>

#include "node/admin/core/admin_requests.h"
#include "node/common/admin_identity.h"
#include "node/common/error_detail.h"
#include "proto/health.pb.h"
#include "raft/transport/peer_identity.h"

namespace holdfast::node {
namespace {

constexpr std::array kRolesByRank = {admin::VIEWER, admin::HELPDESK, admin::OPERATOR,
                                     admin::MEMBER};

const google::protobuf::MethodDescriptor* MethodAt(std::string_view path) {
  std::string name(path.substr(std::min<size_t>(1, path.size())));
  std::ranges::replace(name, '/', '.');
  return google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
}

absl::StatusOr<admin::AccessRole> RequiredRole(std::string_view path) {
  const google::protobuf::MethodDescriptor* const method = MethodAt(path);
  // Without a message, as gRPC itself reports it.
  if (method == nullptr) return absl::UnimplementedError("");
  // This reference also links the descriptor, which reflection then serves.
  if (method->file() == grpc::health::v1::HealthCheckRequest::descriptor()->file() ||
      method->full_name().starts_with("grpc.reflection.")) {
    return admin::VIEWER;
  }
  return method->options().GetExtension(admin::role);
}

// `cluster remove` repeats its call until the node has left.
bool IsAnsweredAfterRemoval(std::string_view path) {
  return path.starts_with("/grpc.health.") || path == "/holdfast.admin.Admin/Status" ||
         path == "/holdfast.admin.Admin/ClusterStatus" ||
         path == "/holdfast.admin.Admin/ClusterRemove";
}

}  // namespace

bool RoleIncludes(admin::AccessRole held, admin::AccessRole required) {
  const auto* const rank = std::ranges::find(kRolesByRank, held);
  return rank != kRolesByRank.end() && rank >= std::ranges::find(kRolesByRank, required);
}

std::string RoleName(admin::AccessRole role) {
  return absl::AsciiStrToLower(admin::AccessRole_Name(role));
}

admin::AccessRole ParseRole(std::string_view name) {
  for (const admin::AccessRole role : kRolesByRank) {
    if (role != admin::MEMBER && name == RoleName(role)) return role;
  }
  return admin::ACCESS_ROLE_UNSET;
}

const google::protobuf::MethodDescriptor* FindAdminMethod(std::string_view path) {
  const google::protobuf::MethodDescriptor* const method = MethodAt(path);
  if (method == nullptr) return nullptr;
  const std::string exact =
      format("/holdfast.admin.{}/{}", method->service()->name(), method->name());
  return path == exact ? method : nullptr;
}

absl::Status CheckRole(admin::AccessRole held, admin::AccessRole required, std::string_view action,
                       std::string_view holder) {
  if (RoleIncludes(held, required)) return absl::OkStatus();
  return WithCliText(
      MakeStatus(absl::StatusCode::kPermissionDenied,
                 "this needs the role {}, which you do not have", RoleName(required)),
      format("permission denied: {} requires the role {}, which {} lacks", action,
             RoleName(required), holder));
}

std::string RevocationName(std::string_view common_name) {
  return absl::AsciiStrToLower(CleanActor(common_name));
}

admin::AccessRole RoleOf(const AdminCaller& caller) {
  for (const std::string& uri : caller.uris) {
    const std::optional<AdminIdentity> identity = AdminIdentity::FromUri(uri);
    if (identity) return ParseRole(identity->role);
  }
  return raft::IdentityOfCertificate(caller.uris).ok() ? admin::MEMBER : admin::OPERATOR;
}

absl::Status Authorize(const AdminCaller& caller, std::string_view path,
                       const RecordSnapshot& records, const std::set<NodeId>& removed,
                       bool is_removed_here) {
  const std::string name = RevocationName(caller.common_name);
  if (records.Find(kRevocationKind, name) != nullptr) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "permission denied: the certificate of {} was revoked", name);
  }
  const absl::StatusOr<raft::PeerIdentity> peer = raft::IdentityOfCertificate(caller.uris);
  if (peer.ok() && removed.contains(peer->node)) {
    return MakeStatus(absl::StatusCode::kPermissionDenied,
                      "permission denied: the certificate of node {} was revoked when the node was "
                      "removed from the cluster",
                      peer->node.value());
  }
  HOLDFAST_ASSIGN_OR_RETURN(const admin::AccessRole required, RequiredRole(path));
  if (is_removed_here && !IsAnsweredAfterRemoval(path)) {
    return absl::UnavailableError("this node was removed from the cluster; use another node");
  }
  return CheckRole(RoleOf(caller), required, path.substr(path.rfind('/') + 1),
                   "the certificate of " + name);
}

}  // namespace holdfast::node
