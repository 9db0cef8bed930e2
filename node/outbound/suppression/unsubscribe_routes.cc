#include "node/outbound/suppression/unsubscribe_routes.h"

#include <absl/strings/str_replace.h>

#include <optional>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/stream_settings.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/router.h"
#include "node/outbound/suppression/suppressions.h"
#include "node/outbound/suppression/token_keys.h"
#include "node/replication/control/policy.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kUnsubscribeStyle =
    ":root{color-scheme:light dark}"
    "body{font:1.1rem/1.5 system-ui,sans-serif;max-width:32rem;margin:4rem auto;padding:0 1rem}"
    "button{font:inherit;padding:.6rem 1.4rem;border:0;border-radius:.3rem;color:#fff;"
    "background:#1a56b0;cursor:pointer}";

std::string PageText(std::string_view text) {
  return absl::StrReplaceAll(ToAbsl(text), {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
}

// Only `content` is HTML. The recipient is not shown, because links get forwarded.
ApiResponse UnsubscribePage(int status, std::string_view title, std::string_view content,
                            const UnsubscribeTexts& texts = {}) {
  const std::string sender =
      texts.sender.empty() ? "" : format("<p><strong>{}</strong></p>\n", PageText(texts.sender));
  ApiResponse page(
      status, "text/html; charset=utf-8",
      format("<!DOCTYPE html>\n<html lang=\"{3}\">\n<meta charset=\"utf-8\">\n"
             "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">\n"
             "<title>{0}</title>\n<style>{1}</style>\n"
             "<main dir=\"auto\">\n{4}<h1>{0}</h1>\n{2}\n</main>\n</html>\n",
             PageText(title), kUnsubscribeStyle, content, texts.language, sender));
  page.headers = {{"Content-Security-Policy",
                   "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; "
                   "frame-ancestors 'none'"},
                  {"Referrer-Policy", "no-referrer"},
                  {"X-Robots-Tag", "noindex"}};
  return page;
}

absl::StatusOr<ResolvedToken> ResolveLink(Suppressions& suppressions, const ApiRequest& request) {
  return suppressions.Resolve(std::string(request.Parameter("token")), TokenPurpose::kUnsubscribe);
}

UnsubscribeTexts TextsOfLink(const PolicyHolder& policy, const ResolvedToken& link) {
  const std::shared_ptr<const PolicySnapshot> current = policy.Current();
  const StreamSettings* const stream = FindStream(current->settings(), link.origin.stream);
  UnsubscribeTexts texts = stream == nullptr ? UnsubscribeTexts() : stream->unsubscribe_page;
  if (texts.sender.empty()) texts.sender = link.token.sender;
  return texts;
}

ApiResponse ShowUnsubscribeButton(Suppressions& suppressions, const PolicyHolder& policy,
                                  const ApiRequest& request) {
  const absl::StatusOr<ResolvedToken> resolved = ResolveLink(suppressions, request);
  if (!resolved.ok()) return TokenProblem(resolved.status());
  const UnsubscribeTexts texts = TextsOfLink(policy, *resolved);
  return UnsubscribePage(
      200, texts.title,
      format("<p>{}</p>\n<form method=\"post\">\n"
             "<input type=\"hidden\" name=\"List-Unsubscribe\" value=\"One-Click\">\n"
             "<button>{}</button>\n</form>",
             PageText(texts.text), PageText(texts.title)),
      texts);
}

std::optional<ApiProblem> CheckOneClickBody(const ApiRequest& request) {
  // The example in RFC 8058 8.3 is not a valid form: its delimiters lack the two leading hyphens.
  constexpr std::string_view kPart = "name=\"List-Unsubscribe\"\r\n\r\nOne-Click";
  if (request.body.contains(kPart)) return std::nullopt;
  ApiFields form;
  if (auto problem = ParseFormBody(request, &form)) return problem;
  const ApiField* const field = FindField(form, "List-Unsubscribe");
  if (field != nullptr && field->value.starts_with("One-Click")) return std::nullopt;
  return InvalidField("List-Unsubscribe", "must be One-Click");
}

ApiResponse RecordUnsubscribe(Suppressions& suppressions, const PolicyHolder& policy,
                              const CommitFeedback& record, const ApiRequest& request) {
  const absl::StatusOr<ResolvedToken> resolved = ResolveLink(suppressions, request);
  if (!resolved.ok()) return TokenProblem(resolved.status());
  if (auto problem = CheckOneClickBody(request)) return *std::move(problem);
  command::Feedback feedback = FeedbackAbout(*resolved);
  feedback.set_kind(command::Feedback::UNSUBSCRIBE);
  feedback.set_suppress(true);
  feedback.set_from_domain(resolved->token.sender);
  if (const absl::Status recorded = record(feedback, request.deadline); !recorded.ok()) {
    return ProblemOf(absl::UnavailableError(recorded.message()));
  }
  const UnsubscribeTexts texts = TextsOfLink(policy, *resolved);
  return UnsubscribePage(200, texts.done_title, format("<p>{}</p>", PageText(texts.done_text)),
                         texts);
}

}  // namespace

std::string_view WithoutLinkPrefix(const PolicyHolder& policy, std::string_view path) {
  const std::string_view before_token = path.substr(0, path.rfind('/') + 1);
  for (const std::string_view route : {kUnsubscribePath, kOpenPath, kClickPath}) {
    if (before_token == route || !before_token.ends_with(route)) continue;
    const std::string_view prefix = before_token.substr(0, before_token.size() - route.size());
    // The migration guide of 0.6.0 had this path, so it is in mail that was sent.
    if (prefix == "/u") return path.substr(prefix.size());
    const std::shared_ptr<const PolicySnapshot> current = policy.Current();
    if (current->settings().streams == nullptr) break;
    for (const auto& [name, stream] : current->settings().streams->by_name) {
      const std::string_view base = LinkBase(stream.unsubscribe_url);
      const size_t begin = base.find('/', base.find("//") + 2);
      if (begin != base.npos && base.substr(begin) == prefix) return path.substr(prefix.size());
    }
  }
  return path;
}

ApiResponse LinkProblemPage(const ApiProblem& problem) {
  if (problem.status == 404) {
    return UnsubscribePage(404, kInvalidLinkTitle,
                           "<p>Check that the whole link was copied from the message.</p>");
  }
  if (problem.status == 410) {
    return UnsubscribePage(410, "This link has been disabled",
                           "<p>The operator of the mail service has disabled it.</p>");
  }
  if (problem.status >= 500 || problem.status == 429) {
    return UnsubscribePage(problem.status, "Please try again later",
                           "<p>Your request could not be recorded at the moment.</p>");
  }
  return UnsubscribePage(problem.status, "This request is not valid",
                         "<p>Open the link in the message again, and press the button.</p>");
}

ApiProblem TokenProblem(const absl::Status& status) {
  return ProblemOf(absl::IsNotFound(status) ? status : absl::UnavailableError(status.message()));
}

void AddUnsubscribeRoutes(ApiRouter& router, Suppressions& suppressions, const PolicyHolder& policy,
                          CommitFeedback record) {
  ApiRoute route{.method = "GET",
                 .path = format("{}{{token}}", kUnsubscribePath),
                 .scope = ApiScope::kPublic,
                 .body_bytes_max = 8 << 10,
                 .format_problem = LinkProblemPage};
  route.handler = [&suppressions, &policy](const ApiRequest& request) {
    return ShowUnsubscribeButton(suppressions, policy, request);
  };
  router.Add(route);
  route.method = "POST";
  route.handler = [&suppressions, &policy, record = std::move(record)](const ApiRequest& request) {
    return RecordUnsubscribe(suppressions, policy, record, request);
  };
  router.Add(std::move(route));
}

}  // namespace holdfast::node
