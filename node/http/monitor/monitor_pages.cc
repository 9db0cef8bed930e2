#include "node/http/monitor/monitor_pages.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "base/status.h"

namespace holdfast::node {
namespace {

ApiResponse TextPage(int status, std::string text) {
  return {status, "text/plain; charset=utf-8", std::move(text)};
}

ApiResponse WithField(ApiResponse response, std::string name, std::string value) {
  response.headers.emplace_back(std::move(name), std::move(value));
  return response;
}

ApiResponse WithPageFields(ApiResponse response, const ApiRequest& request) {
  if (request.path == "/overview.json")
    response.headers.emplace_back("Cross-Origin-Resource-Policy", "same-origin");
  response.headers.emplace_back("Server", "Holdfast");
  const bool is_asset = response.status == 200 && request.path.starts_with("/assets/");
  response.headers.emplace_back("Cache-Control",
                                is_asset ? "max-age=31536000, immutable" : "no-store");
  return response;
}

// A response, or the route that answers on the worker.
using PageOrRoute = std::variant<ApiResponse, const ApiRoute*>;

class ReadOnlyPages final : public HttpService {
 public:
  using Get = std::function<PageOrRoute(const HttpHead&, const ApiRequest&)>;
  explicit ReadOnlyPages(Get get) : get_(std::move(get)) {}

  std::optional<ApiResponse> Admit(const HttpHead& head, ApiRequest* request,
                                   const ApiRoute** route) const override {
    PageOrRoute page =
        request->method == "GET"
            ? get_(head, *request)
            : WithField(TextPage(405, "only GET and HEAD are allowed\n"), "Allow", "GET, HEAD");
    if (auto* const response = std::get_if<ApiResponse>(&page))
      return WithPageFields(std::move(*response), *request);
    const ApiRoute* const on_worker = std::get<const ApiRoute*>(page);
    if (head.body_bytes.value_or(0) > on_worker->body_bytes_max) return BodyTooLarge(*on_worker);
    *route = on_worker;
    return std::nullopt;
  }

 private:
  const Get get_;
};

struct OverviewRoutes {
  ApiRoute anonymous;
  ApiRoute logged_in;
};

PageOrRoute AdmitToOverview(const HttpSources& sources, const OverviewRoutes& routes,
                            const PageVisit& visit) {
  PageAnswer answer;
  if (sources.may_view) {
    answer = sources.may_view(visit);
  } else if (!IsLocal(visit)) {
    answer = {PageAccess::kClosed, AccessAdvice(visit), {}};
  }
  switch (answer.access) {
    case PageAccess::kOpen:
      break;
    case PageAccess::kLogIn:
      return WithField(TextPage(401, answer.text), "WWW-Authenticate",
                       R"(Basic realm="Holdfast", charset="UTF-8")");
    case PageAccess::kClosed:
      return TextPage(403, answer.text);
    case PageAccess::kLater:
      return WithField(
          TextPage(429, answer.text), "Retry-After",
          std::to_string(absl::ToInt64Seconds(absl::Ceil(answer.wait, absl::Seconds(1)))));
    case PageAccess::kBroken:
      return TextPage(503, answer.text);
  }
  return answer.logged_in ? &routes.logged_in : &routes.anonymous;
}

ApiResponse OverviewPage(const HttpSources& sources, bool logged_in) {
  std::string json = sources.overview_json(logged_in);
  if (!json.empty()) return ApiResponse::Json(200, std::move(json));
  const absl::Status ready = sources.ready();
  return TextPage(503,
                  format("This node is starting{}{}\n", ready.ok() ? "" : ": ", Message(ready)));
}

ApiRoute OverviewRoute(const HttpSources& sources, bool logged_in) {
  ApiRoute route;
  route.handler = [sources, logged_in](const ApiRequest& request) {
    return WithPageFields(OverviewPage(sources, logged_in), request);
  };
  return route;
}

ApiResponse ReadyPage(const absl::Status& ready, bool caught_up) {
  if (!ready.ok()) return TextPage(503, format("not ready: {}\n", Message(ready)));
  if (caught_up) return TextPage(200, "ready\n");
  return TextPage(503, "not ready: this node has not caught up with all groups yet\n");
}

ApiResponse FilePage(const ConsoleFile& file) {
  ApiResponse response(200, std::string(file.content_type), std::string(file.content));
  response.headers = {{"Content-Security-Policy",
                       "default-src 'none'; style-src 'self' 'unsafe-inline'; script-src 'self'; "
                       "connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action "
                       "'none'; frame-ancestors 'none'"},
                      // IsLocal() reads the Referer.
                      {"Referrer-Policy", "same-origin"},
                      {"Cross-Origin-Resource-Policy", "same-origin"}};
  if (file.is_gzipped) response.headers.emplace_back("Content-Encoding", "gzip");
  return response;
}

PageOrRoute MonitorPage(const HttpSources& sources, const OverviewRoutes& routes,
                        const HttpHead& head, const ApiRequest& request) {
  const std::string& path = request.path;
  if (path == "/healthz") return TextPage(200, "ok\n");
  if (path == "/readyz") return ReadyPage(sources.ready(), /*caught_up=*/true);
  if (path == "/readyz/caught-up") return ReadyPage(sources.ready(), sources.caught_up());
  if (path == "/metrics" && sources.metrics_text) {
    return ApiResponse{200, "text/plain; version=0.0.4; charset=utf-8", sources.metrics_text()};
  }
  if (path == "/status.json" && sources.status_json) {
    return ApiResponse::Json(200, sources.status_json());
  }
  if (!sources.overview_json) return TextPage(404, "not found; try /healthz or /readyz\n");
  if (path == "/overview.json") return AdmitToOverview(sources, routes, VisitOf(head, request));
  for (const ConsoleFile& file : sources.files) {
    if (path == format("/{}", file.path == "index.html" ? "" : file.path)) return FilePage(file);
  }
  return TextPage(404, format("not found; try /{}, /healthz, /readyz{} or /overview.json\n",
                              sources.metrics_text ? ", /metrics" : "",
                              sources.status_json ? ", /status.json" : ""));
}

// Empty if `path` is not that of a challenge.
std::string ChallengeTokenOf(std::string_view path) {
  constexpr std::string_view kPrefix = "/.well-known/acme-challenge/";
  constexpr size_t kTokenBytesMax = 128;
  if (!path.starts_with(kPrefix)) return "";
  path.remove_prefix(kPrefix.size());
  const bool is_base64url = std::all_of(path.begin(), path.end(), [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_';
  });
  return std::string(is_base64url && path.size() <= kTokenBytesMax ? path : "");
}

}  // namespace

std::unique_ptr<HttpService> MakeMonitorPages(HttpSources sources) {
  OverviewRoutes routes{OverviewRoute(sources, /*logged_in=*/false),
                        OverviewRoute(sources, /*logged_in=*/true)};
  return std::make_unique<ReadOnlyPages>(
      std::bind_front(MonitorPage, std::move(sources), std::move(routes)));
}

std::unique_ptr<HttpService> MakeChallengePages(std::function<bool()> has_started,
                                                FindAcmeChallenge find) {
  return std::make_unique<ReadOnlyPages>([=](const HttpHead&, const ApiRequest& request) {
    const std::string token = ChallengeTokenOf(request.path);
    if (token.empty()) return TextPage(404, "not found; this port serves only ACME challenges\n");
    if (!has_started()) return TextPage(503, "This node is starting\n");
    std::optional<std::string> answer = find(token);
    if (!answer) return TextPage(404, "there is no such challenge\n");
    return ApiResponse(200, "application/octet-stream", *std::move(answer));
  });
}

HttpListenerOptions MonitorListenerOptions(const SocketAddress& address,
                                           const AdminSettings& admin) {
  HttpListenerOptions options;
  options.address = address;
  options.connections_max = admin.http_connections_max;
  options.idle_timeout = admin.http_timeout;
  options.threads = 1;
  options.evicts_idlest = true;
  options.syntax = HttpSyntax::kLenient;
  return options;
}

}  // namespace holdfast::node
