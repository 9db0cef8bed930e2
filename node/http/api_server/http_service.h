// node/http/api_server/http_service.h
// What differs between the HTTP listeners of a node: their limits, and the service that has their
// routes.
// Threads: the server calls a service on its io threads, where it must not block.
#pragma once

#include <memory>
#include <optional>

#include "node/config/node_settings.h"
#include "node/http/api_server/http_parser.h"
#include "node/http/api_server/response_pipe.h"
#include "node/inbound/api/router.h"

namespace holdfast::node {

// `threads` may be 0 if no route has a handler.
struct HttpListenerOptions : ApiSettings {
  // At connections_max, close the connection whose last request is oldest instead of answering 503,
  // so that idle or slow clients cannot keep a health check out. There is no limit for each client.
  bool evicts_idlest = false;
  HttpSyntax syntax = HttpSyntax::kStrict;
};

class HttpService {
 public:
  virtual ~HttpService() = default;

  // Decides about a request before its body is read. Returns the response, or completes `request`
  // for the handler of `route`, which runs on a worker. A route also formats problems.
  virtual std::optional<ApiResponse> Admit(const HttpHead& head, ApiRequest* request,
                                           const ApiRoute** route) const = 0;
  // Asked before the handler of an admitted request runs. The body may have taken minutes, in which
  // the caller's rights may have ended. Returns the refusal.
  virtual std::optional<ApiProblem> Reauthorize(const HttpHead&, const ApiRoute&,
                                                ApiRequest*) const {
    return std::nullopt;
  }
  // For a route without a handler: has a thread of the service answer the complete request. Only
  // the pipe outlives the call.
  virtual void Begin(const HttpHead&, ApiRequest&, std::shared_ptr<ResponsePipe> pipe) {
    pipe->Send(ProblemOf(absl::InternalError("This route has no handler.")));
  }
  virtual void CountResponse(int /*status*/) {}
  virtual void CountConnections(int /*change*/) {}
  // Called by ApiServer::Stop() at its deadline: handlers should return soon.
  virtual void CancelHandlers() {}
};

// The 413 of a route.
ApiProblem BodyTooLarge(const ApiRoute& route);

}  // namespace holdfast::node
