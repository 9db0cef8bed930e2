#include "node/admin/core/admin_tcp.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/security/auth_metadata_processor.h>
#include <grpcpp/support/server_interceptor.h>

#include <memory>
#include <utility>
#include <vector>

#include "node/admin/core/admin_call.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

namespace hooks = grpc::experimental;

AdminCaller CallerOf(const grpc::AuthContext& context) {
  AdminCaller caller;
  const auto names = context.FindPropertyValues("x509_common_name");
  if (!names.empty()) caller.common_name.assign(names.front().data(), names.front().size());
  for (const grpc::string_ref& name : context.FindPropertyValues("x509_subject_alternative_name")) {
    if (name.starts_with("holdfast:")) caller.uris.emplace_back(name.data(), name.size());
  }
  return caller;
}

class CallCheck final : public grpc::AuthMetadataProcessor {
 public:
  explicit CallCheck(CallAuthorizer authorize) : authorize_(std::move(authorize)) {}

  bool IsBlocking() const override { return false; }
  grpc::Status Process(const InputMetadata& metadata, grpc::AuthContext* context, OutputMetadata*,
                       OutputMetadata*) override {
    const auto path = metadata.find(":path");
    if (path == metadata.end()) return {grpc::StatusCode::PERMISSION_DENIED, "no method was named"};
    return ToGrpc(authorize_(CallerOf(*context), {path->second.data(), path->second.size()}));
  }

 private:
  const CallAuthorizer authorize_;
};

class StreamCheck final : public hooks::Interceptor {
 public:
  StreamCheck(CallAuthorizer authorize, hooks::ServerRpcInfo& call)
      : authorize_(std::move(authorize)), call_(call) {}

  void Intercept(hooks::InterceptorBatchMethods* batch) override {
    if (batch->QueryInterceptionHookPoint(hooks::InterceptionHookPoints::PRE_SEND_MESSAGE)) {
      const auto context = call_.server_context()->auth_context();
      const bool over_tls = context != nullptr && context->IsPeerAuthenticated();
      if (over_tls && !authorize_(CallerOf(*context), call_.method()).ok()) {
        call_.server_context()->TryCancel();
      }
    }
    batch->Proceed();
  }

 private:
  const CallAuthorizer authorize_;
  hooks::ServerRpcInfo& call_;
};

class StreamChecks final : public hooks::ServerInterceptorFactoryInterface {
 public:
  explicit StreamChecks(CallAuthorizer authorize) : authorize_(std::move(authorize)) {}

  hooks::Interceptor* CreateServerInterceptor(hooks::ServerRpcInfo* call) override {
    const bool streams = call->type() == hooks::ServerRpcInfo::Type::SERVER_STREAMING &&
                         std::string_view(call->method()).starts_with("/holdfast.");
    return streams ? new StreamCheck(authorize_, *call) : nullptr;
  }

 private:
  const CallAuthorizer authorize_;
};

absl::StatusOr<std::string> ReadPem(const std::string& path) {
  FileText file = ReadWholeFile(path);
  if (!file.problems.empty()) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "{} {}", path, file.problems[0].text);
  }
  return std::move(file.text);
}

}  // namespace

absl::Status AddAdminTcpPort(const AdminTcpSettings& settings, const CallAuthorizer& authorize,
                             grpc::ServerBuilder& builder, int* port) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string key, ReadPem(settings.tls.key_file));
  HOLDFAST_ASSIGN_OR_RETURN(const std::string certificate, ReadPem(settings.tls.certificate_file));
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_key_cert_pairs.push_back({key, certificate});
  HOLDFAST_ASSIGN_OR_RETURN(options.pem_root_certs, ReadPem(settings.tls.authority_file));
  if (!settings.admin_authority_file.empty()) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::string more, ReadPem(settings.admin_authority_file));
    options.pem_root_certs += "\n" + more;
  }
  const auto credentials = grpc::SslServerCredentials(options);
  credentials->SetAuthMetadataProcessor(std::make_shared<CallCheck>(authorize));
  std::vector<std::unique_ptr<hooks::ServerInterceptorFactoryInterface>> interceptors;
  interceptors.push_back(std::make_unique<StreamChecks>(authorize));
  builder.experimental().SetInterceptorCreators(std::move(interceptors));
  // Without this two nodes could share the port, each getting half of the calls.
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.AddListeningPort(settings.address.ToString(), credentials, port);
  return absl::OkStatus();
}

}  // namespace holdfast::node
