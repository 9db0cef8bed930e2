#include "node/admin/core/admin_service.h"

#include <grpc/support/log.h>
#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/health_check_service_interface.h>
#include <grpcpp/resource_quota.h>

#include <algorithm>
#include <mutex>
#include <utility>

#include "base/log.h"
#include "base/mutex.h"
#include "base/status.h"
#include "node/admin/core/admin_socket_listener.h"
#include "node/admin/core/admin_tcp.h"
#include "node/admin/core/call_limits.h"

namespace holdfast::node {
namespace {

constexpr const char* kMailHealthService = "holdfast.mail";
constexpr size_t kQuotaBytesMin = 16 << 20;
constexpr size_t kQuotaMessages = 3;

// gRPC's own complaints, in our log.
void LogFromGrpc(gpr_log_func_args* args) {
  if (args->severity != GPR_LOG_SEVERITY_ERROR) return;
  Log(LogLevel::kDebug, "grpc", {{"text", args->message}});
}

void SetUpGrpcOnce() {
  static std::once_flag once;
  std::call_once(once, [] {
    gpr_set_log_function(&LogFromGrpc);
    grpc::EnableDefaultHealthCheckService(true);
    grpc::reflection::InitProtoReflectionServerBuilderPlugin();
  });
}

}  // namespace

class AdminService::Impl {
 public:
  absl::Status Start(const AdminSettings& settings, const std::vector<grpc::Service*>& services,
                     const CallAuthorizer& authorize) {
    SetUpGrpcOnce();
    grpc::ServerBuilder builder;
    const int bytes_max = static_cast<int>(settings.message_bytes_max);
    builder.SetMaxReceiveMessageSize(bytes_max);
    builder.SetMaxSendMessageSize(bytes_max);
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    builder.SetSyncServerOption(grpc::ServerBuilder::MIN_POLLERS, 1);
    builder.SetSyncServerOption(grpc::ServerBuilder::MAX_POLLERS, 2);
    grpc::ResourceQuota quota("admin");
    quota.SetMaxThreads(static_cast<int>(settings.threads_max * kServerThreadsPerThread));
    // gRPC compares a request with the limit only when it has read all of it. Beyond this quota it
    // cancels the call instead, and frees its buffers.
    quota.Resize(kQuotaBytesMin + kQuotaMessages * static_cast<size_t>(bytes_max));
    builder.SetResourceQuota(quota);
    HOLDFAST_ASSIGN_OR_RETURN(listener_, AdminSocketListener::Open(settings.socket));
    std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>>
        interceptors;
    interceptors.push_back(MakeCallLimits(settings.threads_max));
    if (settings.tcp) {
      const CallAuthorizer by_role = [](const AdminCaller& caller, std::string_view path) {
        return Authorize(caller, path, RecordSnapshot(), {});
      };
      const CallAuthorizer& check = authorize ? authorize : by_role;
      HOLDFAST_RETURN_IF_ERROR(AddAdminTcpPort(*settings.tcp, check, builder, &tcp_port_));
      interceptors.push_back(MakeStreamChecks(check));
    }
    builder.experimental().SetInterceptorCreators(std::move(interceptors));
    for (grpc::Service* const service : services) builder.RegisterService(service);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) {
      return MakeStatus(absl::StatusCode::kUnavailable, "cannot listen on the admin address {}",
                        settings.tcp ? settings.tcp->address.ToString() : settings.socket);
    }
    SetServing(false);
    listener_->Serve(*server_);
    return absl::OkStatus();
  }

  void SetServing(bool serving) {
    grpc::HealthCheckServiceInterface* const health = server_->GetHealthCheckService();
    MutexLock lock(mutex_);
    serving_ = serving;
    if (!serving) health->SetServingStatus(kMailHealthService, accepts_mail_ = false);
    health->SetServingStatus("", serving);
    health->SetServingStatus("holdfast.admin.Admin", serving);
  }

  void SetAcceptsMail(bool accepts) {
    MutexLock lock(mutex_);
    if (!serving_ || std::exchange(accepts_mail_, accepts) == accepts) return;
    server_->GetHealthCheckService()->SetServingStatus(kMailHealthService, accepts);
  }

  void Stop() {
    if (listener_ != nullptr) listener_->Close();
    if (server_ == nullptr) return;
    SetServing(false);
    server_->Shutdown(std::chrono::system_clock::now() + std::chrono::seconds(1));
    server_->Wait();
    server_.reset();
  }

  std::shared_ptr<grpc::Channel> InProcessChannel() {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);  // The server limits what it sends.
    return server_->InProcessChannel(arguments);
  }

  uint16_t tcp_port() const { return static_cast<uint16_t>(tcp_port_); }

 private:
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<AdminSocketListener> listener_;
  int tcp_port_ = 0;
  Mutex mutex_;
  bool serving_ ABSL_GUARDED_BY(mutex_) = false;
  bool accepts_mail_ ABSL_GUARDED_BY(mutex_) = false;
};

AdminService::AdminService(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
AdminService::~AdminService() { Stop(); }

absl::StatusOr<std::unique_ptr<AdminService>> AdminService::Start(
    const AdminSettings& settings, const std::vector<grpc::Service*>& services,
    const CallAuthorizer& authorize) {
  auto impl = std::make_unique<Impl>();
  const absl::Status status = impl->Start(settings, services, authorize);
  if (!status.ok()) {
    impl->Stop();
    return status;
  }
  return std::unique_ptr<AdminService>(new AdminService(std::move(impl)));
}

void AdminService::SetServing(bool serving) { impl_->SetServing(serving); }
void AdminService::SetAcceptsMail(bool accepts) { impl_->SetAcceptsMail(accepts); }
uint16_t AdminService::tcp_port() const { return impl_->tcp_port(); }
std::shared_ptr<grpc::Channel> AdminService::InProcessChannel() {
  return impl_->InProcessChannel();
}
void AdminService::Stop() { impl_->Stop(); }

}  // namespace holdfast::node
