// `holdfast route ...`: tests of delivery routes.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/routes.grpc.pb.h"

namespace holdfast::cli {
namespace {

using RouteStub = admin::Routes::Stub;

// Allows for several slow servers in a row.
constexpr double kRouteSeconds = 90;
constexpr size_t kShownMax = 600;  // For a server's reply.

void AddTest(CLI::App* route, Session& session) {
  CLI::App* const verb = route->add_subcommand(
      "test", "Connect and authenticate to the next hop of a destination, without sending mail");
  const auto request = std::make_shared<admin::RouteTestRequest>();
  verb->add_option("DESTINATION", *request->mutable_destination(), "an address or a domain")
      ->required();
  verb->add_option("--sender,--from", *request->mutable_sender(),
                   "sender address, for sender-dependent routes; \"<>\" for DSNs");
  verb->footer(
      "The test runs on the node that answers this command. Exit code 1 if it cannot deliver.\n"
      "Examples:\n"
      "  holdfast route test example.com\n"
      "  holdfast route test example.com --from news@shop.example\n"
      "  holdfast route test example.com --from \"<>\"");
  session.OnRun(verb, [&session, request] {
    session.AllowSeconds(kRouteSeconds);
    admin::RouteTestResponse response;
    if (!session.Call(&RouteStub::RouteTest, *request, &response)) return;
    if (session.json()) {
      session.PrintJson(response);
    } else {
      session.out() << "route   " << response.route() << "\n";
      for (const admin::RouteStep& step : response.steps()) {
        session.out() << (step.ok() ? "ok      " : "FAILED  ") << Shown(step.what(), kShownMax)
                      << "\n";
      }
    }
    if (response.ok()) return;
    const auto works = [&response](bool of_fallback) {
      bool last_is_ok = false;
      for (const admin::RouteStep& step : response.steps()) {
        if (step.what().starts_with("fallback: ") == of_fallback) last_is_ok = step.ok();
      }
      return last_is_ok;
    };
    session.Fail(format("node {} cannot deliver to this destination{}", response.node_id(),
                        works(false)  ? " through the fallback"
                        : works(true) ? " except through the fallback"
                                      : ""));
  });
}

}  // namespace

void AddRoute(CLI::App& app, Session& session) {
  CLI::App* const route = app.add_subcommand("route", "Test delivery routes");
  route->require_subcommand(1);
  route->footer("Examples:\n  holdfast route test example.com");
  AddTest(route, session);
}

}  // namespace holdfast::cli
