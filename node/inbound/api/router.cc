#include "node/inbound/api/router.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "node/inbound/api/form.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/json_writer.h"

namespace holdfast::node {
namespace {

// Removes "/segment" from the front of `path`.
std::string_view TakeSegment(std::string_view& path) {
  path.remove_prefix(1);
  const std::string_view segment = path.substr(0, path.find('/'));
  path.remove_prefix(segment.size());
  return segment;
}

// The parameters, if `path` matches `pattern`. Both begin with "/".
std::optional<ApiFields> MatchPath(std::string_view pattern, std::string_view path) {
  ApiFields parameters;
  while (!pattern.empty() && !path.empty()) {
    const std::string_view wanted = TakeSegment(pattern);
    const std::string_view given = TakeSegment(path);
    if (wanted.starts_with('{') && !given.empty()) {
      parameters.push_back(
          {std::string(wanted.substr(1, wanted.size() - 2)), PercentDecoded(given)});
    } else if (wanted != given) {
      return std::nullopt;
    }
  }
  if (!pattern.empty() || !path.empty()) return std::nullopt;
  return parameters;
}

void MergeFragment(JsonValue from, JsonValue& into) {
  const bool is_object = from.kind == JsonValue::Kind::kObject;
  HOLDFAST_CHECK(from.kind == into.kind && (is_object || from.kind == JsonValue::Kind::kArray))
      << "OpenAPI fragments define `" << from.name << "` twice";
  for (JsonValue& item : from.items) {
    const auto known = std::find_if(into.items.begin(), into.items.end(), [&](const auto& one) {
      return is_object && one.name == item.name;
    });
    if (known == into.items.end()) {
      into.items.push_back(std::move(item));
    } else {
      MergeFragment(std::move(item), *known);
    }
  }
}

}  // namespace

void ApiRouter::Add(ApiRoute route) {
  HOLDFAST_CHECK(route.path.starts_with('/') && route.handler && route.format_problem &&
                 route.body_bytes_max <= kApiBodyBytesMax)
      << "invalid route " << route.path;
  routes_.push_back(std::move(route));
}

ApiRouter::Match ApiRouter::Find(std::string_view method, std::string_view path) const {
  Match match;
  if (!path.starts_with('/')) return match;
  for (const ApiRoute& route : routes_) {
    std::optional<ApiFields> parameters = MatchPath(route.path, path);
    if (!parameters) continue;
    if (route.method != method) {
      match.others.push_back(&route);
    } else if (match.route == nullptr || route.path.find('{') > match.route->path.find('{')) {
      match.route = &route;
      match.parameters = *std::move(parameters);
    }
  }
  return match;
}

std::string ApiRouter::OpenApi() const {
  JsonValue merged;
  merged.kind = JsonValue::Kind::kObject;
  for (const std::string_view text : fragments_) {
    JsonValue fragment;
    const std::optional<ApiProblem> problem = ParseJson(text, &fragment);
    HOLDFAST_CHECK(!problem) << "OpenAPI fragment: " << problem->detail;
    MergeFragment(std::move(fragment), merged);
  }
  return JsonWriter().Value(merged).Take();
}

}  // namespace holdfast::node
