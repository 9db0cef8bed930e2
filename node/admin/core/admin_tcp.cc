#include "node/admin/core/admin_tcp.h"

#include <grpc/grpc_security.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/support/server_interceptor.h>

#include <memory>
#include <string>
#include <utility>

#include "node/admin/core/admin_call.h"
#include "node/config/config_reader.h"

namespace holdfast::node {
namespace {

namespace hooks = grpc::experimental;

void AddCallerProperty(std::string_view name, std::string_view value, AdminCaller* caller) {
  if (name == "x509_common_name" && caller->common_name.empty()) caller->common_name = value;
  if (name == "x509_subject_alternative_name" && value.starts_with("holdfast:"))
    caller->uris.emplace_back(value);
}

AdminCaller CallerOfCore(const grpc_auth_context* context) {
  AdminCaller caller;
  grpc_auth_property_iterator all = grpc_auth_context_property_iterator(context);
  while (const grpc_auth_property* const one = grpc_auth_property_iterator_next(&all)) {
    AddCallerProperty(one->name, {one->value, one->value_length}, &caller);
  }
  return caller;
}

class StreamCheck final : public hooks::Interceptor {
 public:
  StreamCheck(CallAuthorizer authorize, hooks::ServerRpcInfo& call)
      : authorize_(std::move(authorize)), call_(call) {}

  void Intercept(hooks::InterceptorBatchMethods* batch) override {
    if (batch->QueryInterceptionHookPoint(hooks::InterceptionHookPoints::PRE_SEND_MESSAGE) ||
        batch->QueryInterceptionHookPoint(hooks::InterceptionHookPoints::POST_RECV_MESSAGE)) {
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
    const bool streams = call->type() != hooks::ServerRpcInfo::Type::UNARY &&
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

struct AdminPems {
  std::string key;
  std::string certificate;
  std::string authorities;

  bool operator==(const AdminPems&) const = default;
};

absl::StatusOr<AdminPems> ReadAdminPems(const AdminTcpSettings& settings) {
  AdminPems pems;
  HOLDFAST_ASSIGN_OR_RETURN(pems.key, ReadPem(settings.tls.key_file));
  HOLDFAST_ASSIGN_OR_RETURN(pems.certificate, ReadPem(settings.tls.certificate_file));
  HOLDFAST_ASSIGN_OR_RETURN(pems.authorities, ReadPem(settings.tls.authority_file));
  if (settings.admin_authority_file.empty()) return pems;
  HOLDFAST_ASSIGN_OR_RETURN(const std::string more, ReadPem(settings.admin_authority_file));
  pems.authorities += "\n" + more;
  return pems;
}

// This needs gRPC's C API. The file watcher of its C++ API takes only one CA file, and refuses all
// connections while a certificate and its key do not match.
class ReloadingCredentials final : public grpc::ServerCredentials {
 public:
  ReloadingCredentials(const AdminTcpSettings& settings, const CallAuthorizer& authorize)
      : initial_{settings, authorize, {}} {}

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {}

 private:
  struct Port {
    AdminTcpSettings settings;
    CallAuthorizer authorize;
    AdminPems offered;  // gRPC serializes the calls of Fetch().
  };

  int AddPortToServer(const std::string& address, grpc_server* server) override {
    auto* const port = new Port(initial_);  // gRPC's credentials own it.
    grpc_server_credentials* const credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, Fetch, port));
    const auto destroy = [](void* state) { delete static_cast<Port*>(state); };
    grpc_server_credentials_set_auth_metadata_processor(credentials, {CheckCall, destroy, port});
    const int number = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return number;
  }

  // Called before each handshake. gRPC keeps the previous files if it cannot use the new ones.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* state, grpc_ssl_server_certificate_config** config) {
    Port& port = *static_cast<Port*>(state);
    const absl::StatusOr<AdminPems> pems = ReadAdminPems(port.settings);
    if (!pems.ok() || *pems == port.offered) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    port.offered = *pems;
    const grpc_ssl_pem_key_cert_pair pair{pems->key.c_str(), pems->certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(pems->authorities.c_str(), &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  static void CheckCall(void* state, grpc_auth_context* context, const grpc_metadata* metadata,
                        size_t count, grpc_process_auth_metadata_done_cb done, void* call) {
    grpc::Status verdict(grpc::StatusCode::PERMISSION_DENIED, "no method was named");
    for (size_t i = 0; i < count; ++i) {
      if (grpc::StringRefFromSlice(&metadata[i].key) != ":path") continue;
      verdict = ToGrpc(static_cast<Port*>(state)->authorize(
          CallerOfCore(context), grpc::StringFromCopiedSlice(metadata[i].value)));
      break;
    }
    done(call, nullptr, 0, nullptr, 0, static_cast<grpc_status_code>(verdict.error_code()),
         verdict.error_message().c_str());
  }

  const Port initial_;
};

}  // namespace

AdminCaller CallerOf(const grpc::AuthContext& context) {
  AdminCaller caller;
  for (const auto [name, value] : context)
    AddCallerProperty({name.data(), name.size()}, {value.data(), value.size()}, &caller);
  return caller;
}

std::unique_ptr<hooks::ServerInterceptorFactoryInterface> MakeStreamChecks(
    CallAuthorizer authorize) {
  return std::make_unique<StreamChecks>(std::move(authorize));
}

absl::Status AddAdminTcpPort(const AdminTcpSettings& settings, const CallAuthorizer& authorize,
                             grpc::ServerBuilder& builder, int* port) {
  HOLDFAST_RETURN_IF_ERROR(ReadAdminPems(settings).status());
  const auto credentials = std::make_shared<ReloadingCredentials>(settings, authorize);
  // Without this two nodes could share the port, each getting half of the calls.
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.AddListeningPort(settings.address.ToString(), credentials, port);
  return absl::OkStatus();
}

}  // namespace holdfast::node
