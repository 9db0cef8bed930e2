// node/inbound/api/response.h
// What a handler of the HTTP API returns: content, or a problem. The server writes a problem in the
// error format of the route, which by default is that of RFC 9457.
//
//   if (!found) return ApiProblem{404, "not_found", "No mailing has this id."};
//   if (!status.ok()) return ProblemOf(status);
//   return ApiResponse::Json(202, json.Take());
//
// Threads: values and pure functions.
#pragma once

#include <absl/status/status.h>
#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "smtp/protocol/reply.h"

namespace holdfast::node {

struct FieldError {
  // A JSON pointer (RFC 6901) into the request: "/to/2/email". Empty: the whole document. Text that
  // does not begin with "/" is the name of a parameter, form field or header field.
  std::string pointer;
  std::string detail;
};

struct ApiProblem {
  int status = 500;
  // For programs, and never renamed: "invalid_request", "not_found", "conflict", "rate_limited".
  std::string code;
  // For people: what failed, why, and what to do.
  std::string detail;
  std::vector<FieldError> errors = {};
  // Sent as Retry-After. A 429 or 503 without it gets a default.
  absl::Duration retry_after = absl::ZeroDuration();
};

struct ApiResponse {
  ApiResponse() = default;
  ApiResponse(int code, std::string type, std::string content)
      : status(code), content_type(std::move(type)), body(std::move(content)) {}
  ApiResponse(ApiProblem refusal) : status(refusal.status), problem(std::move(refusal)) {}
  static ApiResponse Json(int code, std::string json) {
    return {code, "application/json", std::move(json)};
  }

  int status = 204;
  std::string content_type;
  std::string body;
  // Further header fields. The server drops one whose value has control characters.
  std::vector<std::pair<std::string, std::string>> headers;
  std::optional<ApiProblem> problem;  // If set, it replaces the content.
};

// 400 "invalid_request". Its detail repeats the first error. `errors` is not empty.
ApiProblem InvalidRequest(std::vector<FieldError> errors);
ApiProblem InvalidField(std::string pointer, std::string detail);

// The status's message is the detail.
//   kInvalidArgument     400 invalid_request     kOutOfRange         429 rate_limited
//   kPermissionDenied    403 forbidden           kUnimplemented      501 not_implemented
//   kNotFound            404 not_found           kDeadlineExceeded   503 outcome_unknown
//   kAlreadyExists, kFailedPrecondition          kInternal, kDataLoss, kUnknown
//                        409 conflict                                500 internal_error
// All others are 503 "unavailable". A proposal's "not the leader" must be made kUnavailable first.
ApiProblem ProblemOf(const absl::Status& status);
// The equivalent of an SMTP refusal, such as that of SenderIdentity::CheckHeader().
ApiProblem ProblemOf(const smtp::Reply& refusal);

// The reason phrase: "Not Found".
std::string_view HttpStatusText(int status);

// The default error format: application/problem+json.
ApiResponse ProblemDetails(const ApiProblem& problem);

}  // namespace holdfast::node
