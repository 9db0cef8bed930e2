// node/inbound/api/router.h
// ApiRouter holds the routes of the HTTP API and their OpenAPI description. Each feature adds its
// own while the node starts:
//
//   router.Add({.method = "PUT", .path = "/v1/mailings/{id}/batches/{n}", .scope = ApiScope::kSend,
//               .body_bytes_max = kApiBodyBytesMax, .queues_mail = true,
//               .handler = [this](const ApiRequest& request) { return PutBatch(request); }});
//   router.Describe(kMailingOpenApi);
//
// Before a handler runs, the server has checked the key, its scope, the user's networks and
// suspension, and the size of the body.
//
// Threads:  Add() and Describe() before the server starts; immutable afterwards. Handlers run
//           concurrently on the server's worker threads, and may block until `request.deadline`.
// Lifetime: what handlers refer to outlives ApiServer::Stop().
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

inline constexpr uint64_t kApiBodyBytesMax = 32 << 20;

// What a key must allow. It is sent as `Authorization: Bearer KEY`, or as the password of Basic
// authentication with any user name.
enum class ApiScope {
  kPublic,  // No key is needed or read.
  kSend,    // Messages and mailings.
  kEvents,
  kSuppressions,
};

struct ApiRoute {
  std::string method;
  // A segment "{name}" matches any segment that is not empty. Among the routes that match a
  // request, the one whose first placeholder comes last wins.
  std::string path;
  ApiScope scope = ApiScope::kSend;
  uint64_t body_bytes_max = 64 << 10;  // 413 above it. At most kApiBodyBytesMax.
  // While the node accepts no mail, the request gets 503 before its body is read.
  bool queues_mail = false;
  // For a route that many browsers call once. Its handler must not block: it runs on the io thread,
  // also while all workers wait for a quorum. The connection is then closed, so none stay idle.
  bool is_link = false;
  // Formats all problems of this route, also those that the server finds.
  std::function<ApiResponse(const ApiProblem&)> format_problem = ProblemDetails;
  std::function<ApiResponse(const ApiRequest&)> handler = nullptr;
};

class ApiRouter {
 public:
  struct Match {
    const ApiRoute* route = nullptr;  // Null: none has this path and method.
    ApiFields parameters;
    // Without `route`: the routes with this path and another method.
    std::vector<const ApiRoute*> others;
  };

  void Add(ApiRoute route);
  // Adds a fragment of the OpenAPI 3.1 description: a JSON object with "paths", and optionally
  // "components" and "tags". openapi.bzl makes the string from a file. Objects are merged and
  // arrays joined; other values must not be defined twice. node/http/api_server/openapi.json has
  // the shared parts. `json` outlives the router.
  void Describe(std::string_view json) { fragments_.push_back(json); }

  Match Find(std::string_view method, std::string_view path) const;
  // The merged description. CHECK-fails if a fragment is not valid.
  std::string OpenApi() const;

 private:
  std::deque<ApiRoute> routes_;
  std::vector<std::string_view> fragments_;
};

}  // namespace holdfast::node
