// node/admin/core/call_limits.h
// Shares the threads of the admin server among the kinds of calls, so that none can exclude the
// others. All limits derive from admin.threads_max. Calls over HTTP are not counted here: the
// bridge has queues of its own.
// Threads: thread-safe. A waiting call blocks its gRPC thread.
// Errors:  a call beyond a limit ends with RESOURCE_EXHAUSTED.
#pragma once

#include <cstdint>
#include <memory>

#include "base/status.h"

namespace google::protobuf {
class MethodDescriptor;
}
namespace grpc::experimental {
class ServerInterceptorFactoryInterface;
}

namespace holdfast::node {

// Multiples of admin.threads_max.
inline constexpr uint32_t kStreamsPerThread = 4;
inline constexpr uint32_t kWaitingCallsPerThread = 16;
// Covers all running and waiting calls, with those of the bridge. Threads start on demand.
inline constexpr uint32_t kServerThreadsPerThread = 64;

enum class CallKind {
  kRead,
  kSearch,
  // Never waits here, because gRPC would run its handler even after the client has given up.
  kChange,
  kStream,  // Never waits, because other streams may not end.
};

CallKind KindOfCall(const google::protobuf::MethodDescriptor& method);

// kResourceExhausted, with the name of the setting.
absl::Status TooManyCalls(CallKind kind, uint32_t threads_max);

std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface> MakeCallLimits(
    uint32_t threads_max);

}  // namespace holdfast::node
