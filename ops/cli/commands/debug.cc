// `holdfast debug`: SMTP dialogues on all nodes, while they happen.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/event_print.h"
#include "ops/cli/output/table_print.h"
#include "proto/debug.grpc.pb.h"

namespace holdfast::cli {
namespace {

constexpr uint32_t kDebugSecondsDefault = 600;

void PrintDialogueLine(const admin::DialogueLine& line, Session& session) {
  if (session.json()) {
    session.PrintJson(line);
  } else if (line.type() == "status") {
    session.err() << format("node {}: {}\n", session.Names().Of(line.node_id()),
                            Shown(line.text()));
  } else {
    const char* const mark = line.type() == "command" ? "C:" : line.type() == "reply" ? "S:" : "--";
    session.out() << format("{}  node {}  {}  {} {}\n",
                            MomentText(line.time(), absl::LocalTimeZone()), line.node_id(),
                            Shown(line.dialogue()), mark, Shown(line.text()));
  }
  session.out().flush();
}

}  // namespace

void AddDebug(CLI::App& app, Session& session) {
  CLI::App* const debug = app.add_subcommand(
      "debug", "Follow SMTP dialogues on all nodes, without content and credentials (audited)");
  const auto request = std::make_shared<admin::DialoguesRequest>();
  request->set_seconds(kDebugSecondsDefault);
  CLI::Option* const client = debug->add_option(
      "--client", *request->mutable_client(), "incoming sessions from this IP address or network");
  debug
      ->add_option("--destination", *request->mutable_destination(),
                   "delivery attempts for this recipient domain")
      ->excludes(client);
  debug
      ->add_option_function<uint32_t>(
          "--for,--seconds", [request](const uint32_t& seconds) { request->set_seconds(seconds); },
          "end after this time; default: 10m")
      ->check(CLI::Range(uint32_t{1}, kDebugSecondsDefault));
  debug->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  debug->footer(
      "Examples:\n"
      "  holdfast debug --client 192.0.2.7\n"
      "  holdfast debug --destination customer.example --for 1m");
  session.OnRun(debug, [&session, request] {
    session.AllowSeconds(request->seconds() + session.options().timeout_seconds);
    (void)session.Stream<admin::Debug::Stub, admin::DialoguesRequest, admin::DialogueLine>(
        &admin::Debug::Stub::Dialogues, *request,
        [&session](const admin::DialogueLine& line) { PrintDialogueLine(line, session); });
  });
}

}  // namespace holdfast::cli
