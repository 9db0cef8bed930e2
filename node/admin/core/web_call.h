// node/admin/core/web_call.h
// An admin call that arrived over HTTP. The bridge (node/admin/bridge) forwards it over an
// in-process channel. A random value that never leaves the process proves this to the handler, so
// no gRPC client can pose as a web caller.
// Threads: thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"
#include "proto/access.pb.h"
#include "smtp/protocol/ip_address.h"

namespace grpc {
class ClientContext;
class ServerContextBase;
}  // namespace grpc

namespace holdfast::node {

struct WebRequest {
  // The other end of the connection, or the client that a PROXY header names.
  smtp::IpAddress peer;
  // For throttling and logs: `peer`, or the X-Forwarded-For of a proxy on this machine. nullopt: a
  // proxy hides the client.
  std::optional<smtp::IpAddress> client;
  bool at_console = false;  // False: it came to http_address.
  bool is_https = false;    // As the browser sees it, possibly through a proxy.
  std::optional<std::string> bearer_token;
  // Names in lower case. Empty with a bearer token, because such a request is not checked for CSRF.
  std::multimap<std::string, std::string> headers;
};

struct WebCaller {
  std::string actor;  // For the audit log: "web:anna" or "sso:anna".
  admin::AccessRole role = admin::ACCESS_ROLE_UNSET;
};

// Identifies the caller, or returns kUnauthenticated with a text for the user. It is asked several
// times for each call, also on io threads, so it must be fast and have no side effects.
using WebAuthenticator = std::function<absl::StatusOr<WebCaller>(const WebRequest&)>;

class WebCall {
 public:
  WebCall(WebRequest request, std::optional<WebCaller> caller)
      : request_(std::move(request)), caller_(std::move(caller)) {}

  const WebRequest& request() const { return request_; }
  // nullopt only for a method that is WITHOUT_LOGIN.
  const std::optional<WebCaller>& caller() const { return caller_; }

  // Adds a Set-Cookie field with this value to the response of a unary call, even if it fails.
  void AddCookie(std::string value);
  std::vector<std::string> TakeCookies();

 private:
  const WebRequest request_;
  const std::optional<WebCaller> caller_;
  Mutex mutex_;
  std::vector<std::string> cookies_ ABSL_GUARDED_BY(mutex_);
};

// Once nobody owns `call`, the handler gets only its caller, with an empty request.
void AttachWebCall(const std::shared_ptr<WebCall>& call, grpc::ClientContext& context);

// Null if the call did not arrive over HTTP.
std::shared_ptr<WebCall> WebCallOf(const grpc::ServerContextBase& context);

}  // namespace holdfast::node
