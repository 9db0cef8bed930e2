// node/admin/core/admin_methods.h
// AdminMethods is the base class of every admin service. One line connects a method of the .proto
// file to its handler:
//
//   class SecretService final : public AdminMethods<admin::Secrets> {
//    public:
//     HOLDFAST_ADMIN_METHOD(SecretSet, Set);
//
//    private:
//     absl::Status Set(const AdminCall& call, const admin::SecretSetRequest& request,
//                      admin::SecretSetResponse* response);
//   };
//
// For a stream, the handler takes a grpc::ServerReader& in place of the request, or a
// grpc::ServerWriter& in place of the response.
//
// The method's options (proto/access.proto) apply first: `since_level`, then `reason_check`. The
// handler gets the `audit_action` in its AdminCall. Afterwards, invalid UTF-8 in the response is
// replaced, unless the response is a stream. The role was checked earlier (access_rules.h).
//
// Threads: handlers run on gRPC's threads, several at once, and wait at most until call.deadline.
// Errors:  a handler's Status is sent to the caller. kInvalidArgument: the request is wrong.
//          kUnavailable: nothing happened; try again. kAborted: the replicated state refused the
//          change, as in a version conflict. kDeadlineExceeded: the outcome is unknown.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>

#include <concepts>
#include <string>

#include "base/status.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/utf8_sanitizer.h"

// Overrides the generated `method` with a call of `handler`, which may be a member's function, such
// as `queue_.List`. Further arguments are passed to the handler after the response.
#define HOLDFAST_ADMIN_METHOD(method, handler, ...)                                                \
  ::grpc::Status method(::grpc::ServerContext* context,                                            \
                        ::holdfast::node::RpcTypes<decltype(&Service::method)>::Input* input,      \
                        ::holdfast::node::RpcTypes<decltype(&Service::method)>::Output* output)    \
      override {                                                                                   \
    return ServeMethod(#method, *context, *input, *output, [&](auto& call, auto& in, auto&& out) { \
      return handler(call, in, out __VA_OPT__(, ) __VA_ARGS__);                                    \
    });                                                                                            \
  }

namespace holdfast::node {

class FeatureLevel;

// The parameter types of a generated method.
template <typename Method>
struct RpcTypes;
template <typename Service, typename In, typename Out>
struct RpcTypes<grpc::Status (Service::*)(grpc::ServerContext*, In*, Out*)> {
  using Input = In;
  using Output = Out;
};

// Applies the options of a service's methods.
class DeclaredMethods {
 public:
  DeclaredMethods(const std::string& service, const FeatureLevel* level);

  // The call, or why it is refused. `reason` is null if the request has no such field.
  absl::StatusOr<AdminCall> Admit(const char* method, const grpc::ServerContext& context,
                                  const std::string* reason) const;
  // Counts the call in `answered_changes`, and converts its result.
  grpc::Status Answer(const char* method, const absl::Status& status) const;

 private:
  const google::protobuf::ServiceDescriptor* const service_;
  const FeatureLevel* const level_;
};

template <typename Generated>
class AdminMethods : public Generated::Service {
 protected:
  // `level` outlives the service. It is required if a method has a `since_level`.
  explicit AdminMethods(const FeatureLevel* level = nullptr)
      : methods_(Generated::service_full_name(), level) {}

  template <typename Input, typename Output, typename Handler>
  grpc::Status ServeMethod(const char* method, const grpc::ServerContext& context, Input& input,
                           Output& output, const Handler& handler) const {
    const std::string* reason = nullptr;
    if constexpr (requires { input.reason(); }) reason = &input.reason();
    const absl::StatusOr<AdminCall> call = methods_.Admit(method, context, reason);
    if (!call.ok()) return ToGrpc(call.status());
    if constexpr (std::derived_from<Output, google::protobuf::Message>) {
      const absl::Status status = handler(*call, input, &output);
      SanitizeStrings(&output);
      return methods_.Answer(method, status);
    } else {
      return methods_.Answer(method, handler(*call, input, output));
    }
  }

 private:
  const DeclaredMethods methods_;
};

}  // namespace holdfast::node
