#include "ops/cli/output/overview_print.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "base/text.h"
#include "ops/cli/output/node_names.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

// Columns of a terminal; longer names push the rest of their line to the right.
constexpr size_t kSubjectMax = 32;
constexpr size_t kTextMax = 300;
constexpr size_t kAnswerMax = 60;
constexpr size_t kLimitTextMax = 300;

bool HasTime(const google::protobuf::Timestamp& time) { return time.seconds() != 0; }

// "3 h 12 min", or "-" if `since` is not set.
std::string AgeText(const google::protobuf::Timestamp& since,
                    const google::protobuf::Timestamp& now) {
  if (!HasTime(since)) return "-";
  const int64_t minutes = std::max<int64_t>(now.seconds() - since.seconds(), 0) / 60;
  if (minutes < 1) return "< 1 min";
  if (minutes < 60) return format("{} min", minutes);
  if (minutes < 48 * 60) return format("{} h {} min", minutes / 60, minutes % 60);
  return format("{} d {} h", minutes / 60 / 24, minutes / 60 % 24);
}

std::string RateText(double per_minute) {
  return per_minute < 10 ? format("{:.1f}", per_minute)
                         : CountText(static_cast<uint64_t>(std::llround(per_minute)));
}

std::string WindowText(uint32_t seconds) {
  return seconds < 60 ? format(" (last {} s)", seconds) : format(" (last {} min)", seconds / 60);
}

std::string Padded(std::string_view text, size_t width) {
  return std::string(text) + std::string(width - std::min(width, text.size()), ' ');
}

void PrintConcerns(const admin::OverviewResponse& overview, std::ostream& out) {
  if (overview.concerns().empty()) return;
  const MemberNames names(overview.nodes());
  size_t width = 0;
  for (const admin::Concern& one : overview.concerns()) {
    width = std::max(width, std::min(names.In(one.subject()).size(), kSubjectMax));
  }
  out << "\nNEEDS ATTENTION\n";
  for (const admin::Concern& one : overview.concerns()) {
    const std::string_view mark = one.mood() == admin::TROUBLE ? "!" : " ";
    out << format("{} {}  {}\n", mark, Padded(Shown(names.In(one.subject())), width),
                  CellText(names.In(one.text()), kTextMax));
    const std::string below(width + 4, ' ');
    if (!one.advice().empty()) out << below << CellText(one.advice(), kTextMax) << '\n';
    if (!one.command().empty()) out << below << Shown(one.command()) << '\n';
  }
}

std::string PrimaryRemarks(const admin::PrimarySummary& one) {
  std::string text;
  const auto add = [&text](const std::string& more) {
    text += format("{}{}", text.empty() ? "" : "; ", more);
  };
  if (one.domains_paused() > 0) add(format("{} paused", CountOf(one.domains_paused(), "domain")));
  if (one.domains_over_quota() > 0) {
    add(format("{} over quota", CountOf(one.domains_over_quota(), "domain")));
  }
  if (!one.reason().empty()) add(CellText(one.reason(), kAnswerMax));
  return text.empty() ? "-" : text;
}

void PrintPrimaries(const admin::HostedSummary& hosted, std::ostream& out) {
  if (hosted.primaries().empty()) return;
  Table table({{"PRIMARY"},
               {"STATE"},
               {"DOMAINS", Align::kRight},
               {"DOWN SINCE"},
               {"MESSAGES", Align::kRight},
               {"SIZE", Align::kRight},
               {"FIRST EXPIRY"},
               {"REASON"}});
  for (const admin::PrimarySummary& one : hosted.primaries()) {
    const std::string expiry =
        HasTime(one.first_expiry())
            ? format("{} {}", TimeText(one.first_expiry()), Shown(one.first_expiry_domain()))
            : "-";
    const bool has_returned = one.state() == "returning" && one.waiting_messages() == 0;
    table.AddRow({one.primary(), has_returned ? "up" : one.state(), CountText(one.domains()),
                  HasTime(one.down_since()) ? TimeText(one.down_since()) : "-",
                  CountText(one.waiting_messages()), BytesText(one.waiting_bytes()), expiry,
                  PrimaryRemarks(one)});
  }
  const auto listed = static_cast<uint32_t>(hosted.primaries_size());
  // A primary counts as down only after some time.
  const auto unreachable =
      std::ranges::count(hosted.primaries(), "unreachable", &admin::PrimarySummary::state);
  out << format("\nDomains with a primary: {}. Primaries: {}, {} down{}{}:\n",
                CountText(hosted.domains()), CountText(hosted.primaries_total()),
                CountText(hosted.primaries_down()),
                unreachable > 0 ? format(", {} unreachable", unreachable) : "",
                listed < hosted.primaries_total() ? format(" (the first {})", listed) : "");
  table.Print(out);
}

}  // namespace

void PrintOverviewQueue(const admin::OverviewResponse& overview, std::ostream& out) {
  const admin::WaitingMail& waiting = overview.waiting();
  if (waiting.messages() == 0) {
    out << "The queue is empty";
  } else {
    out << format("Queued: {} for {}", CountOf(waiting.messages(), "message"),
                  CountOf(waiting.recipients(), "recipient"));
    if (HasTime(waiting.oldest())) {
      out << format(", the oldest for {}", AgeText(waiting.oldest(), overview.at()));
    }
  }
  const admin::TrafficRate& rate = overview.rate();
  out << format("\nPer minute{}: {} accepted, {} delivered, {} deferred, {} bounced\n",
                WindowText(rate.window_seconds()), RateText(rate.accepted()),
                RateText(rate.delivered()), RateText(rate.deferred()), RateText(rate.bounced()));
}

void PrintOverviewNodes(const admin::OverviewResponse& overview, std::ostream& out) {
  Table nodes({{"NODE"},
               {"HOSTNAME"},
               {"STATE"},
               {"LEADS", Align::kRight},
               {"LOAD", Align::kRight},
               {"DISK FREE", Align::kRight},
               {"IN/MIN", Align::kRight},
               {"OUT/MIN", Align::kRight},
               {"VERSION"}});
  for (const admin::NodeLook& node : overview.nodes()) {
    nodes.AddRow({format("{}{}", node.node_id(), node.answers() ? " *" : ""), node.hostname(),
                  CellText(node.state(), kAnswerMax), format("{}", node.groups_led()),
                  format("{} %", node.load_permille() / 10), BytesText(node.disk_free_bytes()),
                  node.has_accepted() ? RateText(node.accepted()) : "-",
                  node.has_delivered() ? RateText(node.delivered()) : "-", node.version()});
  }
  out << '\n';
  nodes.Print(out);
}

std::string PauseEndText(const admin::DestinationLook& destination) {
  return destination.pause_is_tested() ? "a trial succeeds" : TimeText(destination.paused_until());
}

void PrintOverviewDestinations(const admin::OverviewResponse& overview, std::ostream& out) {
  if (overview.destinations().empty()) return;
  Table table({{"DESTINATION"},
               {"QUEUED", Align::kRight},
               {"OLDEST", Align::kRight},
               {"DELIVERED", Align::kRight},
               {"DEFERRED", Align::kRight},
               {"BOUNCED", Align::kRight},
               {"REASON"}});
  for (const admin::DestinationLook& one : overview.destinations()) {
    std::string answer = CellText(one.last_answer(), kAnswerMax);
    if (HasTime(one.paused_until())) {
      answer = format("paused until {}: {}", PauseEndText(one),
                      CellText(one.pause_reason(), kAnswerMax));
    }
    table.AddRow({one.destination(), CountText(one.waiting()), AgeText(one.oldest(), overview.at()),
                  CountText(one.delivered()), CountText(one.deferred()), CountText(one.bounced()),
                  answer.empty() ? "-" : answer});
  }
  out << "\nDestinations (delivered, deferred and bounced in the last hour):\n";
  table.Print(out);
  std::set<std::string> limits;
  for (const admin::DestinationLook& one : overview.destinations()) {
    if (one.limit().empty() || !limits.insert(one.limit()).second) continue;
    out << format("Mail waits for {}\n  {}\n", CellText(one.limit(), kLimitTextMax),
                  CellText(one.limit_advice(), kLimitTextMax));
  }
  if (overview.destinations_total() > static_cast<uint32_t>(overview.destinations_size())) {
    out << format("{} of {} are shown (see --limit).\n", overview.destinations_size(),
                  CountText(overview.destinations_total()));
  }
}

void PrintOverview(const admin::OverviewResponse& overview, std::ostream& out) {
  out << format("{}  {}  {}\n", Shown(overview.name()),
                Shown(MemberNames(overview.nodes()).In(overview.headline())),
                TimeText(overview.at()));
  // A removed node has no figures.
  if (overview.nodes().empty()) return;
  if (HasTime(overview.queue_as_of())) {
    out << format("Node {} has no quorum; its queue figures are from {}\n", overview.node_id(),
                  TimeText(overview.queue_as_of()));
  }
  PrintOverviewQueue(overview, out);
  PrintConcerns(overview, out);
  PrintOverviewNodes(overview, out);
  PrintPrimaries(overview.hosted(), out);
  PrintOverviewDestinations(overview, out);
}

}  // namespace holdfast::cli
