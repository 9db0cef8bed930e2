#include "node/admin/core/access_rules.h"

#include <absl/strings/ascii.h>
#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "node/admin/core/admin_requests.h"
#include "node/common/admin_identity.h"
#include "proto/health.pb.h"
#include "raft/transport/peer_identity.h"

namespace holdfast::node {
namespace {

absl::StatusOr<admin::AccessRole> RequiredRole(std::string_view path) {
  std::string name(path.substr(std::min<size_t>(1, path.size())));
  std::ranges::replace(name, '/', '.');
  const google::protobuf::MethodDescriptor* const method =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  // Without a message, as gRPC itself reports it.
  if (method == nullptr) return absl::UnimplementedError("");
  // This reference also links the descriptor, which reflection then serves.
  if (method->file() == grpc::health::v1::HealthCheckRequest::descriptor()->file() ||
      name.starts_with("grpc.reflection.")) {
    return admin::VIEWER;
  }
  return method->options().GetExtension(admin::role);
}

}  // namespace

std::string RevocationName(std::string_view common_name) {
  return absl::AsciiStrToLower(CleanActor(common_name));
}

admin::AccessRole RoleOf(const AdminCaller& caller) {
  for (const std::string& uri : caller.uris) {
    const std::optional<AdminIdentity> identity = AdminIdentity::FromUri(uri);
    if (!identity) continue;
    if (identity->role == "operator") return admin::OPERATOR;
    return identity->role == "viewer" ? admin::VIEWER : admin::ACCESS_ROLE_UNSET;
  }
  return raft::IdentityOfCertificate(caller.uris).ok() ? admin::MEMBER : admin::OPERATOR;
}

absl::Status Authorize(const AdminCaller& caller, std::string_view path,
                       const RecordSnapshot& records, const std::set<NodeId>& removed) {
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
  if (required != admin::ACCESS_ROLE_UNSET && RoleOf(caller) >= required) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "permission denied: {} requires the role {}, which the certificate of {} lacks",
                    path.substr(path.rfind('/') + 1),
                    absl::AsciiStrToLower(admin::AccessRole_Name(required)), name);
}

}  // namespace holdfast::node
