#include "node/admin/core/call_limits.h"

#include <google/protobuf/descriptor.h>
#include <grpc/grpc.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/server_interceptor.h>

#include <list>
#include <utility>

#include <google/protobuf/message.h>
#include "base/mutex.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/admin_call.h"
#include "node/admin/core/web_call.h"
#include "node/common/guarded_clock.h"

namespace holdfast::node {
namespace {

// A call waits for this part of its time, so that the refusal arrives before the deadline.
constexpr double kWaitingShare = 0.8;
constexpr std::string_view kReflectionMethod =
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";

// A semaphore that admits in the order of arrival.
class CallSlots {
 public:
  CallSlots(uint32_t slots, uint32_t waiting_max) : waiting_max_(waiting_max), free_(slots) {}

  bool Acquire(absl::Duration timeout) {
    const absl::Duration until = ProcessClock().SinceBoot() + timeout;
    MutexLock lock(mutex_);
    if (waiting_.size() >= size_t{waiting_max_} + free_) return false;
    const auto place = waiting_.emplace(waiting_.end());
    while ((free_ == 0 || place != waiting_.begin()) && ProcessClock().SinceBoot() < until) {
      place->WaitFor(mutex_, absl::ToChronoNanoseconds(until - ProcessClock().SinceBoot()));
    }
    const bool acquired = free_ > 0;
    if (acquired) --free_;
    waiting_.erase(place);
    WakeNext();
    return acquired;
  }

  void Release() {
    MutexLock lock(mutex_);
    ++free_;
    WakeNext();
  }

 private:
  void WakeNext() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (free_ > 0 && !waiting_.empty()) waiting_.front().NotifyOne();
  }

  const uint32_t waiting_max_;
  Mutex mutex_;
  uint32_t free_ ABSL_GUARDED_BY(mutex_);
  std::list<CondVar> waiting_ ABSL_GUARDED_BY(mutex_);
};

class SlotHolder final : public grpc::experimental::Interceptor {
 public:
  // `slots` is null for a call that needs none.
  SlotHolder(CallSlots* slots, grpc::ServerContextBase& context, absl::Status refusal)
      : slots_(slots), context_(context), refusal_(std::move(refusal)) {}
  ~SlotHolder() override { Release(); }

  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    using Point = grpc::experimental::InterceptionHookPoints;
    if (batch->QueryInterceptionHookPoint(Point::POST_RECV_INITIAL_METADATA)) Acquire();
    if (batch->QueryInterceptionHookPoint(Point::PRE_SEND_STATUS)) Release();
    batch->Proceed();
  }

 private:
  void Acquire() {
    web_ = WebCallOf(context_);
    if (web_ != nullptr || slots_ == nullptr) return;
    holds_ = slots_->Acquire(TimeLeft(context_) * kWaitingShare);
    if (holds_) return;
    // An interceptor cannot skip the handler. It runs, and finds its call cancelled.
    grpc_call_cancel_with_status(context_.c_call(), GRPC_STATUS_RESOURCE_EXHAUSTED,
                                 std::string(Message(refusal_)).c_str(), nullptr);
  }

  void Release() {
    if (std::exchange(holds_, false)) slots_->Release();
    web_.reset();
  }

  CallSlots* const slots_;
  grpc::ServerContextBase& context_;
  const absl::Status refusal_;
  std::shared_ptr<WebCall> web_;  // Tells the bridge that the handler is running.
  bool holds_ = false;
};

// gRPC's reflection service parses its requests without our limit on fields, copies each into its
// response, and keeps both while the stream is open.
class UnknownFieldDropper final : public grpc::experimental::Interceptor {
 public:
  void Intercept(grpc::experimental::InterceptorBatchMethods* batch) override {
    using Point = grpc::experimental::InterceptionHookPoints;
    if (batch->QueryInterceptionHookPoint(Point::POST_RECV_MESSAGE) &&
        batch->GetRecvMessage() != nullptr) {
      auto* const request = static_cast<google::protobuf::Message*>(batch->GetRecvMessage());
      request->DiscardUnknownFields();
      // Only a new message is without the memory of those fields.
      const std::unique_ptr<google::protobuf::Message> copy(request->New());
      copy->CopyFrom(*request);
      request->GetReflection()->Swap(request, copy.get());
    }
    batch->Proceed();
  }
};

class CallLimits final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit CallLimits(uint32_t threads_max)
      : threads_max_(threads_max),
        reads_(threads_max, threads_max * kWaitingCallsPerThread),
        searches_(threads_max, threads_max * kWaitingCallsPerThread),
        streams_(threads_max * kStreamsPerThread, 0) {}

  grpc::experimental::Interceptor* CreateServerInterceptor(
      grpc::experimental::ServerRpcInfo* call) override {
    if (call->method() != nullptr && call->method() == kReflectionMethod)
      return new UnknownFieldDropper;
    // gRPC treats a method that is not registered as a bidirectional stream.
    if (call->type() == grpc::experimental::ServerRpcInfo::Type::BIDI_STREAMING) return nullptr;
    const google::protobuf::MethodDescriptor* const method = FindAdminMethod(call->method());
    if (method == nullptr) return nullptr;
    const CallKind kind = KindOfCall(*method);
    return new SlotHolder(SlotsOf(kind), *call->server_context(), TooManyCalls(kind, threads_max_));
  }

 private:
  CallSlots* SlotsOf(CallKind kind) {
    if (kind == CallKind::kRead) return &reads_;
    if (kind == CallKind::kSearch) return &searches_;
    return kind == CallKind::kStream ? &streams_ : nullptr;
  }

  const uint32_t threads_max_;
  CallSlots reads_;
  CallSlots searches_;
  CallSlots streams_;
};

}  // namespace

CallKind KindOfCall(const google::protobuf::MethodDescriptor& method) {
  if (method.client_streaming() || method.server_streaming()) return CallKind::kStream;
  if (method.full_name() == "holdfast.admin.History.Trace") return CallKind::kSearch;
  const bool reads = method.options().GetExtension(admin::role) == admin::VIEWER;
  return reads ? CallKind::kRead : CallKind::kChange;
}

absl::Status TooManyCalls(CallKind kind, uint32_t threads_max) {
  return MakeStatus(absl::StatusCode::kResourceExhausted,
                    "this node has too many {}, or raise admin.threads_max ({}) in its node file",
                    kind == CallKind::kStream ? "open admin streams; close one"
                                              : "admin calls waiting; try again",
                    threads_max);
}

std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface> MakeCallLimits(
    uint32_t threads_max) {
  return std::make_unique<CallLimits>(threads_max);
}

}  // namespace holdfast::node
