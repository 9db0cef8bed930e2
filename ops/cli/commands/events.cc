// `holdfast events ...`: a resumable stream of mail events.
#include <google/protobuf/util/time_util.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/event_print.h"
#include "ops/cli/output/table_print.h"
#include "proto/history.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr std::chrono::seconds kPause(1);

void RunEvents(admin::EventsRequest request, Session& session) {
  EventStyle style{absl::LocalTimeZone(), true, true};
  const auto take = [&](const admin::MailEvent& event) {
    request.set_after(event.cursor());
    if (session.json()) {
      session.PrintJson(event);
    } else {
      session.out() << EventLine(event, style) << '\n';
    }
    session.out().flush();
  };
  while (true) {
    bool again = false;
    const bool ended = session.Follow<admin::History::Stub, admin::EventsRequest, admin::MailEvent>(
        &admin::History::Stub::Events, request, &again, take);
    if (ended) break;
    if (!again) return;
    if (!request.follow() || request.after().empty()) {
      return session.Fail("lost the connection to the node; try again, or use another node");
    }
    session.err() << "lost the connection to the node; reconnecting\n";
    std::this_thread::sleep_for(kPause);
    session.AllowSeconds(session.options().timeout_seconds);
  }
  if (!session.json() && !request.after().empty()) {
    session.err() << format("continue with --after {}\n", request.after());
  }
}

}  // namespace

void AddEvents(CLI::App& app, Session& session) {
  CLI::App* const events =
      app.add_subcommand("events", "Stream mail events (at least once; resumable on any node)");
  const auto request = std::make_shared<admin::EventsRequest>();
  events
      ->add_option_function<std::vector<std::string>>(
          "--types",
          [request](const std::vector<std::string>& types) {
            for (const std::string& type : types) request->add_types(type);
          },
          "only these event types: accepted, delivered, deferred, bounced, expired, suppressed, "
          "removed, held, released, complained, unsubscribed, unclassified, action_began, "
          "action_ended, unreported, evicted, digest, opened, clicked")
      ->delimiter(',');
  events->add_option("--after", *request->mutable_after(),
                     "resume after the event with this cursor (shown by --output json)");
  events->add_option_function<std::string>(
      "--since",
      [request](const std::string& text) {
        *request->mutable_since() =
            google::protobuf::util::TimeUtil::SecondsToTimestamp(MomentOf("--since", text));
      },
      "start time if there is no cursor: 3d, 12h, 30m, or \"2026-12-17 09:00\"; default: now");
  events->add_flag_function(
      "--follow", [request](int64_t) { request->set_follow(true); }, "keep waiting for new events");
  events->footer(
      "Examples:\n"
      "  holdfast events --follow --types delivered,bounced,expired --output json\n"
      "  holdfast events --since 1h --types bounced");
  session.OnRun(events, [&session, request] { RunEvents(*request, session); });
}

}  // namespace holdfast::cli
