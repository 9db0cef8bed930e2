// node/common/https_client.h
// HttpsClient fetches small documents over HTTPS: tokens, policies. Whoever asks goes on with other
// things and is called when the answer is there:
//
//   client.Fetch({.url = "https://login.example/token", .body = "grant_type=..."},
//                [](absl::StatusOr<HttpsAnswer> answer) { ... });
//
// The server's certificate must be one that the system trusts for its name. Plain HTTP goes only to
// a loopback address, and only if the request says so. Names are looked up by the system, unless
// the request brings the server's addresses.
//
// Proxies are those of the usual environment variables (https_proxy, no_proxy), as for the other
// programs of the machine: where only a proxy may leave the network there is no other way out, and
// it sees no more than the name of the server. What goes to a loopback address takes none.
//
// Threads:  thread-safe. `done` runs once, on a thread of the client's, which starts with the first
//           request, and must be quick. What is refused at once is told on the caller's thread.
// Errors:   an answer is any reply of HTTP, 404 and 500 too. kInvalidArgument: the URL is none that
//           may be fetched. kUnavailable: no connection. kUnauthenticated: a bad certificate.
//           kDeadlineExceeded. kResourceExhausted: the answer is past a limit of the request.
//           kAborted: too many are under way, and nobody was asked. Messages are for people, and
//           have no part of the request but the server's name.
// Limits:   each request's own, and kRequestsMax at a time.
#pragma once

#include <absl/time/time.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"

namespace holdfast::node {

struct HttpsRequest {
  std::string url;
  // With one it is a POST, by default of a form (application/x-www-form-urlencoded); else a GET.
  std::optional<std::string> body = std::nullopt;
  std::vector<std::string> headers = {};       // "Accept: application/json"
  absl::Duration timeout = absl::Seconds(20);  // For all of it.
  size_t answer_bytes_max = size_t{64} << 10;
  int redirects_max = 0;           // Followed, to https only; others are the answer.
  bool plain_on_loopback = false;  // http://127.0.0.1:8080/... will do.
  // Of the server, as somebody looked them up: nobody else is asked. Empty: the system does it.
  std::vector<std::string> addresses = {};
};

struct HttpsAnswer {
  int code = 0;
  std::string content_type;  // As it came; empty: none.
  std::string body;
};

class HttpsClient {
 public:
  static constexpr size_t kRequestsMax = 100;
  using Done = std::function<void(absl::StatusOr<HttpsAnswer>)>;

  HttpsClient();
  ~HttpsClient();  // Stop().
  HttpsClient(const HttpsClient&) = delete;
  HttpsClient& operator=(const HttpsClient&) = delete;

  void Fetch(HttpsRequest request, Done done);
  // Ends what is under way, as cancelled, and takes no more. Not from `done`.
  void Stop();

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
