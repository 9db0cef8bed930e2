// `holdfast explain` and `holdfast queue why`: where mail goes, and why it waits.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/commands/explain_reply.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/explain.grpc.pb.h"

namespace holdfast::cli {
namespace {

using ExplainStub = admin::Explain::Stub;

// Allows for several slow servers in a row.
constexpr double kConnectSeconds = 90;
constexpr size_t kTextMax = 1000;  // For text from remote servers.

void PrintExplanation(const admin::ExplainResponse& response, Session& session) {
  for (const admin::ExplainLine& line : response.lines()) {
    session.out() << format("{:<12} {}\n", line.topic(), Shown(line.text(), kTextMax));
    if (!line.advice().empty()) session.out() << format("{:<12} {}\n", "", Shown(line.advice()));
  }
  for (const admin::ConnectStep& step : response.steps()) {
    session.out() << format("{:<12} {}\n", step.ok() ? "ok" : "FAILED",
                            Shown(step.what(), kTextMax));
  }
}

void RunExplain(Session& session, const admin::ExplainRequest& request) {
  if (request.connect()) session.AllowSeconds(kConnectSeconds);
  admin::ExplainResponse response;
  if (!session.Call(&ExplainStub::ExplainRecipient, request, &response)) return;
  if (session.json()) {
    session.PrintJson(response);
  } else {
    session.out() << format("{}, from node {}\n\n", request.recipient(),
                            session.Names().Of(response.node_id()));
    PrintExplanation(response, session);
  }
  if (request.connect() && !response.connect_ok()) {
    session.Fail(format("node {} cannot deliver to this destination", response.node_id()));
  }
}

void RunWhy(Session& session, const admin::WhyRequest& request) {
  admin::WhyResponse response;
  if (!session.Call(&ExplainStub::QueueWhy, request, &response)) return;
  if (session.json()) return session.PrintJson(response);
  bool first = true;
  for (const admin::ExplainResponse& one : response.destinations()) {
    session.out() << format("{}{} to {}, from node {}\n\n", first ? "" : "\n", response.queue_id(),
                            Shown(one.destination()), session.Names().Of(one.node_id()));
    PrintExplanation(one, session);
    first = false;
  }
  if (first) session.err() << "no recipient is pending\n";
  session.NoteLate(response.late_groups());
}

}  // namespace

void AddExplain(CLI::App& app, Session& session) {
  CLI::App* const verb = app.add_subcommand(
      "explain", "Show how mail to a recipient would be routed, and what would delay it");
  const auto request = std::make_shared<admin::ExplainRequest>();
  CLI::Option* const recipient = verb->add_option("RECIPIENT", *request->mutable_recipient(),
                                                  "an address or a domain; omit it with --reply")
                                     ->required();
  verb->add_option("--sender,--from", *request->mutable_sender(),
                   "sender address; \"<>\" for DSNs");
  verb->add_option("--user", *request->mutable_user(), "authenticated user who sends the mail");
  verb->add_option("--client", *request->mutable_client(),
                   "IP address of the client, for the policy's rules");
  verb->add_flag_callback(
      "--test-route,--try", [request] { request->set_connect(true); },
      "connect, authenticate if the route requires it, and stop before MAIL");
  const auto reply = AddReplyOptions(*verb, *recipient);
  verb->footer(
      "This is the view of one node: rate limits and unreachable hosts differ between nodes.\n"
      "Examples:\n"
      "  holdfast explain jane@big.example --from news@shop.example\n"
      "  holdfast explain big.example --test-route\n"
      "  holdfast explain --reply '550 5.1.1 User unknown'");
  session.OnRun(verb, [&session, request, reply, recipient] {
    if (recipient->empty()) return RunExplainReply(session, *reply);
    RunExplain(session, *request);
  });
}

void AddWhy(CLI::App& queue, Session& session) {
  CLI::App* const verb =
      queue.add_subcommand("why", "Show why a message is delayed, and its next hop");
  const auto request = std::make_shared<admin::WhyRequest>();
  verb->add_option("ID", *request->mutable_queue_id(), "queue id")->required();
  verb->footer(
      "Works on any node.\n"
      "Examples:\n"
      "  holdfast queue why 01J9ABCDEFGHJKMN");
  session.OnRun(verb, [&session, request] { RunWhy(session, *request); });
}

}  // namespace holdfast::cli
