#include "node/admin/core/admin_methods.h"

#include "base/check.h"
#include "node/admin/core/admin_requests.h"
#include "node/replication/control/feature_level.h"
#include "node/replication/groups/answered_changes.h"
#include "proto/access.pb.h"

namespace holdfast::node {

DeclaredMethods::DeclaredMethods(const std::string& service, const FeatureLevel* level)
    : service_(google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(service)),
      level_(level) {
  HOLDFAST_CHECK(service_ != nullptr) << service;
  for (int i = 0; i < service_->method_count(); ++i) {
    const google::protobuf::MethodDescriptor& method = *service_->method(i);
    HOLDFAST_CHECK(level != nullptr || method.options().GetExtension(admin::since_level) == 0)
        << method.full_name() << " has a since_level, so its service needs the feature level";
  }
}

absl::StatusOr<AdminCall> DeclaredMethods::Admit(const char* method,
                                                 const grpc::ServerContext& context,
                                                 const std::string* reason) const {
  const google::protobuf::MethodOptions& options = service_->FindMethodByName(method)->options();
  if (const uint32_t needed = options.GetExtension(admin::since_level); needed != 0) {
    HOLDFAST_RETURN_IF_ERROR(level_->Needs(needed));
  }
  const admin::ReasonCheck check = options.GetExtension(admin::reason_check);
  if (reason != nullptr && check != admin::REASON_UNCHECKED) {
    HOLDFAST_RETURN_IF_ERROR(CheckReason(*reason, /*required=*/check == admin::REASON_REQUIRED));
  }
  AdminCall call = CallOf(context);
  call.action = options.GetExtension(admin::audit_action);
  if (reason != nullptr) call.reason = *reason;
  return call;
}

grpc::Status DeclaredMethods::Answer(const char* method, const absl::Status& status) const {
  const auto role = service_->FindMethodByName(method)->options().GetExtension(admin::role);
  // Also after an error, because a part of the change may have happened.
  if (role == admin::HELPDESK || role == admin::OPERATOR) ++answered_changes;
  return ToGrpc(status);
}

}  // namespace holdfast::node
