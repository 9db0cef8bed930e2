// `holdfast overview`: the state of the cluster and its mail, once or repeatedly.
#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <sstream>
#include <thread>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/overview_print.h"
#include "proto/overview.grpc.pb.h"

namespace holdfast::cli {
namespace {

using OverviewStub = admin::Overview::Stub;

constexpr std::chrono::seconds kWatchInterval(2);
// Redraws from the top left corner without clearing the screen first.
constexpr const char* kHome = "\x1b[H";
constexpr const char* kClearLine = "\x1b[K\n";
constexpr const char* kClearBelow = "\x1b[J";

void ShowOverview(const admin::OverviewResponse& response, bool again, Session& session) {
  if (session.json()) return session.PrintJson(response);
  if (!again || !session.to_terminal()) {
    PrintOverview(response, session.out());
    if (again) session.out() << '\n';
    return;
  }
  std::ostringstream text;
  PrintOverview(response, text);
  std::istringstream lines(text.str());
  session.out() << kHome;
  for (std::string line; std::getline(lines, line);) session.out() << line << kClearLine;
  session.out() << kClearBelow;
}

void Watch(const admin::OverviewRequest& request, Session& session) {
  const double seconds = session.options().timeout_seconds;
  bool away = false;
  while (true) {
    session.AllowSeconds(seconds);
    admin::OverviewResponse response;
    const grpc::Status status = session.Ask(&OverviewStub::Look, request, &response);
    if (status.ok()) {
      ShowOverview(response, /*again=*/true, session);
      session.out().flush();
    } else if (status.error_code() != grpc::StatusCode::UNAVAILABLE &&
               status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) {
      return session.Fail(status.error_message());
    } else {
      if (!away) session.err() << "the node does not answer; retrying\n";
      session.Disconnect();
    }
    away = !status.ok();
    std::this_thread::sleep_for(kWatchInterval);
  }
}

}  // namespace

void AddOverview(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand(
      "overview", "Show cluster health, traffic, and delayed mail with its cause");
  const auto request = std::make_shared<admin::OverviewRequest>();
  const auto watch = std::make_shared<bool>(false);
  verb->add_option_function<uint32_t>(
          "--limit,--destinations",
          [request](const uint32_t& max) { request->set_destinations_max(max); },
          "number of destinations to show, those with problems first; default: 20")
      ->check(CLI::Range(1, 200));
  verb->add_flag("--watch", *watch, "refresh every 2 seconds until Ctrl-C");
  verb->footer(
      "Any node answers for the whole cluster.\n"
      "Examples:\n  holdfast overview --watch\n  holdfast overview --output json");
  session.OnRun(verb, [&session, request, watch] {
    if (*watch) return Watch(*request, session);
    admin::OverviewResponse response;
    if (session.Call(&OverviewStub::Look, *request, &response))
      ShowOverview(response, /*again=*/false, session);
  });
}

}  // namespace holdfast::cli
