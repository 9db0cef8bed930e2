#include "node/http/compat/provider_routes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "node/bulk/mailing/mailings.h"
#include "node/bulk/templates/provider_tags.h"
#include "node/http/compat/mailgun_feedback.h"
#include "node/http/compat/mailgun_request.h"
#include "node/http/compat/mailgun_templates.h"
#include "node/http/compat/sendgrid_request.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/json_writer.h"
#include "node/inbound/api/router.h"
#include "node/inbound/streams/streams.h"
#include "node/replication/control/policy.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

constexpr uint64_t kMailgunListBodyBytesMax = 1 << 20;

struct ProviderResult {
  std::optional<ApiProblem> problem = std::nullopt;
  std::string id = {};          // The queue id, or the id of the mailing.
  std::string message_id = {};  // With angle brackets.
};

// Both providers answer 400 to whatever is wrong with a request's content.
int ProviderStatus(const ApiProblem& problem) {
  return problem.status == 422 ? 400 : problem.status;
}

ApiResponse MailgunProblem(const ApiProblem& problem) {
  JsonWriter json;
  json.BeginObject().Key("message").Text(problem.detail);
  return ApiResponse::Json(ProviderStatus(problem), json.End().Take());
}

ApiResponse SendGridProblem(const ApiProblem& problem) {
  JsonWriter json;
  json.BeginObject().Key("errors").BeginArray();
  if (problem.errors.empty()) {
    json.BeginObject().Key("message").Text(problem.detail).Key("field").Null();
    json.Key("help").Null().End();
  }
  for (const FieldError& error : problem.errors) {
    std::string field = error.pointer.substr(error.pointer.starts_with('/') ? 1 : 0);
    std::replace(field.begin(), field.end(), '/', '.');
    json.BeginObject().Key("message");
    json.Text(format("{}: {}", field.empty() ? "request" : field, error.detail));
    json.Key("field").Text(field).Key("help").Null().End();
  }
  return ApiResponse::Json(ProviderStatus(problem), json.End().End().Take());
}

ProviderResult SendAsMailing(const ProviderParts& parts, const ApiRequest& request,
                             ProviderMail mail) {
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  if (mail.stream.empty() && mail.IsPersonalMailing()) {
    const StreamSettings* const stream =
        ChooseStream(policy->settings(), {.user = request.user()}).value_or(nullptr);
    if (stream != nullptr && !stream->bulk) mail.stream = stream->name;
  }
  const auto chosen = ChooseStream(
      policy->settings(), {.stream = mail.stream, .user = request.user(), .is_mailing = true});
  const bool has_url = chosen.ok() && !(*chosen)->unsubscribe_url.empty();
  const std::string option =
      has_url ? mail.AddUnsubscribeLinks() : ProviderMail(mail).AddUnsubscribeLinks();
  if (!has_url && !option.empty()) {
    NoteIgnoredOption(option, "the stream has no unsubscribe_url", mail.ignored_options);
  }
  const std::string tag = mail.unsubscribe_tag;
  const bool is_personal = mail.IsPersonalMailing();  // It may have got a link just now.
  const auto from = smtp::ReadAddress(mail.draft.from.address);
  if (!from.ok()) return {ProblemOf(Annotate(from.status(), "from"))};
  absl::StatusOr<admin::CreateMailingRequest> create = MailingOf(std::move(mail));
  if (!create.ok()) return {ProblemOf(create.status())};
  MailingCaller caller{request.user(), "", request.client.address.ToString(), request.deadline};
  caller.is_personal = is_personal;
  admin::MailingResponse response;
  const absl::Status status = parts.mailings.Create(caller, *create, &response);
  if (response.refused() && !response.problems().empty()) {
    const admin::MailingProblem& first = response.problems(0);
    return {ApiProblem{400, "invalid_request",
                       format("recipient {}: {}", first.address(), first.text())}};
  }
  if (!status.ok()) return {ProblemOf(NamingUnsubscribeTag(status, tag))};
  const std::string id = create->dry_run() ? "test" : response.mailing().id();
  return {std::nullopt, id, format("<{}@{}>", id, from->path.domain_key)};
}

// These APIs have no idempotency key, so each request is new mail, even if it equals another.
ProviderResult SendProviderMail(const ProviderParts& parts, const ApiRequest& request,
                                ProviderMail mail) {
  if (mail.is_mailing) return SendAsMailing(parts, request, std::move(mail));
  absl::StatusOr<ApiMessage> message = MessageOf(std::move(mail));
  if (!message.ok()) return {ProblemOf(message.status())};
  const bool dry_run = message->dry_run;
  const std::string sender = message->sender;
  SubmitResult result = parts.submitter.Submit(request.client, *std::move(message));
  if (result.problem && result.problem->code == "outcome_unknown") {
    result.problem->detail =
        "The cluster did not confirm the message in time, and it may or may not be queued.";
  }
  if (result.problem || !dry_run) {
    return {std::move(result.problem), std::move(result.queue_id), std::move(result.message_id)};
  }
  return {std::nullopt, "test", format("<test@{}>", sender.substr(sender.rfind('@') + 1))};
}

ApiResponse PostMailgunMessage(const ProviderParts& parts, const ApiRequest& request, bool mime) {
  ApiFields form;
  if (auto problem = ParseFormBody(request, &form)) return *std::move(problem);
  form.insert(form.end(), request.query.begin(), request.query.end());
  absl::StatusOr<ProviderMail> mail =
      ReadMailgunForm(form, mime, parts.templates.LookupFor(request.user()));
  if (!mail.ok()) return ProblemOf(mail.status());
  ProviderResult result = SendProviderMail(parts, request, *std::move(mail));
  if (result.problem) return *std::move(result.problem);
  JsonWriter json;
  json.BeginObject().Key("id").Text(result.message_id).Key("message").Text("Queued. Thank you.");
  return ApiResponse::Json(200, json.End().Take());
}

ApiResponse PostSendGridMail(const ProviderParts& parts, const ApiRequest& request) {
  ProviderMail mail;
  {
    JsonValue document;
    if (auto problem = ParseJsonBody(request, &document)) return *std::move(problem);
    const TemplateLookup lookup = parts.templates.LookupFor(request.user());
    if (auto problem = ReadSendGridMail(document, &mail, lookup)) return *std::move(problem);
  }
  ApiResponse response(mail.test_mode ? 200 : 202, "", "");
  ProviderResult result = SendProviderMail(parts, request, std::move(mail));
  if (result.problem) return *std::move(result.problem);
  response.headers.emplace_back("X-Message-Id", result.id);
  return response;
}

void AddMailgunListRoutes(const ProviderParts& parts, std::string_view list, ApiRouter& router) {
  const auto add = [&](std::string_view method, std::string_view suffix, auto handler) {
    router.Add({.method = std::string(method),
                .path = format("/v3/{{domain}}/{}{}", list, suffix),
                .scope = ApiScope::kSuppressions,
                .body_bytes_max = kMailgunListBodyBytesMax,
                .format_problem = MailgunProblem,
                .handler = [parts, list, handler](const ApiRequest& request) {
                  return handler(parts, list, request);
                }});
  };
  add("GET", "", ListMailgunSuppressions);
  add("POST", "", AddMailgunSuppressions);
  add("GET", "/{address}", GetMailgunSuppression);
  add("DELETE", "/{address}", RemoveMailgunSuppression);
}

}  // namespace

void AddProviderRoutes(const ProviderParts& parts, ApiRouter& router) {
  for (const bool mime : {false, true}) {
    router.Add({.method = "POST",
                .path = mime ? "/v3/{domain}/messages.mime" : "/v3/{domain}/messages",
                .body_bytes_max = kApiBodyBytesMax,
                .queues_mail = true,
                .format_problem = MailgunProblem,
                .handler = [parts, mime](const ApiRequest& request) {
                  return PostMailgunMessage(parts, request, mime);
                }});
  }
  for (const char* path : {"/v3/{domain}/events", "/v3/{domain}/events/{page}"}) {
    router.Add({.method = "GET",
                .path = path,
                .scope = ApiScope::kEvents,
                .format_problem = MailgunProblem,
                .handler = [parts](const ApiRequest& request) {
                  return GetMailgunEvents(parts, request);
                }});
  }
  for (const char* list : {"bounces", "complaints", "unsubscribes"}) {
    AddMailgunListRoutes(parts, list, router);
  }
  ApiRoute template_route;
  template_route.format_problem = MailgunProblem;
  AddMailgunTemplateRoutes(parts.templates, template_route, router);
  router.Add(
      {.method = "POST",
       .path = "/v3/mail/send",
       .body_bytes_max = kApiBodyBytesMax,
       .queues_mail = true,
       .format_problem = SendGridProblem,
       .handler = [parts](const ApiRequest& request) { return PostSendGridMail(parts, request); }});
}

}  // namespace holdfast::node
