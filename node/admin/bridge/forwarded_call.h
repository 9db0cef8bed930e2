// node/admin/bridge/forwarded_call.h
// Performs one Connect call as a gRPC call, and writes its response.
// Threads: Forward() blocks until the call has ended.
#pragma once

#include <absl/time/time.h>

#include <functional>
#include <memory>
#include <string>

#include "node/admin/bridge/connect_protocol.h"
#include "node/admin/core/web_call.h"
#include "node/http/api_server/response_pipe.h"

namespace grpc {
class Channel;
}

namespace holdfast::node {

struct ForwardedCall {
  const google::protobuf::MethodDescriptor* method = nullptr;
  ConnectCodec codec;
  std::shared_ptr<WebCall> web;
  absl::Duration timeout;
  std::string body;
};

// `check` is asked for each streamed message, and periodically. An error cancels the call, and
// becomes its result.
void Forward(const ForwardedCall& call, const std::shared_ptr<grpc::Channel>& channel,
             const std::function<absl::Status()>& check, ResponsePipe& pipe);

}  // namespace holdfast::node
