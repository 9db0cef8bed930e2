#include "node/admin/overview/overview_maker.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <unordered_set>
#include <utility>

#include "base/awaited.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/deferral.h"
#include "node/admin/core/next_hop_names.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/core/problem_kinds.h"
#include "node/admin/core/record_problems.h"
#include "node/admin/core/utf8_sanitizer.h"
#include "node/admin/explain/delay_reasons.h"
#include "node/admin/explain/delivery_pace.h"
#include "node/admin/overview/cluster_summary.h"
#include "node/admin/overview/primary_findings.h"
#include "node/admin/overview/standing_concerns.h"
#include "node/common/cluster_health.h"
#include "node/replication/groups/group_tables.h"
#include "node/runtime/dispatch/refusal_reports.h"
#include "proto/admin.pb.h"
#include "queue/state/rows.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kAskedAboutMax = 50;
constexpr size_t kConcernsPerKindMax = 50;  // `holdfast status` has all.
constexpr absl::Duration kReasonsWaitMax = absl::Milliseconds(200);
// A group that is being moved, or whose leader has just failed, has a new leader by then.
constexpr absl::Duration kLeaderlessMin = absl::Seconds(5);

void FillDay(const MailFigures::Day& day, absl::Time now, admin::TrafficDay* to) {
  using Day = MailFigures::Day;
  const int64_t last = Day::NumberOf(now);
  const int64_t first = last - static_cast<int64_t>(Day::kSlots) + 1;
  SetTimestamp(Day::BeginOf(first), to->mutable_begins());
  to->set_step_seconds(static_cast<uint32_t>(Day::kSeconds));
  for (int64_t number = first; number <= last; ++number) {
    const Day::Slot slot = day.At(number);
    to->add_accepted(slot.counts.accepted);
    to->add_delivered(slot.counts.delivered);
    to->add_deferred(slot.counts.deferred);
    to->add_bounced(slot.counts.bounced);
    if (slot.missing) to->add_missing(static_cast<uint32_t>(number - first));
  }
}

// A destination without mail is forgotten after about an hour, but the totals show whether there
// was one.
absl::Time DestinationsCompleteSince(const MailFigures::Day& day, absl::Time now) {
  using Day = MailFigures::Day;
  int64_t number = Day::NumberOf(now);
  for (const int64_t first = number - static_cast<int64_t>(Day::kSlots); number > first; --number) {
    const Day::Slot slot = day.At(number);
    if (slot.missing || slot.counts.delivered + slot.counts.bounced > 0) break;
  }
  return std::min(Day::BeginOf(number + 1), now - absl::Minutes(45));
}

void FillWaiting(const QueueByDestination& queue, const admin::QueueCounts& counts,
                 admin::WaitingMail* waiting) {
  waiting->set_messages(counts.messages());
  waiting->set_recipients(counts.recipients());
  waiting->set_held_messages(counts.held_messages());
  waiting->set_in_doubt_recipients(counts.in_doubt_recipients());
  if (queue.oldest != absl::InfiniteFuture()) {
    SetTimestamp(std::min(queue.oldest, queue.taken), waiting->mutable_oldest());
  }
}

bool IsBelow(std::string_view name, std::string_view pattern) {
  return pattern == "*" || (pattern.starts_with('.') && name.ends_with(pattern));
}

// The concern about a next hop's deferred mail has the same reply as its fault, and says more.
bool IsReportedWithItsMail(const Problem& problem, const admin::OverviewResponse& response) {
  return problem.kind == Problem::kRouteFault &&
         std::ranges::any_of(response.concerns(), [&problem](const admin::Concern& one) {
           return one.kind() == TraitsOf(Problem::kNextHopFails).name &&
                  one.subject() == problem.target;
         });
}

void AddRecordConcerns(const std::vector<Problem>& problems, admin::OverviewResponse* response) {
  std::map<Problem::Kind, size_t> shown;
  for (const Problem& one : problems) {
    if (TraitsOf(one.kind).origin == ProblemTraits::kRecords &&
        !IsReportedWithItsMail(one, *response) && ++shown[one.kind] <= kConcernsPerKindMax)
      AddConcern(one, response);
  }
}

}  // namespace

absl::StatusOr<QueueByDestination> OverviewMaker::SummarizeQueue() const {
  QueueByDestination look;
  look.taken = parts_.clock.Now();
  for (uint32_t number = 1; number <= parts_.queues.size(); ++number) {
    const GroupId group{number};
    const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
    HOLDFAST_RETURN_IF_ERROR(SummarizeGroup(GroupReader(*rows), status && status->leading, &look));
  }
  return look;
}

queue::Totals OverviewMaker::LedTotals() const {
  queue::Totals led;
  for (uint32_t number = 1; number <= parts_.queues.size(); ++number) {
    const std::optional<raft::GroupStatus> status = parts_.groups.Status(GroupId{number});
    if (!status || !status->leading) continue;
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{number});
    // A group that cannot be read is left out of this sum only.
    const auto totals = queue::QueueTotals(GroupReader(*rows));
    if (totals.ok()) led += *totals;
  }
  return led;
}

std::vector<DestinationFacts> OverviewMaker::Destinations(const QueueByDestination& queue,
                                                          const RefusedLoginMap& logins,
                                                          absl::Time now) const {
  std::vector<DestinationFacts> all;
  std::unordered_set<std::string_view> busy;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const auto add_route = [&](std::string_view remote, DestinationFacts* to) {
    to->reply_rules = {policy, &policy->settings().reply_rules};
    const RouteSettings& route = policy->RouteFor(to->name);
    to->next_hop = NextHopName(route, remote);
    to->by_mx = route.kind == NextHopKind::kMx;
    const std::optional<WaitText> wait = LoginWait(logins, route);
    to->login_refused = wait.has_value();
    if (wait) to->held_up = wait->waits_for;
  };
  const std::vector<DestinationFigures> figures =
      parts_.figures.Ask([now](const MailFigures& one) { return one.Destinations(now); });
  all.reserve(figures.size() + queue.destinations.size());
  const auto add_queue = [&queue](const DestinationQueue& from, DestinationFacts* to) {
    to->waiting = from.recipients;
    to->all_held = from.all_held();
    // The time is accurate only to a minute, and may lie in the future.
    if (from.oldest != absl::InfiniteFuture()) to->oldest = std::min(from.oldest, queue.taken);
  };
  for (const DestinationFigures& one : figures) {
    const auto waits = queue.destinations.find(one.destination);
    if (waits == queue.destinations.end() && one.counts == MailCounts()) continue;
    busy.insert(one.destination);
    DestinationFacts& facts = all.emplace_back();
    facts.name = one.destination;
    facts.hour = one.counts;
    facts.deferral = one.deferral;
    facts.bounce = one.bounce;
    facts.last_final = one.last_final;
    add_route(one.host, &facts);
    if (waits != queue.destinations.end()) add_queue(waits->second, &facts);
  }
  for (const auto& [name, one] : queue.destinations) {
    if (busy.contains(name)) continue;
    DestinationFacts& facts = all.emplace_back();
    facts.name = name;
    add_route("", &facts);
    add_queue(one, &facts);
  }
  return all;
}

void OverviewMaker::AskForLimits(std::vector<DestinationFacts>* all, absl::Time now) const {
  std::vector<std::string> names;
  for (const size_t place : WorstDestinations(*all, now, kAskedAboutMax)) {
    if (all->at(place).waiting > 0) names.push_back(all->at(place).name);
  }
  if (names.empty()) return;
  const std::map<std::string, QueuedLimit> limits =
      LimitsOfQueuedMail(parts_, parts_.queues.shares(), names, kReasonsWaitMax);
  for (DestinationFacts& one : *all) {
    const auto found = limits.find(one.name);
    if (found == limits.end()) continue;
    one.limit = found->second.wait.waits_for;
    one.limit_advice = found->second.wait.advice;
  }
}

void OverviewMaker::AskAbout(std::vector<DestinationFacts>* all, absl::Time now) const {
  std::map<std::string, ReadyMail> ready;
  std::set<DestinationFacts*> unknown;
  for (const size_t place : WorstDestinations(*all, now, kAskedAboutMax)) {
    DestinationFacts& one = all->at(place);
    const bool known = one.login_refused || !one.deferral.text.empty();
    if (one.waiting > 0 && !one.all_held && !known) unknown.insert(&one);
  }
  if (unknown.empty()) return;
  for (uint32_t number = 1; number <= parts_.queues.size(); ++number) {
    const GroupId group{number};
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(group);
    const GroupReader reader(*rows);
    const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
    for (DestinationFacts* const one : unknown) {
      if (one->deferral.text.empty()) one->deferral = QueuedDeferral(reader, one->name);
      if (!status || !status->leading) continue;
      const auto counts = queue::ReadDestination(reader, one->name);
      if (!counts.ok() || counts->ready_units() == 0) continue;
      ReadyMail& mail = ready[one->name];
      mail.units += counts->ready_units();
      const int64_t due_us = queue::ReadNextDueUs(reader, one->name, *counts);
      mail.next_due = std::min(mail.next_due, absl::FromUnixMicros(due_us));
    }
  }
  if (ready.empty()) return;
  const std::optional<Waits> waits =
      Ask(parts_.apply, kReasonsWaitMax,
          [&queues = parts_.queues, &clock = parts_.clock, ready = std::move(ready)] {
            return HeldUp(ready, queues.shares(), clock);
          });
  if (!waits) return;
  for (DestinationFacts* const one : unknown) {
    const auto found = waits->find(one->name);
    if (found != waits->end()) one->held_up = found->second.waits_for;
  }
}

void OverviewMaker::SummarizePauses(absl::Time now, std::vector<DestinationFacts>* destinations,
                                    admin::OverviewResponse* response) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->pauses() == nullptr) return;
  SummarizePathFaults(*policy->pauses(), now, response);
  std::map<std::string_view, DestinationFacts*> by_name;
  for (DestinationFacts& one : *destinations) by_name.emplace(one.name, &one);
  for (const Pause& pause : policy->pauses()->all()) {
    if (!pause.Holds(now) || IsCoveredByOtherAction(pause, *policy, now)) continue;
    uint64_t waiting = 0;
    const auto hold = [&](DestinationFacts* one) {
      waiting += one->waiting;
      if (pause.until <= one->paused_until) return;
      one->paused_until = pause.until;
      one->pause_is_tested = pause.is_tested();
      one->pause_reason = pause.Because();
    };
    const std::string& place = pause.mail.place;
    const bool is_destination =
        pause.mail.kind == PausedKind::kDestination && pause.mail.is_everybodys();
    if (is_destination && (place == "*" || place.starts_with('.'))) {
      for (const auto& [name, one] : by_name) {
        if (IsBelow(name, place)) hold(one);
      }
    } else if (is_destination) {
      const auto found = by_name.find(place);
      if (found != by_name.end()) hold(found->second);
    } else if (pause.mail.kind == PausedKind::kNextHop && pause.is_tested()) {
      for (DestinationFacts& one : *destinations) {
        if (one.next_hop == place) hold(&one);
      }
    }
    AddPauseConcern(pause, waiting, now, response);
  }
}

void OverviewMaker::SummarizeHosted(absl::Time now, std::vector<DestinationFacts>* destinations,
                                    admin::OverviewResponse* response) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  if (policy->hosted_domains()->empty()) return;
  const OutageStatus& outages = parts_.outages;
  std::vector<PrimarySummary> primaries = outages.Primaries();
  for (PrimarySummary& one : primaries) {
    if (one.state == "up" && !one.was_reached) one.state = "not contacted yet";
  }
  SummarizePrimaries(primaries, outages.SuspectsNetwork(), now, response);
  std::set<std::string_view> down;
  for (const PrimarySummary& one : primaries) {
    if (HasConcern(one)) down.insert(one.primary);
  }
  for (DestinationFacts& one : *destinations) {
    const HostedDomain* const domain = policy->Hosted(one.name);
    one.primary_is_down = domain != nullptr && down.contains(domain->primary);
  }
  const std::shared_ptr<const PrimaryIndex> index = outages.Index();
  for (admin::PrimarySummary& one : *response->mutable_hosted()->mutable_primaries()) {
    const PrimaryDomains* const primary = index->Find(one.primary());
    if (primary == nullptr || primary->domains.empty()) continue;
    one.set_first_domain(primary->domains.front()->name);
    if (!one.has_first_expiry()) continue;
    absl::Time first = absl::InfiniteFuture();
    for (const HostedDomain* const domain : primary->domains) {
      const absl::Time expiry = outages.FirstExpiry(*domain).value_or(absl::InfiniteFuture());
      if (expiry < first) one.set_first_expiry_domain(domain->name);
      first = std::min(first, expiry);
    }
  }
}

void OverviewMaker::NoteTraffic() {
  admin::ClusterStatusResponse cluster;
  if (!parts_.status.GetCluster(&cluster).ok()) return;
  rates_.Sample(cluster, parts_.clock.SinceBoot());
  NoteLeaders(cluster);
  // The queue of a node that lags or has no quorum is that of an earlier time.
  if (GroupsWithoutLeader(cluster) > 0 || !HasCaughtUp(cluster, cluster.node_id())) return;
  uint64_t messages = 0;
  for (const admin::ClusterGroup& group : cluster.groups()) messages += group.messages();
  parts_.figures.NoteQueued(messages);
}

void OverviewMaker::FillConsoleUrls(admin::OverviewResponse* response) const {
  for (admin::NodeLook& node : *response->mutable_nodes()) {
    if (node.answers()) {
      node.set_console_url(parts_.console_url);
    } else if (const std::optional<HeardBeat> last = parts_.beats.Of(NodeId(node.node_id()))) {
      node.set_console_url(last->beat.ports().console_url());
    }
  }
}

void OverviewMaker::NoteLeaders(const admin::ClusterStatusResponse& cluster) {
  const absl::Duration since = std::min(without_leader_, parts_.clock.SinceBoot());
  without_leader_ = GroupsWithoutLeader(cluster) == 0 ? absl::InfiniteDuration() : since;
}

void OverviewMaker::FillRates(const admin::ClusterStatusResponse& cluster, absl::Time now,
                              admin::OverviewResponse* response) {
  const absl::Duration since_boot = parts_.clock.SinceBoot();
  rates_.Sample(cluster, since_boot);
  rates_.Fill(since_boot, response);
  const absl::Duration window = rates_.Window(since_boot);
  const MailCounts counts =
      parts_.figures.Ask([&](const MailFigures& all) { return all.Recent(window, now); });
  const double minutes = absl::ToDoubleMinutes(window);
  admin::TrafficRate& rate = *response->mutable_rate();
  rate.set_accepted(counts.accepted / minutes);
  rate.set_delivered(counts.delivered / minutes);
  rate.set_deferred(counts.deferred / minutes);
  rate.set_bounced(counts.bounced / minutes);
  rate.set_window_seconds(static_cast<uint32_t>(absl::ToInt64Seconds(window)));
}

absl::StatusOr<admin::OverviewResponse> OverviewMaker::Make(const QueueByDestination& queue) {
  admin::StatusResponse status;
  admin::ClusterStatusResponse cluster;
  HOLDFAST_RETURN_IF_ERROR(parts_.status.Get(&status));
  HOLDFAST_RETURN_IF_ERROR(parts_.status.GetCluster(&cluster));
  const absl::Time now = parts_.clock.Now();
  admin::OverviewResponse response;
  const std::string& name = parts_.policy.Current()->settings().mail_name;
  response.set_name(name.empty() ? parts_.hostname : name);
  response.set_node_id(status.node_id());
  SetTimestamp(now, response.mutable_at());
  const Headline headline = status.removed() ? RemovedHeadline() : HeadlineOf(cluster, now);
  response.set_headline(headline.text);
  response.set_mood(headline.mood);
  // A removed node's replicas and heartbeats are out of date, and say nothing about the cluster.
  if (status.removed()) return response;
  if (headline.cut_off) SetTimestamp(*headline.cut_off, response.mutable_queue_as_of());
  FillWaiting(queue, status.queue(), response.mutable_waiting());
  SummarizeNodes(cluster, now, &response);
  FillConsoleUrls(&response);
  FillRates(cluster, now, &response);
  NoteLeaders(cluster);
  if (QuorumLoss(cluster).empty() && parts_.clock.SinceBoot() - without_leader_ >= kLeaderlessMin) {
    ReportLeaderlessGroups(GroupsWithoutLeader(cluster), &response);
  }

  const RefusedLoginMap logins =
      RefusedLogins(parts_.queues.logins(), parts_.health, *parts_.policy.Current(), parts_.beats,
                    parts_.clock.SinceBoot());
  std::vector<DestinationFacts> destinations = Destinations(queue, logins, now);
  SummarizeHosted(now, &destinations, &response);
  AskAbout(&destinations, now);
  AskForLimits(&destinations, now);
  admin::OverviewResponse pauses;
  SummarizePauses(now, &destinations, &pauses);
  const absl::Time complete_since = parts_.figures.Ask(
      [now](const MailFigures& all) { return DestinationsCompleteSince(all.day(), now); });
  SummarizeDestinations(destinations, now, kDestinationsMax, &response, complete_since);
  for (admin::Concern& one : *pauses.mutable_concerns()) {
    // A pause by the guard is already reported for its primary.
    const auto same = [&one](const admin::Concern& other) {
      return other.command() == one.command() &&
             other.target().kind() == admin::ConcernTarget::PRIMARY;
    };
    if (std::none_of(response.concerns().begin(), response.concerns().end(), same)) {
      *response.add_concerns() = std::move(one);
    }
  }
  SummarizeHeldMail(status.queue(), &response);
  AddRecordConcerns(parts_.status.SharedProblems(), &response);
  SummarizeRefusals(parts_.queues.refusals().ByCause(), &response);
  parts_.add_findings(&response);

  parts_.figures.Ask([&](const MailFigures& figures) {
    FillDay(figures.day(), now, response.mutable_day());
    return 0;
  });
  SanitizeStrings(&response);
  return response;
}

}  // namespace holdfast::node
