#include "node/admin/bridge/rpc_bridge.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <thread>
#include <utility>

#include "base/byte_budget.h"
#include "node/admin/bridge/call_pool.h"
#include "node/admin/bridge/forwarded_call.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/call_limits.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kRpcPrefix = "/rpc/";
constexpr uint32_t kAnonymousThreads = 2;
constexpr uint32_t kAnonymousWaitingMax = 16;
constexpr uint64_t kAnonymousBodyBytesMax = 16 << 10;
// The memory for the requests of all calls, in multiples of admin.message_bytes_max.
constexpr uint64_t kHeldMessagesMax = 8;
constexpr std::chrono::milliseconds kHandlerCheckInterval{20};
constexpr size_t kChangeIdsMax = 4096;
// A call waits for this part of its time, so that its client learns that it was not run.
constexpr double kQueuedShare = 0.8;

// By media type, which decides the format of errors.
using RpcRoutes = std::map<std::string, ApiRoute>;

RpcRoutes MakeRpcRoutes(uint64_t body_bytes_max) {
  RpcRoutes routes;
  for (const ConnectCodec& codec : kConnectCodecs) {
    ApiRoute& route = routes[codec.MediaType()];
    route.method = "POST";
    route.path = kRpcPrefix;
    route.body_bytes_max = body_bytes_max;
    route.format_problem = [codec](const ApiProblem& problem) {
      return codec.Error(ConnectStatusOf(problem));
    };
  }
  return routes;
}

// Sets the method and the codec, or returns the refusal.
std::optional<ApiResponse> ReadProcedure(const ApiRequest& request, ForwardedCall* call) {
  if (request.method != "POST") {
    ApiResponse response = ConnectProblem({405, "", "only POST is allowed"});
    response.headers.emplace_back("Allow", "POST");
    return response;
  }
  call->method = FindAdminMethod(request.path.substr(kRpcPrefix.size() - 1));
  if (call->method == nullptr) {
    return ConnectProblem(
        {404, "",
         "this node has no such method; a path looks like /rpc/holdfast.admin.Admin/Status"});
  }
  const bool streams = KindOfCall(*call->method) == CallKind::kStream;
  const std::optional<ConnectCodec> codec = ConnectCodec::OfMediaType(request.MediaType());
  if (!codec || codec->streams != streams) {
    return ConnectProblem({415, "",
                           format("the Content-Type of {} must be {} or {}", call->method->name(),
                                  ConnectCodec{streams, true}.MediaType(),
                                  ConnectCodec{streams, false}.MediaType())});
  }
  call->codec = *codec;
  return std::nullopt;
}

}  // namespace

class RpcBridge::Impl {
 public:
  Impl(const AdminSettings& settings, const Clock& clock)
      : settings_(settings),
        clock_(clock),
        memory_(kHeldMessagesMax * settings.message_bytes_max),
        calls_(clock, settings.threads_max, settings.threads_max * kWaitingCallsPerThread),
        searches_(clock, settings.threads_max, settings.threads_max * kWaitingCallsPerThread),
        streams_(clock, settings.threads_max, 0) {}

  uint64_t message_bytes_max() const { return settings_.message_bytes_max; }

  void Start(std::shared_ptr<grpc::Channel> channel, WebAuthenticator authenticate) {
    channel_ = std::move(channel);
    authenticate_ = std::move(authenticate);
    running_ = true;
  }

  void Stop() {
    running_ = false;
    for (CallPool* const pool : {&calls_, &searches_, &streams_, &anonymous_}) pool->Stop();
    channel_.reset();
  }

  // Returns the caller, or nullopt if there is none and the method needs none.
  absl::StatusOr<std::optional<WebCaller>> Authorize(
      const google::protobuf::MethodDescriptor& method, const WebRequest& request) const {
    HOLDFAST_RETURN_IF_ERROR(CheckRunning());
    const absl::StatusOr<WebCaller> caller = authenticate_(request);
    const admin::WebAccess access = method.options().GetExtension(admin::web);
    if (access == admin::WITHOUT_LOGIN) return caller.ok() ? std::optional(*caller) : std::nullopt;
    HOLDFAST_RETURN_IF_ERROR(caller.status());
    const admin::AccessRole required = method.options().GetExtension(admin::role);
    if (access == admin::NOT_SERVED || !RoleIncludes(admin::OPERATOR, required)) {
      return MakeStatus(absl::StatusCode::kPermissionDenied,
                        "permission denied: {} is not served over HTTP", method.name());
    }
    HOLDFAST_RETURN_IF_ERROR(CheckRole(caller->role, required, method.name(), caller->actor));
    return std::optional(*caller);
  }

  // A browser sends a POST again by itself if a reused connection breaks before the answer.
  absl::Status CheckFirstAttempt(std::string_view change_id) {
    const size_t hash = std::hash<std::string_view>()(change_id);
    MutexLock lock(mutex_);
    if (std::ranges::contains(change_ids_, hash)) {
      return absl::UnknownError("the connection broke after this node had received the change");
    }
    if (change_ids_.size() >= kChangeIdsMax) change_ids_.pop_front();
    change_ids_.push_back(hash);
    return absl::OkStatus();
  }

  absl::Status Enqueue(ForwardedCall call, std::shared_ptr<ResponsePipe> pipe) {
    const absl::Status busy = Busy(call);
    // A call stays in the queue when its connection, which has accounted for the body, is closed.
    std::optional<ByteBudget::Reservation> memory = memory_.TryReserve(call.body.size());
    if (!memory) return absl::ResourceExhaustedError("too many large calls are waiting; try again");
    CallPool& pool = PoolOf(call);
    const absl::Duration wait_max = std::min(call.timeout * kQueuedShare, kAdminCallTimeoutDefault);
    auto refuse = [pipe, busy, codec = call.codec] { pipe->Send(codec.Error(busy)); };
    auto run = [this, call = std::move(call), pipe = std::move(pipe),
                memory = std::make_shared<ByteBudget::Reservation>(*std::move(memory)),
                since = clock_.SinceBoot()]() mutable {
      Run(call, clock_.SinceBoot() - since, *pipe);
    };
    return pool.Post(std::move(run), wait_max, std::move(refuse)) ? absl::OkStatus() : busy;
  }

 private:
  absl::Status CheckRunning() const {
    return running_ ? absl::OkStatus()
                    : absl::UnavailableError("this node is starting or stopping");
  }

  absl::Status Busy(const ForwardedCall& call) const {
    if (call.web->caller()) return TooManyCalls(KindOfCall(*call.method), settings_.threads_max);
    return absl::ResourceExhaustedError("too many logins are in progress; try again");
  }

  CallPool& PoolOf(const ForwardedCall& call) {
    if (!call.web->caller()) return anonymous_;
    if (call.codec.streams) return streams_;
    return KindOfCall(*call.method) == CallKind::kSearch ? searches_ : calls_;
  }

  void Run(ForwardedCall& call, absl::Duration waited, ResponsePipe& pipe) const {
    if (pipe.abandoned()) return;
    const auto authorize = [&] { return Authorize(*call.method, call.web->request()).status(); };
    const absl::Status admitted =
        waited < call.timeout
            ? authorize()
            : absl::DeadlineExceededError("Connect-Timeout-Ms passed before the call could start");
    if (!admitted.ok()) return pipe.Send(call.codec.Error(admitted));
    call.timeout -= waited;
    const auto check = [&] {
      if (pipe.abandoned()) return absl::CancelledError("the connection was closed");
      // A unary call may end its own session.
      return call.codec.streams ? authorize() : CheckRunning();
    };
    Forward(call, channel_, check, pipe);
    // The handler of a cancelled call may still run. It keeps its place in the pool, or impatient
    // clients could take all threads of the gRPC server.
    while (call.web.use_count() > 1 && running_) std::this_thread::sleep_for(kHandlerCheckInterval);
  }

  const AdminSettings& settings_;
  const Clock& clock_;
  // Both are set before `running_`.
  std::shared_ptr<grpc::Channel> channel_;
  WebAuthenticator authenticate_;
  std::atomic<bool> running_{false};
  Mutex mutex_;
  std::deque<size_t> change_ids_ ABSL_GUARDED_BY(mutex_);  // Their hashes, oldest first.
  ByteBudget memory_;
  CallPool calls_;
  CallPool searches_;
  CallPool streams_;
  CallPool anonymous_{clock_, kAnonymousThreads, kAnonymousWaitingMax};
};

class RpcBridge::Service final : public HttpService {
 public:
  Service(Impl& bridge, std::unique_ptr<HttpService> pages, WebSite site)
      : bridge_(bridge),
        pages_(std::move(pages)),
        site_(std::move(site)),
        routes_(MakeRpcRoutes(bridge.message_bytes_max())) {}

  std::optional<ApiResponse> Admit(const HttpHead& head, ApiRequest* request,
                                   const ApiRoute** route) const override {
    if (!request->path.starts_with(kRpcPrefix)) return pages_->Admit(head, request, route);
    ForwardedCall call;
    if (std::optional<ApiResponse> refusal = ReadProcedure(*request, &call)) return refusal;
    if (const absl::Status status = Check(head, *request, &call); !status.ok()) {
      return call.codec.Error(status);
    }
    const bool is_open = call.method->options().GetExtension(admin::web) == admin::WITHOUT_LOGIN;
    *route = &(is_open ? anonymous_routes_ : routes_).at(call.codec.MediaType());
    if (head.body_bytes.value_or(0) > (*route)->body_bytes_max) return BodyTooLarge(**route);
    return std::nullopt;
  }

  // Repeats the checks, because the body may have taken minutes.
  void Begin(const HttpHead& head, ApiRequest& request,
             std::shared_ptr<ResponsePipe> pipe) override {
    ForwardedCall call;
    if (auto refusal = ReadProcedure(request, &call)) return pipe->Send(*std::move(refusal));
    const ConnectCodec codec = call.codec;
    call.body = std::move(request.body);
    absl::Status status = Check(head, request, &call);
    const std::optional<std::string_view> change_id = request.Header("holdfast-change-id");
    if (status.ok() && change_id && call.web->caller()) {
      status = bridge_.CheckFirstAttempt(*change_id);
    }
    if (status.ok()) status = bridge_.Enqueue(std::move(call), pipe);
    if (!status.ok()) pipe->Send(codec.Error(status));
  }

 private:
  // Sets the caller and the timeout.
  absl::Status Check(const HttpHead& head, const ApiRequest& request, ForwardedCall* call) const {
    HOLDFAST_ASSIGN_OR_RETURN(WebRequest web, CheckWebRequest(site_, head, request));
    HOLDFAST_ASSIGN_OR_RETURN(call->timeout, ReadConnectHeaders(request));
    HOLDFAST_ASSIGN_OR_RETURN(std::optional<WebCaller> caller,
                              bridge_.Authorize(*call->method, web));
    if (call->method->client_streaming()) {
      return absl::UnimplementedError(
          "client streams are not served over HTTP; use gRPC or the CLI");
    }
    call->web = std::make_shared<WebCall>(std::move(web), std::move(caller));
    return absl::OkStatus();
  }

  Impl& bridge_;
  const std::unique_ptr<HttpService> pages_;
  const WebSite site_;
  const RpcRoutes routes_;
  const RpcRoutes anonymous_routes_ = MakeRpcRoutes(kAnonymousBodyBytesMax);
};

RpcBridge::RpcBridge(const AdminSettings& settings, const Clock& clock)
    : impl_(std::make_unique<Impl>(settings, clock)) {}
RpcBridge::~RpcBridge() { Stop(); }

std::unique_ptr<HttpService> RpcBridge::AddTo(std::unique_ptr<HttpService> pages, WebSite site) {
  return std::make_unique<Service>(*impl_, std::move(pages), std::move(site));
}

void RpcBridge::Start(std::shared_ptr<grpc::Channel> channel, WebAuthenticator authenticate) {
  impl_->Start(std::move(channel), std::move(authenticate));
}

void RpcBridge::Stop() { impl_->Stop(); }

}  // namespace holdfast::node
