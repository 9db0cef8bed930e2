// `holdfast trace ...`: the history of messages, including those that have left the queue.
#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <absl/time/clock.h>
#include <google/protobuf/util/time_util.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/formats/complaint.h"
#include "ops/cli/output/event_print.h"
#include "ops/cli/output/table_print.h"
#include "proto/history.grpc.pb.h"
#include "proto/suppression.grpc.pb.h"

namespace holdfast::cli {
namespace {

using google::protobuf::util::TimeUtil;

constexpr int kTracedDefault = 50;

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

void PrintSuppressionsOf(const admin::TraceRequest& criteria, const EventStyle& style,
                         Session& session) {
  admin::SuppressionListRequest request;
  const std::string& address = criteria.to().empty() ? criteria.address() : criteria.to();
  if (!address.contains('@') || address.starts_with('@')) return;
  request.mutable_selection()->set_address(address);
  request.set_with_base_address(true);
  admin::SuppressionListResponse response;
  session.AllowSeconds(2);  // It needs a quorum, unlike the search.
  if (!session.Ask(&admin::SuppressionTable::Stub::SuppressionList, request, &response).ok())
    return;
  for (const admin::SuppressionEntry& entry : response.entries()) {
    session.err() << Shown(format(
                         "{} is suppressed{}{} since {}: {}; see `holdfast suppression show`",
                         address, entry.owner().empty() ? "" : " for user " + entry.owner(),
                         entry.stream().empty() ? "" : " in stream " + entry.stream(),
                         MomentText(entry.since(), style.zone), entry.reason()))
                  << '\n';
  }
}

void PrintRedeliveries(const admin::TracedMessage& message, const EventStyle& style,
                       std::ostream& out) {
  for (const admin::TracedRecipient& recipient : message.recipients()) {
    for (const admin::TracedRedelivery& one : recipient.redeliveries()) {
      out << Shown(
                 format("{}  redelivery  {}  to {}{}  {}", MomentText(one.time(), style.zone),
                        one.queue_id(), one.to(),
                        one.to() == recipient.address() ? "" : " instead of " + recipient.address(),
                        one.outcome()))
          << '\n';
    }
  }
}

void PrintMessages(const admin::TraceResponse& response, Session& session) {
  EventStyle style;
  style.zone = absl::LocalTimeZone();
  style.names = session.Names();
  bool first = true;
  std::map<std::string_view, const admin::TracedMessage*, std::greater<>> newest_first;
  for (const auto* list : {&response.messages(), &response.rejections()}) {
    for (const admin::TracedMessage& message : *list) newest_first[message.queue_id()] = &message;
  }
  for (const auto& [id, traced] : newest_first) {
    const admin::TracedMessage& message = *traced;
    if (!std::exchange(first, false)) session.out() << '\n';
    session.out() << message.queue_id() << '\n';
    style.with_recipient = message.events_size() == 0 || message.events(0).recipients_size() != 1;
    for (const admin::MailEvent& event : message.events()) {
      // A DSN about this message.
      style.with_message = event.queue_id() != message.queue_id();
      session.out() << EventLine(event, style) << '\n';
    }
    PrintRedeliveries(message, style, session.out());
    if (message.events_left_out() > 0) {
      session.out() << format("... and {} more events: holdfast trace {}\n",
                              CountText(message.events_left_out()), message.queue_id());
    }
  }
  if (first) session.out() << "no matching message was found\n";
  const admin::TraceRequest& criteria = response.criteria();
  if (!response.keeps_subjects() &&
      (!criteria.subject().empty() || (first && !criteria.text().empty()))) {
    session.err() << "subjects are not kept; to search those of future mail, set `keep_subjects: "
                     "true` in the policy\n";
  }
  PrintSuppressionsOf(criteria, style, session);
  PrintMissing(response, style, session.err());
  if (!response.next_page_token().empty()) {
    session.err() << format("more results may follow: repeat the command with --after {}\n",
                            response.next_page_token());
  }
}

bool HasAnyCriterion(const admin::TraceRequest& request) {
  return !(request.query() + request.subject() + request.outcome() + request.stream() +
           request.mailing() + request.tag() + request.queue_id() + request.to() + request.from() +
           request.user() + request.client() + request.message_id() + request.remote_id())
              .empty();
}

void AppendTracePage(admin::TraceResponse page, admin::TraceResponse* sum) {
  const auto drop_known = [](auto* values, const auto& known) {
    const auto is_known = [&known](const auto& one) {
      return std::find(known.begin(), known.end(), one) != known.end();
    };
    values->erase(std::remove_if(values->begin(), values->end(), is_known), values->end());
  };
  drop_known(page.mutable_warnings(), sum->warnings());
  drop_known(page.mutable_silent_nodes(), sum->silent_nodes());
  if (!sum->missing().empty()) page.clear_missing();
  if (sum->has_criteria()) page.clear_criteria();
  sum->clear_next_page_token();
  sum->clear_searched_back_to();
  sum->MergeFrom(page);
}

// Continues until there are enough results, or the whole history was searched.
bool TraceAll(admin::TraceRequest request, Session& session, admin::TraceResponse* sum) {
  const int wanted =
      request.messages_max() == 0 ? kTracedDefault : static_cast<int>(request.messages_max());
  for (bool shows_progress = false;; shows_progress = session.to_terminal()) {
    if (shows_progress) {
      session.err() << format("searched back to {}; Ctrl-C stops\r",
                              MomentText(sum->searched_back_to(), absl::LocalTimeZone()))
                    << std::flush;
    }
    admin::TraceResponse page;
    session.AllowSeconds(session.options().timeout_seconds);
    if (!session.Call(&admin::History::Stub::Trace, request, &page)) return false;
    if (shows_progress) session.err() << format("{:60}\r", "") << std::flush;
    if (page.has_criteria()) request = page.criteria();
    AppendTracePage(std::move(page), sum);
    // Programs expect as many `messages` as before there were `rejections`.
    const bool counts_apart = session.json() && request.outcome().empty();
    const int found = sum->messages_size() + (counts_apart ? 0 : sum->rejections_size());
    if (sum->next_page_token().empty() || found >= wanted) return true;
    if (request.with_rejections() && sum->rejections_size() >= wanted) {
      request.set_with_rejections(false);
      sum->add_warnings("further rejections are left out; list them with --status rejected");
    }
    request.set_page_token(sum->next_page_token());
    request.set_messages_max(static_cast<uint32_t>(wanted - found));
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
    if (!TraceAll(request, session, response)) return false;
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

void AddTraceCriteria(CLI::App* trace, admin::TraceRequest* request) {
  trace->add_option("--recipient,--to", *request->mutable_to(),
                    "a recipient or alias: an address, @domain, or a part of the address");
  trace->add_option("--sender,--from", *request->mutable_from(),
                    "the same for the envelope sender or the address in From; <> for bounces");
  trace->add_option("--subject", *request->mutable_subject(),
                    "a part of the subject, if the policy has keep_subjects");
  trace->add_option(
      "--status", *request->mutable_outcome(),
      "queued, deferred, held, quarantined, delivered, bounced, expired, suppressed, removed, "
      "complained, unsubscribed, accepted (any of these), rejected or login_failed");
  trace->add_option("--user", *request->mutable_user(), "the SMTP AUTH user who sent it");
  trace->add_option("--client", *request->mutable_client(),
                    "the client's address or network, or its name in the policy's `clients`");
  trace->add_option("--stream", *request->mutable_stream(), "the name of its stream");
  trace->add_option("--mailing", *request->mutable_mailing(),
                    "the id of its mailing, or the name of its campaign");
  trace->add_option("--tag", *request->mutable_tag(), "one of its tags");
  trace->add_option("--message-id", *request->mutable_message_id(), "its Message-ID");
  trace->add_option("--remote-id", *request->mutable_remote_id(),
                    "the id that the next hop gave it in its reply");
}

void SetTraceQuery(const std::string& query, admin::TraceRequest* request) {
  // Nodes of all versions know the field for an id.
  const bool is_id = query.size() == 16 && query.find_first_of("0Oo") == 0 &&
                     absl::ascii_isdigit(query[1]) &&
                     std::ranges::all_of(query, absl::ascii_isalnum);
  *(is_id ? request->mutable_queue_id() : request->mutable_query()) = query;
  request->set_utc_offset_minutes(absl::LocalTimeZone().At(absl::Now()).offset / 60);
  request->set_with_rejections(true);
}

}  // namespace

void AddTrace(CLI::App& app, Session& session) {
  CLI::App* const trace = app.add_subcommand(
      "trace", "Search the cluster's history of messages, rejected mail and failed logins");
  const auto request = std::make_shared<admin::TraceRequest>();
  const auto complaint = std::make_shared<std::string>();
  const auto words = std::make_shared<std::vector<std::string>>();
  trace->add_option("ID", *words,
                    "a queue id, an address, words to search for, or criteria such as to:jane "
                    "status:bounced; without any, the latest mail");
  AddTraceCriteria(trace, request.get());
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
      "  holdfast trace subject:invoice status:bounced\n"
      "  holdfast trace --headers complaint.eml");
  session.OnRun(trace, [&session, trace, request, complaint, words] {
    SetTraceQuery(absl::StrJoin(*words, " "), request.get());
    // An empty shell variable must not list all mail.
    for (const CLI::Option* const option : trace->parse_order()) {
      if (complaint->empty() && option->results().front().empty() && !HasAnyCriterion(*request)) {
        return session.Fail(format("{} is empty", option->get_name()));
      }
    }
    admin::TraceResponse response;
    const bool found = complaint->empty()
                           ? TraceAll(*request, session, &response)
                           : TraceComplaint(*complaint, *request, session, &response);
    if (!found) return;
    if (session.json()) return session.PrintJson(response);
    PrintMessages(response, session);
  });
}

}  // namespace holdfast::cli
