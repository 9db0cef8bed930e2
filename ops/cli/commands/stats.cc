// `holdfast stats`: the cluster's traffic over time, by destination, user or stream, and its
// rejected mail by reason.
#include <absl/time/clock.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/output/table_print.h"
#include "proto/overview.grpc.pb.h"

namespace holdfast::cli {
namespace {

std::vector<Column> StatsColumns(const std::string& first) {
  std::vector<Column> columns = {{first}};
  for (const char* const title : {"ACCEPTED", "DELIVERED", "DEFERRED", "BOUNCED", "COMPLAINTS"}) {
    columns.push_back({title, Align::kRight});
  }
  return columns;
}

std::vector<std::string> StatsCells(const std::string& first, const admin::SeriesCounts& counts,
                                    const admin::SeriesRequest& request) {
  return {first,
          request.by() == admin::SeriesRequest::DESTINATION ? "-" : CountText(counts.accepted()),
          CountText(counts.delivered()),
          CountText(counts.deferred()),
          CountText(counts.bounced()),
          CountText(counts.complained())};
}

std::string DeliveryTimeText(double seconds) {
  if (seconds == 0) return "-";
  if (seconds < 1) return format("{:.0f} ms", seconds * 1000);
  if (seconds < 120) return format("{:.0f} s", seconds);
  return seconds < 7200 ? format("{:.0f} min", seconds / 60) : format("{:.0f} h", seconds / 3600);
}

Table StatsByTime(const admin::SeriesRequest& request, const admin::SeriesResponse& response) {
  std::vector<Column> columns = StatsColumns("TIME");
  if (request.with_rejections()) columns.push_back({"REJECTED", Align::kRight});
  for (const char* const title : {"QUEUED", "MEDIAN", "P95"})
    columns.push_back({title, Align::kRight});
  Table table(std::move(columns));
  const auto add = [&](const std::string& first, const admin::SeriesPoint& point) {
    std::vector<std::string> cells =
        StatsCells(first + (point.incomplete() ? " *" : ""), point.counts(), request);
    if (!point.has_counts()) std::fill(cells.begin() + 1, cells.end(), "-");
    if (request.with_rejections()) {
      cells.push_back(point.has_rejected() ? CountText(point.rejected()) : "-");
    }
    cells.push_back(point.has_queued() ? CountText(point.queued()) : "-");
    cells.push_back(DeliveryTimeText(point.delivery_seconds_median()));
    cells.push_back(DeliveryTimeText(point.delivery_seconds_p95()));
    table.AddRow(std::move(cells));
  };
  bool begun = false;
  for (const admin::SeriesPoint& point : response.points()) {
    begun |= point.has_counts() || point.rejected() > 0;
    if (begun) add(TimeText(point.begins()), point);
  }
  add("total", response.total());
  return table;
}

Table StatsByName(const admin::SeriesRequest& request, const admin::SeriesResponse& response) {
  Table table(StatsColumns(admin::SeriesRequest::By_Name(request.by())));
  for (const admin::SeriesRow& row : response.rows()) {
    table.AddRow(
        StatsCells(row.name().empty() ? "(none)" : Shown(row.name()), row.counts(), request));
  }
  if (response.other().ByteSizeLong() > 0)
    table.AddRow(StatsCells("(other)", response.other(), request));
  table.AddRow(StatsCells("(total)", response.total().counts(), request));
  return table;
}

Table StatsByReason(const admin::SeriesResponse& response) {
  Table table(
      {{"REASON"}, {"REJECTED", Align::kRight}, {"TEMPORARY", Align::kRight}, {"DESCRIPTION"}});
  uint64_t temporary = 0;
  for (const admin::SeriesRejections& row : response.rejections()) {
    table.AddRow({Shown(row.reason()), CountText(row.count()), CountText(row.temporary()),
                  Shown(row.description())});
    temporary += row.temporary();
  }
  const bool known = response.total().has_rejected();
  table.AddRow({"(total)", known ? CountText(response.total().rejected()) : "-",
                known ? CountText(temporary) : "-", ""});
  return table;
}

// A step with which the table fits on a screen.
uint32_t DefaultStatsStep(const admin::SeriesRequest& request) {
  if (!request.has_since()) return 3600;
  const int64_t until =
      request.has_until() ? request.until().seconds() : absl::ToUnixSeconds(absl::Now());
  for (const uint32_t step : {60, 300, 3600}) {
    if ((until - request.since().seconds()) / step <= 48) return step;
  }
  return 86'400;
}

void RunStats(admin::SeriesRequest request, bool by_reason, Session& session) {
  if (by_reason && (request.has_name() || request.rows_max() != 0)) {
    throw CLI::ValidationError("--by", "reason takes neither --name nor --limit");
  }
  request.set_with_rejections(request.by() == admin::SeriesRequest::BY_UNSET);
  const bool by_name = request.by() != admin::SeriesRequest::BY_UNSET && !request.has_name();
  if (request.step_seconds() == 0 && !by_name) request.set_step_seconds(DefaultStatsStep(request));
  session.Show(&admin::Overview::Stub::Series, request, [&](const auto& response) {
    if (!by_reason) (by_name ? StatsByName : StatsByTime)(request, response).Print(session.out());
    if (by_reason || response.rejections_size() > 0) {
      if (!by_reason) session.out() << '\n';
      StatsByReason(response).Print(session.out());
    }
    for (const std::string& note : response.notes()) session.err() << Shown(note) << '\n';
  });
}

}  // namespace

void AddStats(CLI::App& app, Session& session) {
  using Request = admin::SeriesRequest;
  CLI::App* const verb =
      app.add_subcommand("stats", "Show traffic over time, or by destination, user or stream");
  const auto request = std::make_shared<Request>();
  const auto add = [&](const char* option, const char* help, auto set) {
    return verb->add_option_function<std::string>(
        option, [request, set](const std::string& text) { set(text, *request); }, help);
  };
  add("--since", "start of the period: 7d, 12h, or \"2026-12-17 09:00\"; default: 24h",
      [](const auto& text, Request& to) {
        to.mutable_since()->set_seconds(MomentOf("--since", text));
      });
  add("--until", "end of the period; default: now", [](const auto& text, Request& to) {
    to.mutable_until()->set_seconds(MomentOf("--until", text));
  });
  add("--step", "interval of each line, from 1m to 1d; default: by the period",
      [](const auto& text, Request& to) {
        const uint64_t seconds = SecondsOf("--step", text);
        if (seconds % 60 != 0 || seconds > 86'400)
          throw CLI::ValidationError("--step", "expected whole minutes, from 1m to 1d");
        to.set_step_seconds(static_cast<uint32_t>(seconds));
      });
  CLI::Option* const by =
      add("--by", "one line for each destination, user or stream, or reason of rejection",
          [](const auto& text, Request& to) {
            if (text == "reason") return;
            to.set_by(text == "user"     ? Request::USER
                      : text == "stream" ? Request::STREAM
                                         : Request::DESTINATION);
          });
  by->check(CLI::IsMember({"destination", "user", "stream", "reason"}));
  add("--name", "show this destination, user or stream over time",
      [](const auto& text, Request& to) { to.set_name(text); })
      ->needs(by);
  verb->add_option_function<uint32_t>(
          "--limit", [request](const uint32_t& max) { request->set_rows_max(max); },
          "number of lines, the largest first; default: 50")
      ->check(CLI::Range(1, 1000))
      ->needs(by);
  verb->footer(
      "Any node answers for the whole cluster, for the last 30 days. The period is extended to\n"
      "whole steps. ACCEPTED and QUEUED (the peak) count messages, the others recipients. MEDIAN\n"
      "and P95 are times to delivery. An asterisk marks incomplete counts. REJECTED counts "
      "refused\n"
      "connections, senders, recipients and messages; TEMPORARY those with a 4xx reply.\n"
      "Examples:\n  holdfast stats --since 1h\n  holdfast stats --by user --since 7d\n"
      "  holdfast stats --by reason\n"
      "  holdfast stats --by destination --name example.com --since 30d");
  session.OnRun(verb, [&session, request, by] {
    RunStats(*request, by->count() > 0 && request->by() == Request::BY_UNSET, session);
  });
}

}  // namespace holdfast::cli
