// node/http/api_server/http_parser.h
// HttpRequestParser reads one HTTP/1.0 or 1.1 request with Boost.Beast, and stops after the header,
// so that the request can be refused before its body is read. It refuses whatever another server on
// the way might frame differently.
// Threads: thread-compatible; no I/O.
// Limits:  kHttpHeaderBytesMax and kHttpFieldsMax. The caller limits the body.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/inbound/api/request.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

inline constexpr size_t kHttpHeaderBytesMax = 64 << 10;
inline constexpr size_t kHttpFieldsMax = 100;

enum class HttpSyntax {
  kStrict,
  // For health checks, whose requests are often written by hand: Host is not checked, and HTTP/1.0
  // is answered in its own version, with keep-alive if it asks for that.
  kLenient,
};

// What the header says besides the fields of ApiRequest.
struct HttpHead {
  std::string host;  // With kStrict: valid, and empty only in HTTP/1.0.
  std::string authorization;
  std::optional<uint64_t> body_bytes;  // nullopt: the body is chunked.
  bool wants_body = true;              // False for HEAD.
  bool expects_continue = false;
  bool keep_alive = false;
  bool is_http_1_0 = false;
};

class HttpRequestParser {
 public:
  // Fills method, path, query, headers and body of `request`, which outlives the parser.
  explicit HttpRequestParser(ApiRequest* request, HttpSyntax syntax = HttpSyntax::kStrict);
  ~HttpRequestParser();

  // Returns how many bytes it used. The others must be offered again; after 0, with more.
  size_t Feed(std::string_view bytes);

  bool has_head() const;
  bool done() const;
  const HttpHead& head() const;
  // If set, the connection cannot be used further.
  const std::optional<ApiProblem>& problem() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::node
