#include "node/inbound/api/response.h"

#include "base/status.h"
#include "base/text.h"
#include "node/inbound/api/json_writer.h"

namespace holdfast::node {

std::string_view HttpStatusText(int status) {
  static constexpr std::pair<int, std::string_view> kTexts[] = {
      {200, "OK"},
      {201, "Created"},
      {202, "Accepted"},
      {204, "No Content"},
      {302, "Found"},
      {400, "Bad Request"},
      {401, "Unauthorized"},
      {403, "Forbidden"},
      {404, "Not Found"},
      {405, "Method Not Allowed"},
      {408, "Request Timeout"},
      {409, "Conflict"},
      {410, "Gone"},
      {413, "Content Too Large"},
      {415, "Unsupported Media Type"},
      {417, "Expectation Failed"},
      {422, "Unprocessable Content"},
      {429, "Too Many Requests"},
      {431, "Request Header Fields Too Large"},
      {500, "Internal Server Error"},
      {501, "Not Implemented"},
      {503, "Service Unavailable"},
      {504, "Gateway Timeout"},
  };
  for (const auto& [code, text] : kTexts) {
    if (code == status) return text;
  }
  return status < 400 ? "Success" : "Error";
}

ApiProblem InvalidRequest(std::vector<FieldError> errors) {
  const FieldError& first = errors.at(0);
  std::string detail =
      format("{}: {}", first.pointer.empty() ? "request" : first.pointer, first.detail);
  if (errors.size() > 1) detail += format(" (and {} more)", errors.size() - 1);
  return {400, "invalid_request", std::move(detail), std::move(errors)};
}

ApiProblem InvalidField(std::string pointer, std::string detail) {
  return InvalidRequest({FieldError{std::move(pointer), std::move(detail)}});
}

ApiProblem ProblemOf(const absl::Status& status) {
  const std::string detail(Message(status));
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
      return {400, "invalid_request", detail};
    case absl::StatusCode::kPermissionDenied:
      return {403, "forbidden", detail};
    case absl::StatusCode::kNotFound:
      return {404, "not_found", detail};
    case absl::StatusCode::kAlreadyExists:
    case absl::StatusCode::kFailedPrecondition:
      return {409, "conflict", detail};
    case absl::StatusCode::kOutOfRange:
      return {429, "rate_limited", detail, {}, smtp::RetryAfter(status)};
    case absl::StatusCode::kUnimplemented:
      return {501, "not_implemented", detail};
    case absl::StatusCode::kDeadlineExceeded:
      return {503, "outcome_unknown", detail};
    case absl::StatusCode::kInternal:
    case absl::StatusCode::kDataLoss:
    case absl::StatusCode::kUnknown:
      return {500, "internal_error", detail};
    default:
      return {503, "unavailable", detail};
  }
}

ApiProblem ProblemOf(const smtp::Reply& refusal) {
  const std::string detail = format("{}", fmt::join(refusal.lines(), " "));
  const smtp::EnhancedCode code = refusal.enhanced().value_or(smtp::EnhancedCode());
  const bool by_policy = code.subject == 7;
  // The client would have to split the message, so a retry cannot succeed.
  if (code == smtp::EnhancedCode{4, 5, 3}) return {422, "too_many_recipients", detail};
  if (refusal.temporary()) {
    const bool is_limit = by_policy && (refusal.code() == 450 || refusal.code() == 421);
    if (is_limit) return {429, "rate_limited", detail, {}, refusal.retry_after()};
    return {503, "unavailable", detail};
  }
  if (code == smtp::EnhancedCode{5, 3, 4}) return {413, "too_large", detail};
  if (by_policy) return {403, "forbidden", detail};
  if (refusal.code() == 501) return {400, "invalid_request", detail};
  return {422, "message_refused", detail};
}

ApiResponse ProblemDetails(const ApiProblem& problem) {
  JsonWriter json;
  json.BeginObject().Key("type").Text("about:blank");
  json.Key("title").Text(HttpStatusText(problem.status)).Key("status").Integer(problem.status);
  json.Key("code").Text(problem.code).Key("detail").Text(problem.detail);
  if (!problem.errors.empty()) {
    json.Key("errors").BeginArray();
    for (const FieldError& error : problem.errors) {
      const bool is_pointer = error.pointer.empty() || error.pointer.starts_with('/');
      json.BeginObject().Key(is_pointer ? "pointer" : "parameter").Text(error.pointer);
      json.Key("detail").Text(error.detail).End();
    }
    json.End();
  }
  return {problem.status, "application/problem+json", json.End().Take()};
}

}  // namespace holdfast::node
