// The part of QueueHandlers that reports why mail is delayed. Limits and backoffs belong to the
// apply context, and are queried there.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/awaited.h"
#include "node/admin/core/deferral.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/core/queue_handlers.h"
#include "node/admin/explain/delay_reasons.h"
#include "node/admin/explain/delivery_pace.h"
#include "node/admin/explain/outage_waits.h"
#include "node/outbound/limits/destination_limits.h"
#include "node/outbound/limits/route_selector.h"
#include "node/replication/control/pauses.h"
#include "node/replication/groups/group_tables.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"
#include "queue/state/subqueue_rows.h"

namespace holdfast::node {
namespace {

// Lists are shown without reasons rather than late.
constexpr absl::Duration kReasonsWaitMax = absl::Seconds(1);
// The most destinations looked up for one response, because the apply context has other work. No
// reasons are reported for further ones.
constexpr size_t kDestinationsMax = 1000;
// A delay of one sender, user or stream is found among the first units of a destination in each
// group. That reads their messages, so it is done only for the largest destinations.
constexpr size_t kSampledDestinationsMax = 50;
constexpr size_t kSampledUnitsMax = 3;

struct SampledMail {
  GroupId group;
  queue::QueueId id;
  absl::Time due;
  std::string destination;
  queue::Originator mailer;
};

void SampleReadyMail(const GroupReader& reader, GroupId group, const std::string& destination,
                     std::vector<SampledMail>* samples) {
  const queue::KeyRange range = queue::ListRange(queue::UnitList::kReady, destination);
  reader.Scan(range.from, range.to, kSampledUnitsMax, [&](std::string_view key, std::string_view) {
    const std::optional<queue::ListKey> ready = queue::DecodeListKey(key);
    if (!ready) return true;
    const auto unit = queue::ReadUnit(reader, ready->unit);
    const auto message = queue::ReadMessage(reader, ready->unit.queue_id);
    if (!unit.ok() || !message.ok()) return true;
    samples->push_back({group, ready->unit.queue_id, absl::FromUnixMicros(ready->due_us),
                        destination, MailerOf(message->envelope(), *unit)});
    return true;
  });
}

// Runs in the apply context. Adds the destinations that `waits` lacks. Every node knows the pauses,
// but only a group's leader knows its other delays.
void AddSampledWaits(const AdminParts& parts, const std::vector<SampledMail>& samples,
                     Waits* waits) {
  for (const SampledMail& one : samples) {
    if (waits->contains(one.destination)) continue;
    const ShareExchange::Waiting waiting =
        parts.queues.shares().WaitOf(one.destination, &one.mailer);
    WaitText wait = TextOf(waiting.key, waiting.wait, parts.clock.Now(), parts.clock.SinceBoot());
    if (waiting.wait.why == queue::PermitWait::Why::kPaused ||
        (wait.HoldsUp(one.due, parts.clock.Now()) && parts.queues.LetsWait(one.group, one.id)))
      waits->emplace(one.destination, std::move(wait));
  }
}

// Adds the active pauses, including those of destinations and next hops that have no attempts.
void AddPauses(const PolicySnapshot& policy, const Clock& clock,
               admin::DestinationListResponse* response) {
  if (policy.pauses() == nullptr) return;
  const absl::Time now = clock.Now();
  for (const Pause& pause : policy.pauses()->all()) {
    if (!pause.Holds(now)) continue;
    const bool is_hop = pause.mail.kind == PausedKind::kNextHop;
    const admin::PlaceKind kind = is_hop ? admin::NEXT_HOP : admin::DESTINATION;
    // "big.example", or "sender @shop.example at big.example".
    const std::string name = is_hop ? pause.mail.place : pause.TargetText();
    auto& places = *response->mutable_destinations();
    const auto found = std::find_if(places.begin(), places.end(), [&](const auto& use) {
      return use.kind() == kind && use.destination() == name;
    });
    admin::DestinationUse& use = found == places.end() ? *places.Add() : *found;
    use.set_destination(name);
    use.set_kind(kind);
    const queue::LimitKey key =
        is_hop ? queue::LimitKey::NextHop(name) : queue::LimitKey::FromText(name);
    const absl::Duration since_boot = clock.SinceBoot();
    const absl::Duration opens = since_boot + (std::max(pause.Opens(), now) - now);
    TellWait(
        TextOf(key, {queue::PermitWait::Why::kPaused, opens, pause.Because()}, now, since_boot),
        &use);
  }
}

RefusedLoginMap ClusterLogins(const AdminParts& parts, const PolicySnapshot& policy) {
  return RefusedLogins(parts.queues.logins(), parts.health, policy, parts.cluster.beats(),
                       parts.clock.SinceBoot());
}

// Destinations with deferred mail in any group, also where this node makes no attempts.
void AddDeferred(const AdminParts& parts, const admin::QueueSummaryResponse& queued,
                 uint32_t rows_max, admin::DestinationListResponse* response) {
  std::map<std::string, Deferral> deferrals;
  for (uint32_t group = 1; group <= parts.queues.size(); ++group) {
    const std::unique_ptr<raft::StateReader> state = parts.groups.Rows(GroupId{group});
    const GroupReader reader(*state);
    for (const admin::QueueSummaryRow& row : queued.rows()) {
      Deferral& known = deferrals[row.destination()];
      if (known.text.empty()) known = QueuedDeferral(reader, row.destination());
    }
  }
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  auto& places = *response->mutable_destinations();
  for (const admin::QueueSummaryRow& row : queued.rows()) {
    const std::string& deferral = deferrals[row.destination()].text;
    if (deferral.empty() && row.waits_for().empty()) continue;
    const auto found = std::find_if(places.begin(), places.end(), [&](const auto& use) {
      return use.kind() == admin::DESTINATION && use.destination() == row.destination();
    });
    if (found == places.end() && static_cast<uint32_t>(places.size()) >= rows_max) continue;
    admin::DestinationUse& use = found == places.end() ? *places.Add() : *found;
    use.set_destination(row.destination());
    use.set_kind(admin::DESTINATION);
    use.set_limit(LimitsOf(*policy, row.destination()).concurrency_max);
    use.set_limit_per_address(
        CountsPerAddress(*policy, policy->RouteFor(row.destination()), row.destination()));
    use.set_queued_recipients(row.total());
    use.set_last_deferral(deferral);
    if (!use.waits_for().empty()) continue;
    use.set_waits_for(row.waits_for());
    if (row.has_waits_until()) *use.mutable_waits_until() = row.waits_until();
  }
}

// For a group that another node leads, only refused logins are known here.
MessageWaits LoginWaitsOf(const AdminParts& parts, std::span<const queue::MessageView> messages) {
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  const RefusedLoginMap logins = ClusterLogins(parts, *policy);
  MessageWaits known;
  if (logins.empty()) return known;
  known.by_mailer = true;
  for (const queue::MessageView& view : messages) {
    for (const queue::UnitView& unit : view.units) {
      const std::string& destination = unit.row.destination();
      const std::optional<WaitText> wait = LoginWait(
          logins, policy->RouteFor(destination, MailerOf(view.row.envelope(), unit.row).sender));
      if (!wait || !view.next_attempt) continue;
      known.messages.insert(view.queue_id);
      known.waits.emplace(WaitName(view, destination, known.by_mailer), *wait);
    }
  }
  return known;
}

}  // namespace

absl::Status QueueHandlers::ListDestinations(const AdminCall& call,
                                             admin::DestinationListRequest request,
                                             admin::DestinationListResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckDestinationList(&request));
  const auto views = Ask(parts_.apply, call.deadline - parts_.clock.Now(),
                         [&shares = parts_.queues.shares(), rows_max = request.rows_max()] {
                           return shares.Views(rows_max);
                         });
  if (!views) return absl::UnavailableError("the node is busy; try again");
  response->set_node_id(parts_.self.value());
  for (const ShareExchange::View& view : *views) {
    admin::DestinationUse& use = *response->add_destinations();
    use.set_destination(std::string(view.key.name()));
    use.set_kind(view.key.is_next_hop() ? admin::NEXT_HOP : admin::DESTINATION);
    use.set_running(view.running);
    use.set_open(view.demand.open);
    use.set_wanted(static_cast<uint32_t>(view.demand.wanted.connections));
    use.set_share(static_cast<uint32_t>(view.allowed.connections));
    use.set_limit(view.limits.concurrency_max);
    use.set_limit_per_address(view.limits.per_address);
    if (HoldsUpAnything(view)) {
      TellWait(TextOf(view.key, view.wait, parts_.clock.Now(), parts_.clock.SinceBoot()), &use);
    }
    if (view.limits.rate_messages == 0) continue;
    use.set_rate_share(view.allowed.messages);
    use.set_rate_limit(view.limits.rate_messages);
    use.set_rate_period_seconds(absl::ToDoubleSeconds(view.limits.rate_period));
  }
  AddPauses(*parts_.policy.Current(), parts_.clock, response);
  admin::QueueSummaryRequest largest;
  largest.set_rows_max(request.rows_max());
  admin::QueueSummaryResponse queued;
  // This node's own information is useful even if the queue cannot be read.
  if (Summary(call, largest, &queued).ok()) {
    AddDeferred(parts_, queued, request.rows_max(), response);
  }
  return absl::OkStatus();
}

MessageWaits QueueHandlers::WaitsOf(const AdminCall& call, GroupId group,
                                    std::span<const queue::MessageView> messages) const {
  const std::optional<raft::GroupStatus> status = parts_.groups.Status(group);
  const bool leads = status && status->leading;
  MessageWaits logins = leads ? MessageWaits() : LoginWaitsOf(parts_, messages);
  std::vector<queue::QueueId> ids;
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const auto is_in_stream = [](const queue::MessageView& view) {
    return !view.row.envelope().stream().empty();
  };
  const bool by_mailer = logins.by_mailer || DependsOnMailer(*policy, parts_.clock.Now()) ||
                         std::any_of(messages.begin(), messages.end(), is_in_stream);
  std::map<std::string, WaitingMail> mail;
  OutageWaits outages(parts_.queues.outage_status(), policy);
  for (const queue::MessageView& view : messages) {
    if (!view.next_attempt) continue;
    ids.push_back(view.queue_id);
    if (const WaitText* const outage = outages.Of(view.first_open_destination))
      logins.outages.emplace(view.first_open_destination, *outage);
    for (const queue::UnitView& unit : view.units) {
      if (unit.ended || mail.size() >= kDestinationsMax) continue;
      WaitingMail& one = mail[WaitName(view, unit.row.destination(), by_mailer)];
      one.destination = unit.row.destination();
      one.mailer = MailerOf(view.row.envelope(), unit.row);
    }
  }
  if (ids.empty()) return {};
  return Ask(parts_.apply, std::min(kReasonsWaitMax, (call.deadline - parts_.clock.Now()) / 2),
             [&parts = parts_, group, ids = std::move(ids), mail = std::move(mail), by_mailer,
              leads, logins] {
               MessageWaits known = logins;
               known.by_mailer = by_mailer;
               if (!leads) {
                 known.local_waits = WaitsFor(mail, parts.queues.shares(), parts.clock);
                 return known;
               }
               for (const queue::QueueId& id : ids) {
                 if (parts.queues.LetsWait(group, id)) known.messages.insert(id);
               }
               if (known.messages.empty()) return known;
               known.waits = WaitsFor(mail, parts.queues.shares(), parts.clock);
               return known;
             })
      .value_or(logins);
}

absl::Status QueueHandlers::TellWaits(const AdminCall& call,
                                      admin::QueueSummaryResponse* response) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const RefusedLoginMap logins = ClusterLogins(parts_, *policy);
  OutageWaits outages(parts_.queues.outage_status(), policy);
  for (admin::QueueSummaryRow& row : *response->mutable_rows()) {
    const std::optional<WaitText> wait = LoginWait(logins, policy->RouteFor(row.destination()));
    if (wait) TellWait(*wait, &row);
    if (const WaitText* const outage = outages.Of(row.destination())) TellWait(*outage, &row);
  }
  std::map<std::string, ReadyMail> ready;
  std::vector<SampledMail> samples;
  for (const raft::GroupStatus& status : parts_.groups.Statuses()) {
    if (status.group == kControlGroup) continue;
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(status.group);
    const GroupReader reader(*state);
    size_t sampled = 0;
    for (const admin::QueueSummaryRow& row : response->rows()) {
      if (++sampled > kSampledDestinationsMax) break;
      if (row.waits_for().empty())
        SampleReadyMail(reader, status.group, row.destination(), &samples);
    }
    if (!status.leading) continue;
    for (const admin::QueueSummaryRow& row : response->rows()) {
      if (ready.size() >= kDestinationsMax && !ready.contains(row.destination())) break;
      HOLDFAST_ASSIGN_OR_RETURN(const queue::rows::DestinationRow counts,
                                queue::ReadDestination(reader, row.destination()));
      if (counts.ready_units() == 0) continue;
      ReadyMail& mail = ready[row.destination()];
      mail.units += counts.ready_units();
      const int64_t due_us = queue::ReadNextDueUs(reader, row.destination(), counts);
      mail.next_due = std::min(mail.next_due, absl::FromUnixMicros(due_us));
    }
  }
  if (ready.empty() && samples.empty()) return absl::OkStatus();
  const std::optional<Waits> waits =
      Ask(parts_.apply, std::min(kReasonsWaitMax, (call.deadline - parts_.clock.Now()) / 2),
          [&parts = parts_, ready = std::move(ready), samples = std::move(samples)] {
            Waits found = HeldUp(ready, parts.queues.shares(), parts.clock);
            AddSampledWaits(parts, samples, &found);
            return found;
          });
  if (!waits) return absl::OkStatus();
  for (admin::QueueSummaryRow& row : *response->mutable_rows()) {
    const auto found = waits->find(row.destination());
    if (found == waits->end()) continue;
    if (outages.Of(row.destination()) == nullptr || !YieldsToOutage(found->second.delay))
      TellWait(found->second, &row);
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
