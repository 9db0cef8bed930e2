#include "node/http/monitor/dashboard.h"

#include "base/check.h"

namespace holdfast::node {
namespace {

std::string_view TypeOf(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  HOLDFAST_CHECK(name.ends_with(".svg")) << name;
  return "image/svg+xml";
}

}  // namespace

std::optional<DashboardFile> FindDashboardFile(std::string_view path) {
  if (!path.starts_with('/')) return std::nullopt;
  const std::string_view name = path == "/" ? "page.html" : path.substr(1);
  for (const DashboardText* one = kDashboardTexts; !one->name.empty(); ++one) {
    if (one->name == name) return DashboardFile{TypeOf(name), one->text};
  }
  return std::nullopt;
}

}  // namespace holdfast::node
