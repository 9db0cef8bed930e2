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
#include "node/admin/core/admin_call.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/admin_socket_listener.h"
#include "node/admin/core/admin_tcp.h"
#include "node/admin/core/call_limits.h"
#include "proto/admin.grpc.pb.h"

namespace holdfast::node {
namespace {

constexpr const char* kMailHealthService = "holdfast.mail";
constexpr size_t kQuotaBytesMin = 16 << 20;
constexpr size_t kQuotaMessages = 3;

class AdminRpc final : public admin::Admin::Service {
 public:
  explicit AdminRpc(AdminBackend& backend) : backend_(backend) {}

  grpc::Status Status(grpc::ServerContext* context, const admin::StatusRequest*,
                      admin::StatusResponse* response) override {
    return Answer(backend_.GetStatus(CallOf(*context), response), response);
  }

  grpc::Status ClusterStatus(grpc::ServerContext* context, const admin::ClusterStatusRequest*,
                             admin::ClusterStatusResponse* response) override {
    return Answer(backend_.ClusterStatus(CallOf(*context), response), response);
  }
  grpc::Status ClusterChecksums(grpc::ServerContext* context, const admin::ClusterChecksumsRequest*,
                                admin::ClusterChecksumsResponse* response) override {
    return Answer(backend_.ClusterChecksums(CallOf(*context), response), response);
  }
  grpc::Status ClusterTransfer(grpc::ServerContext* context,
                               const admin::ClusterTransferRequest* request,
                               admin::ClusterTransferResponse* response) override {
    return Answer(backend_.ClusterTransfer(CallOf(*context), *request, response), response);
  }
  grpc::Status ClusterJoin(grpc::ServerContext* context, const admin::ClusterJoinRequest* request,
                           admin::ClusterMembersResponse* response) override {
    const absl::Status status = CheckReason(request->reason(), /*required=*/true);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.ClusterJoin(CallOf(*context), *request, response), response);
  }
  grpc::Status ClusterRemove(grpc::ServerContext* context,
                             const admin::ClusterRemoveRequest* request,
                             admin::ClusterMembersResponse* response) override {
    const absl::Status status = CheckReason(request->reason(), /*required=*/true);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.ClusterRemove(CallOf(*context), *request, response), response);
  }
  grpc::Status ClusterRaiseLevel(grpc::ServerContext* context,
                                 const admin::ClusterRaiseLevelRequest* request,
                                 admin::ClusterRaiseLevelResponse* response) override {
    const absl::Status status = CheckReason(request->reason(), /*required=*/true);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.ClusterRaiseLevel(CallOf(*context), *request, response), response);
  }
  grpc::Status NodeDrain(grpc::ServerContext* context, const admin::NodeDrainRequest* request,
                         admin::NodeDrainResponse* response) override {
    return Answer(backend_.NodeDrain(CallOf(*context), *request, response), response);
  }
  grpc::Status NodeUndrain(grpc::ServerContext* context, const admin::NodeUndrainRequest*,
                           admin::NodeUndrainResponse*) override {
    return ToGrpc(backend_.NodeUndrain(CallOf(*context)));
  }
  grpc::Status DestinationList(grpc::ServerContext* context,
                               const admin::DestinationListRequest* request,
                               admin::DestinationListResponse* response) override {
    admin::DestinationListRequest checked = *request;
    const absl::Status status = CheckDestinationList(&checked);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.DestinationList(CallOf(*context), checked, response), response);
  }

  grpc::Status QueueSummary(grpc::ServerContext* context, const admin::QueueSummaryRequest* request,
                            admin::QueueSummaryResponse* response) override {
    admin::QueueSummaryRequest checked = *request;
    const absl::Status status = CheckQueueSummary(&checked);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.QueueSummary(CallOf(*context), checked, response), response);
  }

  grpc::Status QueueList(grpc::ServerContext* context, const admin::QueueListRequest* request,
                         admin::QueueListResponse* response) override {
    admin::QueueListRequest checked = *request;
    const absl::Status status = CheckQueueList(&checked);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.QueueList(CallOf(*context), checked, response), response);
  }

  grpc::Status QueueShow(grpc::ServerContext* context, const admin::QueueShowRequest* request,
                         admin::QueueShowResponse* response) override {
    admin::QueueShowRequest checked = *request;
    const absl::Status status = CheckQueueId(checked.mutable_queue_id());
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.QueueShow(CallOf(*context), checked, response), response);
  }

  grpc::Status QueueRetry(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                          admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kRetry, *request, response);
  }
  grpc::Status QueueHold(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                         admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kHold, *request, response);
  }
  grpc::Status QueueRelease(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                            admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kRelease, *request, response);
  }
  grpc::Status QueueRemove(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                           admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kRemove, *request, response);
  }
  grpc::Status QueueBounce(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                           admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kBounce, *request, response);
  }
  grpc::Status QueueReroute(grpc::ServerContext* context, const admin::QueueActionRequest* request,
                            admin::QueueActionResponse* response) override {
    return Act(*context, QueueAction::kReroute, *request, response);
  }

  grpc::Status PolicyCheck(grpc::ServerContext* context, const admin::PolicyCheckRequest* request,
                           admin::PolicyCheckResponse* response) override {
    const absl::Status status = CheckPolicyText(request->policy_text());
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.PolicyCheck(CallOf(*context), *request, response), response);
  }
  grpc::Status PolicyDiff(grpc::ServerContext* context, const admin::PolicyDiffRequest* request,
                          admin::PolicyDiffResponse* response) override {
    const absl::Status status = CheckPolicyText(request->policy_text());
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.PolicyDiff(CallOf(*context), *request, response), response);
  }
  grpc::Status PolicyApply(grpc::ServerContext* context, const admin::PolicyApplyRequest* request,
                           admin::PolicyApplyResponse* response) override {
    absl::Status status = CheckPolicyText(request->policy_text());
    if (status.ok()) status = CheckReason(request->comment(), /*required=*/false);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.PolicyApply(CallOf(*context), *request, response), response);
  }
  grpc::Status PolicyShow(grpc::ServerContext* context, const admin::PolicyShowRequest* request,
                          admin::PolicyShowResponse* response) override {
    return Answer(backend_.PolicyShow(CallOf(*context), *request, response), response);
  }
  grpc::Status PolicyHistory(grpc::ServerContext* context,
                             const admin::PolicyHistoryRequest* request,
                             admin::PolicyHistoryResponse* response) override {
    admin::PolicyHistoryRequest checked = *request;
    const absl::Status status = CheckPolicyHistory(&checked);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.PolicyHistory(CallOf(*context), checked, response), response);
  }

 private:
  grpc::Status Act(const grpc::ServerContext& context, QueueAction action,
                   const admin::QueueActionRequest& request, admin::QueueActionResponse* response) {
    admin::QueueActionRequest checked = request;
    const absl::Status status = CheckQueueAction(action, &checked);
    if (!status.ok()) return ToGrpc(status);
    return Answer(backend_.QueueAct(CallOf(context), action, checked, response), response);
  }

  AdminBackend& backend_;
};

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
  explicit Impl(AdminBackend& backend) : rpc_(backend) {}

  absl::Status Start(const AdminSettings& settings, const std::vector<grpc::Service*>& others,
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
    builder.RegisterService(&rpc_);
    for (grpc::Service* const other : others) builder.RegisterService(other);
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
  AdminRpc rpc_;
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
    const AdminSettings& settings, AdminBackend& backend, std::vector<grpc::Service*> others,
    const CallAuthorizer& authorize) {
  auto impl = std::make_unique<Impl>(backend);
  const absl::Status status = impl->Start(settings, others, authorize);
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
