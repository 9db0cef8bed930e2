// Fuzzes the header of a request for the dashboard's data. No header grants access to a client that
// is not local and does not know the password.
//
// The input has a field on each line: Host, Referer, X-Forwarded-For, Authorization.
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/check.h"
#include "base/log.h"
#include "node/config/config_reader.h"
#include "node/http/monitor/dashboard_auth.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kPassword = "2b6f0cc904d137be2e1730235f5664094b831186";

std::string_view NextLine(std::string_view* rest) {
  const std::string_view line = rest->substr(0, rest->find('\n'));
  rest->remove_prefix(line.size() + (line.size() < rest->size() ? 1 : 0));
  return line;
}

void Ask(std::string_view text) {
  static const auto snapshot = std::make_shared<const PolicySnapshot>(
      1, ReadPolicy(R"(page_login { user: "ops" password_secret: "page" })").settings);
  HOLDFAST_CHECK(snapshot->settings().page_login.has_value());
  PolicyHolder policy;
  policy.Publish(snapshot);
  policy.SetKnown(true);
  AuthThrottle guard;
  const ManualClock clock(absl::FromUnixSeconds(1'700'000'000));
  const DashboardAuth door({policy,
                            [](const std::string&) -> absl::StatusOr<LoginSecret> {
                              return LoginSecret{std::string(kPassword), 1};
                            },
                            guard, clock});
  PageVisit visit;
  visit.server = smtp::Endpoint::Parse("192.0.2.7:7080").value();
  for (std::string_view* field :
       {&visit.host, &visit.referer, &visit.forwarded_for, &visit.authorization}) {
    *field = NextLine(&text);
  }
  visit.client = smtp::Endpoint::Parse("198.51.100.1:40000").value();
  HOLDFAST_CHECK(door.Ask(visit).access == PageAccess::kLogIn);
  visit.client = smtp::Endpoint::Parse("127.0.0.1:40000").value();
  visit.proxied = true;
  HOLDFAST_CHECK(door.Ask(visit).access == PageAccess::kLogIn);
}

}  // namespace
}  // namespace holdfast::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  holdfast::SetLogLevel(holdfast::LogLevel::kError);  // Each failed login is logged.
  holdfast::node::Ask({reinterpret_cast<const char*>(data), size});
  return 0;
}
