// `holdfast destination ...`: what a node's attempts take of the limits of destinations and next
// hops, and what holds them up there.
#include <CLI/CLI.hpp>
#include <memory>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/confirmation.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/pauses.grpc.pb.h"

namespace holdfast::cli {
namespace {

std::string KindText(admin::PlaceKind kind) {
  switch (kind) {
    case admin::DESTINATION:
      return "destination";
    case admin::NEXT_HOP:
      return "next hop";
    default:
      return "-";
  }
}

void PrintDestinations(const admin::DestinationListResponse& list, const MemberNames& names,
                       std::ostream& out) {
  out << format("attempts of node {}; queued recipients of the whole cluster\n\n",
                names.Of(list.node_id()));
  Table table({{"DESTINATION"},
               {"QUEUED", Align::kRight},
               {"RUNNING", Align::kRight},
               {"OPEN", Align::kRight},
               {"WANTED", Align::kRight},
               {"SHARE", Align::kRight},
               {"LIMIT", Align::kRight},
               {"RATE SHARE", Align::kRight},
               {"RATE LIMIT"},
               {"KIND"},
               {"WAITS UNTIL"},
               {"WAITS FOR"}});
  for (const admin::DestinationUse& use : list.destinations()) {
    const bool rated = use.rate_limit() > 0;
    table.AddRow(
        {Shown(use.destination(), 60),
         use.queued_recipients() == 0 ? "-" : CountText(use.queued_recipients()),
         CountText(use.running()), CountText(use.open()), CountText(use.wanted()),
         use.limit_per_address() ? "-" : CountText(use.share()),
         format("{}{}", CountText(use.limit()), use.limit_per_address() ? "/address" : ""),
         rated ? format("{:.1f}", use.rate_share()) : "-",
         rated ? format("{} in {:.0f} s", use.rate_limit(), use.rate_period_seconds()) : "-",
         KindText(use.kind()), TimeText(use.waits_until()),
         ReasonText(use.waits_for().empty() ? use.last_deferral() : use.waits_for())});
  }
  table.Print(out);
}

using PauseStub = admin::Pauses::Stub;

// What is paused: "NAME", --all or --next-hop HOST, --sender or --user; and --reason.
template <typename Request>
std::shared_ptr<Request> AddPauseTarget(CLI::App* verb, const char* reason) {
  const auto request = std::make_shared<Request>();
  CLI::Option* const name = verb->add_option_function<std::string>(
      "DESTINATION",
      [request](const std::string& text) { request->mutable_place()->set_destination(text); },
      "\"big.example\", \".big.example\" for its subdomains, or \"*\"");
  CLI::Option* const all =
      verb->add_flag_callback(
              "--all", [request] { request->mutable_place()->set_destination("*"); },
              "all destinations")
          ->excludes(name);
  CLI::Option* const next_hop =
      verb->add_option_function<std::string>(
              "--next-hop",
              [request](const std::string& text) { request->mutable_place()->set_next_hop(text); },
              "all mail to this host or address; .example.com matches all hosts in that domain")
          ->excludes(name)
          ->excludes(all);
  CLI::Option* const sender =
      verb->add_option("--sender,--from", *request->mutable_place()->mutable_sender(),
                       "only mail from this address, or \"@shop.example\" for a whole domain")
          ->excludes(next_hop);
  verb->add_option("--user", *request->mutable_place()->mutable_user(), "only mail of this user")
      ->excludes(next_hop)
      ->excludes(sender);
  verb->add_option("--reason", *request->mutable_reason(), reason);
  return request;
}

// "mail to big.example", "mail from @shop.example to big.example".
std::string MailText(const admin::PausedPlace& place) {
  std::string text = "mail";
  if (!place.user().empty()) text += " of user " + place.user();
  if (!place.sender().empty()) text += " from " + place.sender();
  if (place.has_next_hop()) return text + " to next hop " + place.next_hop();
  const bool is_all = place.destination().empty() || place.destination() == "*";
  return is_all ? text : text + " to " + place.destination();
}

std::string TargetText(const admin::PausedPlace& place) {
  const bool is_all = place.destination() == "*";
  if (is_all || !place.sender().empty() || !place.user().empty()) {
    return (is_all && place.sender().empty() && place.user().empty() ? "all " : "") +
           MailText(place);
  }
  return place.has_next_hop() ? "next hop " + place.next_hop() : place.destination();
}

void AddPause(CLI::App* destination, Session& session) {
  CLI::App* const verb = destination->add_subcommand(
      "pause", "Pause delivery on all nodes; new mail is still accepted and queued");
  const auto request = AddPauseTarget<admin::PauseBeginRequest>(
      verb, "shown with the queued mail, and recorded in the audit log");
  request->set_reason(kNoReason);
  verb->add_option("--for", *request->mutable_duration(), "duration: 4h, 1h30m, 2d; at most 30d")
      ->required();
  verb->footer(
      "The paused time does not count towards the expiry of messages.\n"
      "Examples:\n"
      "  holdfast destination pause big.example --for 4h --reason \"asked their postmaster\"\n"
      "  holdfast destination pause --next-hop .outlook.com --for 1h --reason \"blocked\"\n"
      "  holdfast destination pause --user billing --for 1h --reason \"sends too much\"\n"
      "  holdfast destination pause big.example --sender @shop.example --for 1d --reason \"no "
      "SPF\"");
  session.OnChange(verb, [&session, request] {
    session.Show(&PauseStub::PauseBegin, *request, [&](const auto& response) {
      session.out() << TargetText(request->place()) << " is paused until "
                    << TimeText(response.until())
                    << " on all nodes; new mail is still accepted and queued\n";
      if (!response.warning().empty()) {
        session.err() << "warning: " << Shown(response.warning()) << '\n';
      }
    });
  });
}

void AddResume(CLI::App* destination, Session& session) {
  CLI::App* const verb = destination->add_subcommand(
      "resume", "Resume paused delivery; rate and connection limits still apply");
  const auto request = AddPauseTarget<admin::PauseEndRequest>(verb, "recorded in the audit log");
  verb->add_option("--source", *request->mutable_source_address(),
                   "only the automatic pause of this source address")
      ->excludes("--sender")
      ->excludes("--user");
  verb->footer(
      "Examples:\n"
      "  holdfast destination resume big.example\n"
      "  holdfast destination resume --next-hop .outlook.com\n"
      "  holdfast destination resume big.example --source 192.0.2.41\n"
      "  holdfast destination resume --user billing");
  session.OnChange(verb, [&session, request] {
    session.Show(&PauseStub::PauseEnd, *request, [&](const auto&) {
      session.out() << format("Delivery of {} has resumed.\n", MailText(request->place()));
    });
  });
}

}  // namespace

void AddDestination(CLI::App& app, Session& session) {
  CLI::App* const destination =
      app.add_subcommand("destination", "Show and pause destinations and next hops");
  destination->require_subcommand(1);
  destination->footer(
      "Examples:\n"
      "  holdfast destination list\n"
      "  holdfast destination pause big.example --for 4h --reason \"asked their postmaster\"");
  CLI::App* const list = destination->add_subcommand(
      "list", "Show deferred mail, its cause, and this node's share of connection and rate limits");
  list->footer("Examples:\n  holdfast destination list\n  holdfast destination list --limit 10");
  auto request = std::make_shared<admin::DestinationListRequest>();
  list->add_option_function<uint32_t>(
          "--limit,--rows", [request](const uint32_t& rows) { request->set_rows_max(rows); },
          "number of rows to show, delayed and busy ones first; default: 50")
      ->check(CLI::Range(1, 1000));
  session.OnRun(list, [&session, request] {
    session.Show(&admin::Admin::Stub::DestinationList, *request, [&](const auto& response) {
      PrintDestinations(response, session.Names(), session.out());
    });
  });
  AddPause(destination, session);
  AddResume(destination, session);
}

}  // namespace holdfast::cli
