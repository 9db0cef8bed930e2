// `holdfast top`: nodes and destinations on a full screen, refreshed from the cached overview.
#include <CLI/CLI.hpp>
#include <chrono>
#include <future>
#include <memory>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/overview_print.h"
#include "ops/cli/output/top_view.h"
#include "ops/cli/terminal/screen.h"
#include "proto/overview.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::seconds kTopRefresh(2);
constexpr std::chrono::milliseconds kTopKeyWait(200);
constexpr double kTopCallSeconds = 8;
constexpr uint32_t kTopDestinations = 200;

void RunTopScreen(Session& session, const admin::OverviewRequest& request, TopView& view,
                  std::unique_ptr<Screen> screen) {
  admin::OverviewResponse response;
  // On another thread, so that keys work while a node does not answer.
  std::future<grpc::Status> refresh;
  auto next = std::chrono::steady_clock::now() + kTopRefresh;
  for (char key = 0; key != 'q'; key = screen->ReadKey(kTopKeyWait)) {
    view.OnKey(key);
    if (!refresh.valid() && std::chrono::steady_clock::now() >= next) {
      session.AllowSeconds(kTopCallSeconds);
      refresh = std::async(std::launch::async, [&] {
        return session.Ask(&admin::Overview::Stub::Look, request, &response);
      });
    }
    if (refresh.valid() && refresh.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
      if (const grpc::Status status = refresh.get(); status.ok()) {
        view.Update(response);
      } else {
        view.SetProblem("Out of date, retrying: " + status.error_message());
        session.Disconnect();
      }
      next = std::chrono::steady_clock::now() + kTopRefresh;
    }
    screen->Draw(view.Lines(screen->height(), screen->width()));
  }
  screen.reset();  // Before the wait for a refresh in progress.
}

}  // namespace

void AddTop(CLI::App& app, Session& session) {
  CLI::App* const verb =
      app.add_subcommand("top", "Watch nodes and destinations live, with sorting and details");
  const auto order = std::make_shared<std::string>(TopView::Orders().front());
  verb->add_option("--sort", *order, "order of the destinations")
      ->check(CLI::IsMember(TopView::Orders()))
      ->capture_default_str();
  verb->footer(
      "Shows up to 200 destinations. Without a terminal, it prints once.\n"
      "Examples:\n  holdfast top\n  holdfast --context prod top --sort deferred");
  session.OnRun(verb, [&session, order] {
    admin::OverviewRequest request;
    request.set_destinations_max(kTopDestinations);
    admin::OverviewResponse response;
    if (!session.Call(&admin::Overview::Stub::Look, request, &response)) return;
    TopView view(*order);
    view.Update(response);
    if (session.json()) return session.PrintJson(view.Sorted());
    auto screen = session.to_terminal() && session.from_terminal() ? Screen::Open() : nullptr;
    if (screen == nullptr) return PrintOverview(view.Sorted(), session.out());
    RunTopScreen(session, request, view, std::move(screen));
  });
}

}  // namespace holdfast::cli
