// `holdfast trace ...`: the history of messages, including those that have left the queue.
#include <google/protobuf/util/time_util.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands.h"
#include "ops/cli/formats/complaint.h"
#include "ops/cli/output/event_print.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/session.h"
#include "ops/cli/time_span.h"
#include "proto/history.grpc.pb.h"

namespace holdfast::cli {
namespace {

using google::protobuf::util::TimeUtil;

void PrintMissing(const admin::TraceResponse& response, const EventStyle& style,
                  std::ostream& err) {
  for (const std::string& warning : response.warnings()) err << Shown(warning) << '\n';
  for (const admin::MissingTime& missing : response.missing()) {
    const std::string to = MomentText(missing.to(), style.zone);
    err << (missing.has_from()
                ? format("this node's history is incomplete from {} to {}; try another node\n",
                         MomentText(missing.from(), style.zone), to)
                : format("this node's history is missing or incomplete before {}\n", to));
  }
  if (response.has_begins()) {
    err << format("history goes back to {}\n", MomentText(response.begins(), style.zone));
  }
}

void PrintMessages(const admin::TraceResponse& response, Session& session) {
  EventStyle style;
  style.zone = absl::LocalTimeZone();
  bool first = true;
  for (const admin::TracedMessage& message : response.messages()) {
    if (!std::exchange(first, false)) session.out() << '\n';
    session.out() << message.queue_id() << '\n';
    style.with_recipient = message.events_size() == 0 || message.events(0).recipients_size() != 1;
    for (const admin::MailEvent& event : message.events()) {
      // A DSN about this message.
      style.with_message = event.queue_id() != message.queue_id();
      session.out() << EventLine(event, style) << '\n';
    }
    if (message.events_left_out() > 0) {
      session.out() << format("... and {} more events: holdfast trace {}\n",
                              CountText(message.events_left_out()), message.queue_id());
    }
  }
  if (response.messages().empty()) session.out() << "no matching message was found\n";
  if (response.messages().empty() && response.next_page_token().empty()) {
    session.err() << "Rejected mail is not kept in the history. Search each node's log for "
                     "`rejected` events: journalctl -u holdfastd -g rejected\n";
  }
  PrintMissing(response, style, session.err());
  if (!response.next_page_token().empty()) {
    session.err() << format("more results may follow: repeat the command with --after {}\n",
                            response.next_page_token());
  }
}

// Tries the ids in a complaint, our own queue ids first, until one is found.
bool TraceComplaint(const std::string& path, const admin::TraceRequest& asked, Session& session,
                    admin::TraceResponse* response) {
  std::string text;
  if (!session.ReadBytes(path, &text)) return false;
  const ComplaintClues clues = ReadComplaint(text);
  if (clues.queue_ids.empty() && clues.message_ids.empty()) {
    session.Fail(path + " contains no Received or Message-ID header field");
    return false;
  }
  std::vector<admin::TraceRequest> requests;
  for (const std::string& id : clues.queue_ids) {
    requests.emplace_back(asked).set_queue_id(id);
  }
  for (const std::string& id : clues.message_ids) {
    requests.emplace_back(asked).set_message_id(id);
  }
  for (const admin::TraceRequest& request : requests) {
    response->Clear();
    if (!session.Call(&admin::History::Stub::Trace, request, response)) return false;
    if (response->messages_size() > 0) return true;
  }
  return true;
}

void AddTimes(CLI::App* trace, const std::shared_ptr<admin::TraceRequest>& request) {
  const auto time = [request](const char* option, google::protobuf::Timestamp* to,
                              const std::string& text) {
    *to = TimeUtil::SecondsToTimestamp(MomentOf(option, text));
  };
  trace->add_option_function<std::string>(
      "--since",
      [request, time](const std::string& text) { time("--since", request->mutable_since(), text); },
      "accepted after this time: 3d, 12h, 30m, or \"2026-12-17 09:00\"");
  trace->add_option_function<std::string>(
      "--until",
      [request, time](const std::string& text) { time("--until", request->mutable_until(), text); },
      "accepted before this time");
}

}  // namespace

void AddTrace(CLI::App& app, Session& session) {
  CLI::App* const trace = app.add_subcommand(
      "trace",
      "Show the cluster-wide history of messages, including those that have left the queue");
  const auto request = std::make_shared<admin::TraceRequest>();
  const auto complaint = std::make_shared<std::string>();
  trace->add_option("ID", *request->mutable_queue_id(),
                    "a queue id, or an address as for --recipient");
  trace->add_option("--recipient,--to", *request->mutable_to(), "a recipient address, or @domain");
  trace->add_option("--sender,--from", *request->mutable_from(),
                    "the envelope sender or the address in From; also @domain, or <> for bounces");
  trace->add_option("--user", *request->mutable_user(), "the SMTP AUTH user who sent it");
  trace->add_option("--client", *request->mutable_client(),
                    "the client's address or network, or its name in the policy's `clients`");
  trace->add_option("--message-id", *request->mutable_message_id(), "its Message-ID");
  trace->add_option("--remote-id", *request->mutable_remote_id(),
                    "the id that the next hop gave it in its reply");
  trace->add_option("--headers", *complaint,
                    "a forwarded complaint or its headers; \"-\" for standard input");
  AddTimes(trace, request);
  trace
      ->add_option_function<uint32_t>(
          "--limit,--rows", [request](const uint32_t& rows) { request->set_messages_max(rows); },
          "maximum number of messages, newest first; default 50")
      ->check(CLI::Range(1, 500));
  trace->add_option("--after,--page", *request->mutable_page_token(),
                    "continue after an earlier page of results");
  trace->footer(
      "Examples:\n"
      "  holdfast trace 01JFK3ZB8T40G8ZV\n"
      "  holdfast trace jane@big.example --since 3d\n"
      "  holdfast trace --recipient @big.example --sender news@shop.example\n"
      "  holdfast trace --headers complaint.eml");
  session.OnRun(trace, [&session, request, complaint] {
    if (request->queue_id().find('@') != std::string::npos) {
      if (!request->to().empty()) throw CLI::ExcludesError("an address as ID", "--recipient");
      request->mutable_to()->swap(*request->mutable_queue_id());
    }
    admin::TraceResponse response;
    const bool found = complaint->empty()
                           ? session.Call(&admin::History::Stub::Trace, *request, &response)
                           : TraceComplaint(*complaint, *request, session, &response);
    if (!found) return;
    if (session.json()) return session.PrintJson(response);
    PrintMessages(response, session);
  });
}

}  // namespace holdfast::cli
