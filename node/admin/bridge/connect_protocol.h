// node/admin/bridge/connect_protocol.h
// The encoding of the Connect protocol (https://connectrpc.com/docs/protocol), for unary calls and
// server streams without compression.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace google::protobuf {
class Descriptor;
}

namespace holdfast::node {

struct ConnectCodec {
  bool streams = false;
  bool is_json = true;

  static std::optional<ConnectCodec> OfMediaType(std::string_view type);
  std::string MediaType() const;

  // Converts a request's body to a binary message. kInvalidArgument also for an unknown field or
  // enum value: ignoring a condition would widen a filter.
  absl::StatusOr<std::string> ReadRequest(const google::protobuf::Descriptor& type,
                                          std::string_view body) const;
  // Converts a binary message to a response's body, or to a piece of it.
  absl::StatusOr<std::string> WriteResponse(const google::protobuf::Descriptor& type,
                                            std::string message) const;
  // The whole response to a call that failed. That of a stream has status 200.
  ApiResponse Error(const absl::Status& status) const;
};

inline constexpr ConnectCodec kConnectCodecs[] = {
    {false, false}, {false, true}, {true, false}, {true, true}};

// The last piece of a stream.
std::string EndOfConnectStream(const absl::Status& status);

// The error of a call that the HTTP server refuses. Its code shows that the call was not run.
absl::Status ConnectStatusOf(const ApiProblem& problem);
// The response to a request that is no call: 404, 405 or 415. It keeps its HTTP status.
ApiResponse ConnectProblem(const ApiProblem& problem);

// Checks the protocol's header fields, and returns the timeout, which may be infinite.
absl::StatusOr<absl::Duration> ReadConnectHeaders(const ApiRequest& request);

}  // namespace holdfast::node
