// node/common/https_client.h
// HttpsClient asynchronously fetches small documents, such as OAuth tokens and MTA-STS policies:
//
//   client.Fetch({.url = "https://login.example/token", .body = "grant_type=..."},
//                [](absl::StatusOr<HttpsAnswer> answer) { ... });
//
// The server's certificate is verified against the system's CAs. Plain HTTP is allowed only on
// request. The system resolves host names, unless the request supplies the addresses.
//
// The usual proxy variables (https_proxy, no_proxy) apply, since some networks have no other
// outbound access. A proxy sees only the server's name. Loopback addresses and plain HTTP
// bypass it.
//
// Threads:  thread-safe. `done` runs once and must be quick. It runs on the client's thread, which
//           starts with the first request, or on the caller's if the request is refused at once.
// Errors:   any HTTP response is a success, including 404 and 500. kInvalidArgument: the URL is not
//           allowed. kUnavailable: no connection. kUnauthenticated: invalid certificate.
//           kDeadlineExceeded. kResourceExhausted: the response exceeds a limit of the request.
//           kAborted: too many requests; nothing was sent. Messages contain nothing of the request
//           but the server's name.
// Limits:   those of each request, and kRequestsMax concurrent requests.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"

namespace holdfast::node {

struct HttpsRequest {
  std::string url;
  // If set, the request is a POST, by default of application/x-www-form-urlencoded; else a GET.
  std::optional<std::string> body = std::nullopt;
  std::vector<std::string> headers = {};       // "Accept: application/json"
  absl::Duration timeout = absl::Seconds(20);  // For the whole request.
  size_t answer_bytes_max = size_t{64} << 10;
  int redirects_max = 0;           // Only to https; other redirects are returned.
  bool plain_on_loopback = false;  // Allows http://127.0.0.1/ and http://localhost/.
  // The server's addresses, if already resolved. Otherwise the system resolves the name.
  std::vector<std::string> addresses = {};
  // PEM certificates that verify the server, instead of the system's CAs.
  std::string authority = {};
  bool plain_anywhere = false;  // Allows http with any host.
};

struct HttpsAnswer {
  int code = 0;
  std::string content_type;  // Verbatim; empty if absent.
  std::string body;
  // By lower-case name. Of a repeated field, the first.
  std::map<std::string, std::string> headers = {};
};

// `name` is in lower case. Empty if the field is absent.
std::string HeaderOf(const HttpsAnswer& answer, const std::string& name);
// The time that a response's Retry-After names, in seconds or as a date (RFC 9110 10.2.3), and at
// most eight days ahead. The Unix epoch if it has none.
absl::Time RetryAfterOf(const HttpsAnswer& answer, absl::Time now);

// kInvalidArgument: Fetch() would refuse the request's URL.
absl::Status CheckHttpsUrl(const HttpsRequest& request);

class HttpsClient {
 public:
  static constexpr size_t kRequestsMax = 100;
  using Done = std::function<void(absl::StatusOr<HttpsAnswer>)>;

  HttpsClient();
  ~HttpsClient();  // Stop().
  HttpsClient(const HttpsClient&) = delete;
  HttpsClient& operator=(const HttpsClient&) = delete;

  void Fetch(HttpsRequest request, Done done);
  // Cancels pending and future requests. Must not be called from `done`.
  void Stop();

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
