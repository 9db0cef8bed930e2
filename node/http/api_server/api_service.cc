#include "node/http/api_server/api_service.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <set>
#include <utility>

#include "base/awaited.h"
#include "base/text.h"
#include "node/bulk/templates/template_store.h"
#include "node/http/api_server/message_request.h"
#include "node/http/api_server/message_tracking.h"
#include "node/inbound/api/api_keys.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/streams/streams.h"
#include "node/inbound/submit/local_submission.h"
#include "node/outbound/suppression/unsubscribe_routes.h"
#include "smtp/compose/draft.h"

namespace holdfast::node {

extern const char kApiServerOpenApi[];

namespace {

constexpr absl::Duration kKeySweepInterval = absl::Seconds(1);

ApiResponse MethodNotAllowed(const std::vector<const ApiRoute*>& routes) {
  std::set<std::string> methods;
  for (const ApiRoute* route : routes) methods.insert(route->method);
  const std::string allowed = format("{}", fmt::join(methods, ", "));
  ApiResponse response =
      ApiProblem{405, "method_not_allowed", format("This path allows only {}.", allowed)};
  response.headers.emplace_back("Allow", allowed);
  return response;
}

ApiResponse QueuedAnswer(const SubmitResult& result) {
  JsonWriter json;
  json.BeginObject().Key("id").Text(result.queue_id).Key("message_id").Text(result.message_id);
  ApiResponse response = ApiResponse::Json(202, json.End().Take());
  if (result.repeated) response.headers.emplace_back("Idempotent-Replayed", "true");
  return response;
}

// Points at the member that has the tag, which is where an expansion without the link fails.
ApiProblem LinkProblem(const UnsubscribeLinkUse& link, const std::string& detail) {
  const bool is_about_tag = detail.starts_with(link.tag + ": ");
  return InvalidField(is_about_tag ? smtp::DraftErrorPointer(link.draft_with("").status()) : "",
                      detail);
}

}  // namespace

ApiProblem BodyTooLarge(const ApiRoute& route) {
  return {413, "too_large",
          format("The body of this request must have at most {} bytes.", route.body_bytes_max)};
}

ApiService::ApiService(Parts parts)
    : parts_(std::move(parts)),
      keys_(parts_.keys),
      connections_(parts_.registry.AddGauge("holdfast_api_connections",
                                            "Open connections to the HTTP API.")) {
  size_t next = 0;
  for (const char* const status : {"2xx", "4xx", "5xx"}) {
    responses_.at(next++) = &parts_.registry.AddCounter(
        "holdfast_api_requests_total", "Requests to the HTTP API, by class of the response.",
        {{"status", status}});
  }
  router_.Describe(kApiServerOpenApi);
  router_.Add({.method = "GET",
               .path = "/v1/openapi.json",
               .scope = ApiScope::kPublic,
               .body_bytes_max = 0,
               .handler = [this](const ApiRequest&) { return GetOpenApi(); }});
  router_.Add({.method = "POST",
               .path = "/v1/messages",
               .body_bytes_max = kApiBodyBytesMax,
               .queues_mail = true,
               .handler = [this](const ApiRequest& request) { return PostMessage(request); }});
  // Also on a node without a listener, because it may lead a group.
  const auto expire = [this](const DutyPass&) {
    if (parts_.health.MayExpire()) keys_.Sweep();
  };
  parts_.duties.Add({.name = "idempotency_keys",
                     .context = parts_.background,
                     .interval = kKeySweepInterval,
                     .pass = expire});
}

void ApiService::CountResponse(int status) {
  responses_.at(status < 400 ? 0 : status < 500 ? 1 : 2)->Increment();
}

std::optional<ApiProblem> ApiService::Reauthorize(const HttpHead& head, const ApiRoute& route,
                                                  ApiRequest* request) const {
  if (route.scope == ApiScope::kPublic) return std::nullopt;
  // It no longer learns that a key was removed.
  if (parts_.health.removed()) return ProblemOf(parts_.health.MayAccept());
  std::optional<ApiProblem> problem = AuthenticateApiKey(
      head.authorization, route.scope, *parts_.records.Current(), parts_.throttle, request);
  // A node that is starting or cut off may not know a valid key, and clients do not retry a 401.
  if (problem && problem->status == 401 && absl::IsUnavailable(parts_.health.MayAccept())) {
    return ProblemOf(parts_.health.MayAccept());
  }
  if (problem && !head.authorization.empty()) {
    smtp::ClientFacts client = request->client;
    client.auth_mechanism = "API-KEY";
    smtp::Rejection login;
    login.command = "AUTH";
    login.failed_user = UserOfPresentedKey(head.authorization, *parts_.records.Current());
    parts_.on_failed_login(client, login, smtp::Reply::Plain(problem->status, problem->detail));
  }
  return problem;
}

std::optional<ApiResponse> ApiService::Admit(const HttpHead& head, ApiRequest* request,
                                             const ApiRoute** route) const {
  ApiRouter::Match match =
      router_.Find(request->method, WithoutLinkPrefix(parts_.policy, request->path));
  if (match.route == nullptr) {
    if (match.others.empty()) {
      return ApiProblem{404, "not_found", "There is no such path; see /v1/openapi.json."};
    }
    *route = match.others.front();
    return MethodNotAllowed(match.others);
  }
  *route = match.route;
  request->parameters = std::move(match.parameters);
  if (auto problem = Reauthorize(head, *match.route, request)) return *std::move(problem);
  const uint64_t bytes = head.body_bytes.value_or(0);
  if (bytes > match.route->body_bytes_max) return BodyTooLarge(*match.route);
  if (!match.route->queues_mail) return std::nullopt;
  const absl::Status health = parts_.health.MayAccept(bytes > 0 ? bytes : kUndeclaredBytes);
  // With a key, the request waits for an election, and a repeat needs no leader.
  if (health.ok() || (absl::IsUnavailable(health) && request->Header("idempotency-key"))) {
    return std::nullopt;
  }
  return ProblemOf(absl::UnavailableError(health.message()));
}

ApiResponse ApiService::GetOpenApi() {
  std::call_once(described_, [this] { openapi_ = router_.OpenApi(); });
  return ApiResponse::Json(200, openapi_);
}

ApiResponse ApiService::PostMessage(const ApiRequest& request) {
  ApiMessage message;
  std::optional<ApiProblem> problem = keys_.ReadClaim(request, &message.idempotency);
  if (problem) return *std::move(problem);
  bool has_template = false;
  problem = ReadMessageRequest(request, &message, [&](std::string_view name) {
    has_template = true;
    return parts_.templates.LookupFor(request.user())(name);
  });
  if (problem && has_template && message.idempotency) {
    // The template may have changed since the first request. Without recipients, nothing is queued.
    message.recipients.clear();
    const SubmitResult first = Submit(request.client, std::move(message));
    if (first.repeated) return QueuedAnswer(first);
    return first.problem && first.problem->status >= 500 ? *first.problem : *problem;
  }
  if (problem) return *std::move(problem);
  const absl::Status stream = ChooseStream(parts_.policy.Current()->settings(),
                                           {.stream = message.stream, .is_operator = true})
                                  .status();
  const std::optional<UnsubscribeLinkUse> link = message.link;
  SubmitResult result = Submit(request.client, std::move(message));
  if (link && result.problem && result.problem->status == 400 && result.problem->errors.empty()) {
    result.problem = LinkProblem(*link, result.problem->detail);
  }
  // The submit path does not know where the request names the stream.
  if (result.problem && !result.problem->errors.empty() && !stream.ok())
    return InvalidField(request.MediaType() == "application/json" ? "/stream" : "stream",
                        std::string(Message(stream)));
  if (result.problem) return *result.problem;
  return QueuedAnswer(result);
}

SubmitResult ApiService::Submit(const smtp::ClientFacts& client, ApiMessage message) {
  const absl::Status linked = AddLinks(parts_, parts_.suppression, parts_.path, client, message);
  if (!linked.ok()) {
    // A repeat still gets its first answer. Without recipients, nothing is queued.
    message.recipients.clear();
    SubmitResult first = message.idempotency ? Submit(client, std::move(message)) : SubmitResult();
    if (!first.repeated) first.problem = ProblemOf(linked);
    return first;
  }
  const Clock& clock = parts_.clock;
  const smtp::SessionOptions options = parts_.session_options();
  const auto submission = std::make_shared<LocalSubmission>(
      LocalSubmission::Parts{parts_.path, parts_.admission, parts_.observer, &parts_.checks, keys_,
                             clock, parts_.leader_wait},
      options, client, std::move(message));
  const boost::asio::any_io_executor& executor =
      parts_.executors[turn_++ % parts_.executors.size()];
  const Awaited<SubmitResult> ended;
  boost::asio::co_spawn(executor, submission->Run(),
                        [submission, ended](const std::exception_ptr& failure, SubmitResult end) {
                          if (failure != nullptr) std::rethrow_exception(failure);
                          ended.Set(std::move(end));
                        });
  const absl::Duration until = clock.SinceBoot() + options.limits.check_timeout;
  while (true) {
    std::optional<SubmitResult> result = ended.Wait(absl::Milliseconds(200));
    if (result) return *std::move(result);
    if (!cancelled_ && clock.SinceBoot() < until) continue;
    boost::asio::post(executor, [submission] { submission->Cancel(); });
  }
}

}  // namespace holdfast::node
