#include "node/admin/core/node_backend.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <thread>
#include <utility>

#include "node/admin/core/admin_views.h"
#include "node/admin/core/audit_note.h"
#include "node/admin/core/peer_findings.h"
#include "node/admin/core/queue_position.h"
#include "node/admin/core/queue_selection.h"
#include "node/admin/core/warnings.h"
#include "node/common/version.h"
#include "node/http/webhooks/set_aside_events.h"
#include "node/replication/groups/group_tables.h"
#include "node/security/dkim/dkim_watch.h"
#include "node/security/domains/domain_watch.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {
namespace {

constexpr size_t kListRowsMax = 20'000;
constexpr uint32_t kSummaryRowsDefault = 50;
// Of a call's time, for its answer.
constexpr absl::Duration kSummaryReserve = absl::Milliseconds(500);
// How long questions wait for rows of groups that others lead.
constexpr absl::Duration kFreshForListsMax = absl::Seconds(2);
constexpr absl::Duration kNoteTime = absl::Seconds(2);

std::string_view RaftRoleName(const raft::GroupStatus& status) {
  switch (status.role) {
    case raft::Role::kLeader:
      return "leader";
    case raft::Role::kCandidate:
    case raft::Role::kPreCandidate:
      return "candidate";
    case raft::Role::kFollower:
      break;
  }
  return "follower";
}

void AddRow(const queue::DestinationSummary& from, admin::QueueSummaryRow* to) {
  to->set_total(to->total() + from.recipients);
  for (size_t i = 0; i < from.ages.size(); ++i) {
    if (static_cast<size_t>(to->counts_size()) <= i) to->add_counts(0);
    to->set_counts(static_cast<int>(i), to->counts(static_cast<int>(i)) + from.ages[i]);
  }
}

size_t SummaryRows(const admin::QueueSummaryRequest& request) {
  return request.rows_max() == 0 ? kSummaryRowsDefault : request.rows_max();
}

// These verbs are done without their line in the audit trail, too: a node may have to be drained
// while the control group has no majority. The log always has it. Without a detail the line goes.
void Note(const NodeBackend::Parts& parts, const AdminCall& call, std::string detail,
          AuditNote* note) {
  if (parts.cluster.feature_level() < kAuditNotesLevel) return;
  if (note->begun == absl::Time()) note->begun = parts.clock.Now();
  note->detail = std::move(detail);
  (void)WriteAudit(parts.groups, parts.clock, *note,
                   std::min(call.deadline, parts.clock.Now() + kNoteTime));
}

}  // namespace

NodeBackend::NodeBackend(const Parts& parts) : parts_(parts), started_(parts.clock.Now()) {}

absl::Status NodeBackend::ClusterStatus(const AdminCall& /*call*/,
                                        admin::ClusterStatusResponse* response) {
  return parts_.cluster.Status(response);
}

absl::Status NodeBackend::ClusterChecksums(const AdminCall& call,
                                           admin::ClusterChecksumsResponse* response) {
  return parts_.cluster.Checksums(call.deadline, response);
}

absl::Status NodeBackend::ClusterTransfer(const AdminCall& call,
                                          const admin::ClusterTransferRequest& request,
                                          admin::ClusterTransferResponse* response) {
  AuditNote note{call.Audited(), "cluster transfer", "", "", {}};
  Note(parts_, call, format("group {} to node {}", request.group(), request.to_node_id()), &note);
  absl::Status done = parts_.cluster.Transfer(request, call.deadline, response);
  if (!done.ok()) Note(parts_, call, "", &note);
  return done;
}

absl::Status NodeBackend::ClusterJoin(const AdminCall& call,
                                      const admin::ClusterJoinRequest& request,
                                      admin::ClusterMembersResponse* response) {
  return parts_.cluster.Join(request, ActorOf(call), call.deadline, response);
}

absl::Status NodeBackend::ClusterRemove(const AdminCall& call,
                                        const admin::ClusterRemoveRequest& request,
                                        admin::ClusterMembersResponse* response) {
  return parts_.cluster.Remove(request, ActorOf(call), call.deadline, response);
}

absl::Status NodeBackend::ClusterRaiseLevel(const AdminCall& call,
                                            const admin::ClusterRaiseLevelRequest& request,
                                            admin::ClusterRaiseLevelResponse* response) {
  return parts_.cluster.RaiseLevel(request, ActorOf(call), call.deadline, response);
}

std::string NodeBackend::ActorOf(const AdminCall& call) const {
  return parts_.cluster.feature_level() >= kAuditNotesLevel ? call.Audited() : call.actor;
}

absl::Status NodeBackend::NodeDrain(const AdminCall& call, const admin::NodeDrainRequest& request,
                                    admin::NodeDrainResponse* response) {
  AuditNote note{call.Audited(), "node drain", "", "", {}};
  Note(parts_, call, format("node {}", parts_.node.value()), &note);
  absl::Status done = parts_.cluster.Drain(request, call.deadline, response);
  if (!done.ok()) Note(parts_, call, "", &note);
  return done;
}

absl::Status NodeBackend::NodeUndrain(const AdminCall& call) {
  HOLDFAST_RETURN_IF_ERROR(parts_.cluster.Undrain());
  AuditNote note{call.Audited(), "node undrain", "", "", {}};
  Note(parts_, call, format("node {}", parts_.node.value()), &note);
  return absl::OkStatus();
}

std::vector<std::string> NodeBackend::Warnings() const {
  const std::shared_ptr<const RecordSnapshot> records = parts_.records.Current();
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const absl::Time now = parts_.clock.Now();
  std::vector<std::string> all = LocalWarnings(
      {parts_.own_hosts, parts_.health, parts_.certificates, parts_.dnssec, parts_.history});
  const RefusedLoginMap logins = RefusedLogins(parts_.queues.logins(), *policy,
                                               parts_.cluster.beats(), parts_.clock.SinceBoot());
  admin::ClusterStatusResponse cluster;
  parts_.cluster.Status(&cluster).IgnoreError();  // Only its list of nodes is needed.
  for (const std::vector<std::string>& some :
       {parts_.dead_letters.Warnings(now), SecretWarnings(*records, now), LoginWarnings(logins),
        PauseWarnings(*policy, now), UserWarnings(*records), DkimWarnings(*records, now),
        DomainWarnings(*records), SetAsideWarnings(*records), MemberWarnings(cluster),
        parts_.certificates.ClusterWarnings(), parts_.more_warnings()}) {
    all.insert(all.end(), some.begin(), some.end());
  }
  return all;
}

absl::Status NodeBackend::GetStatus(const AdminCall& /*call*/, admin::StatusResponse* response) {
  response->set_node_id(parts_.node.value());
  response->set_hostname(parts_.hostname);
  response->set_version(kVersion);
  SetTimestamp(started_, response->mutable_started());
  response->set_store_only(parts_.health.store_only());
  const absl::Status ready = parts_.health.Ready();
  response->set_ready(ready.ok());
  response->set_removed(parts_.health.removed());
  if (!ready.ok()) response->set_not_ready_reason(std::string(Message(ready)));
  response->set_policy_version(parts_.policy.Current()->version());
  for (std::string& warning : Warnings()) response->add_warnings(std::move(warning));
  queue::Totals all;
  for (const raft::GroupStatus& status : parts_.groups.Statuses()) {
    admin::GroupStatus& group = *response->add_groups();
    group.set_group(status.group.value());
    group.set_role(std::string(RaftRoleName(status)));
    group.set_leading(status.leading);
    group.set_leader_node_id(status.leader.value());
    group.set_term(status.term);
    group.set_commit_index(status.commit);
    group.set_applied_index(status.applied);
    if (status.group == kControlGroup) continue;
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(status.group);
    HOLDFAST_ASSIGN_OR_RETURN(const queue::Totals totals, queue::QueueTotals(GroupReader(*rows)));
    group.set_messages(totals.messages);
    all += totals;
  }
  admin::QueueCounts& counts = *response->mutable_queue();
  counts.set_messages(all.messages);
  counts.set_recipients(all.recipients);
  counts.set_held_messages(all.held_messages);
  counts.set_in_doubt_recipients(all.in_doubt_units == 0 ? 0 : InDoubt().recipients);
  counts.set_destinations(all.destinations);
  response->mutable_sessions()->set_inbound(static_cast<uint32_t>(parts_.sessions()));
  response->mutable_sessions()->set_outbound(
      static_cast<uint32_t>(std::max<int64_t>(parts_.metrics.attempts_running.value(), 0)));
  admin::TrafficCounts& traffic = *response->mutable_traffic();
  traffic.set_messages_accepted(parts_.metrics.accepted.value());
  traffic.set_commands_rejected(parts_.metrics.rejected.value());
  traffic.set_recipients_delivered(parts_.metrics.delivered.value());
  traffic.set_recipients_deferred(parts_.metrics.deferred.value());
  traffic.set_recipients_bounced(parts_.metrics.bounced.value());
  traffic.set_recipients_expired(parts_.metrics.expired.value());
  response->mutable_storage()->set_disk_free_bytes(parts_.health.disk().free_bytes());
  response->mutable_storage()->set_disk_reserve_bytes(parts_.health.disk().reserve_bytes());
  return absl::OkStatus();
}

AttemptMakers NodeBackend::Makers() const {
  AttemptMakers makers;
  makers.self = parts_.node;
  makers.boot_id = parts_.queues.boot_id();
  makers.heard = parts_.cluster.beats().All();
  for (const raft::GroupStatus& status : parts_.groups.Statuses()) {
    makers.leaders[status.group] = status.leader;
  }
  makers.now = parts_.clock.SinceBoot();
  return makers;
}

queue::DoubtCounts NodeBackend::InDoubt() const {
  const AttemptMakers makers = Makers();
  queue::DoubtCounts all;
  for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
    const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{group});
    const auto counts = queue::CountInDoubt(GroupReader(*rows), makers.Runs(GroupId{group}));
    if (!counts.ok()) continue;  // Shown by whoever reads the rows for more than a count.
    all.units += counts->units;
    all.recipients += counts->recipients;
  }
  return all;
}

void NodeBackend::AddGauges(MetricRegistry& registry) const {
  const auto add = [&](std::string_view name, std::string_view help,
                       uint64_t queue::Totals::*count) {
    registry.AddGaugeFunction(name, help, [this, count] {
      queue::Totals all;
      for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
        const std::unique_ptr<raft::StateReader> rows = parts_.groups.Rows(GroupId{group});
        // A group that can't be read now is missing from the sum; the next scrape has it again.
        const auto totals = queue::QueueTotals(GroupReader(*rows));
        if (totals.ok()) all += *totals;
      }
      return static_cast<double>(all.*count);
    });
  };
  add("holdfast_queue_messages",
      "Messages in the queue of the whole cluster. Take the maximum over the nodes, or sum "
      "holdfast_led_messages.",
      &queue::Totals::messages);
  add("holdfast_queue_recipients",
      "Queued recipients in the whole cluster. Take the maximum over the nodes.",
      &queue::Totals::recipients);
  add("holdfast_queue_held_messages",
      "Messages held by an operator or in quarantine, in the whole cluster. Take the maximum over "
      "the nodes.",
      &queue::Totals::held_messages);
  registry.AddGaugeFunction(
      "holdfast_pauses", "Pauses in effect in the whole cluster. Take the maximum over the nodes.",
      [this] {
        return static_cast<double>(
            PauseWarnings(*parts_.policy.Current(), parts_.clock.Now()).size());
      });
  registry.AddGaugeFunction("holdfast_queue_in_doubt",
                            "Units whose last attempt has no known outcome yet, in the whole "
                            "cluster. Take the maximum over the nodes.",
                            [this] { return static_cast<double>(InDoubt().units); });
  registry.AddGaugeFunction("holdfast_bodies_mended",
                            "Damaged bodies fetched from other nodes since the start.",
                            [this] { return static_cast<double>(parts_.host.Mended().mended); });
  registry.AddGaugeFunction("holdfast_bodies_lost",
                            "Damaged bodies of which no node had an intact copy, since the start.",
                            [this] { return static_cast<double>(parts_.host.Mended().lost); });
}

std::vector<LateGroup> NodeBackend::WaitFresh(const AdminCall& call, uint32_t from,
                                              absl::Duration at_most) const {
  std::vector<GroupId> groups;
  for (uint32_t group = from; group <= parts_.queues.size(); ++group) groups.emplace_back(group);
  // What is left of the call's time is for the answer.
  return parts_.fresh.Wait(groups, std::min(at_most, (call.deadline - parts_.clock.Now()) / 2));
}

absl::Status NodeBackend::SummariseGroup(const AdminCall& call, GroupId group,
                                         const AttemptMakers& makers,
                                         const admin::QueueSummaryRequest& request,
                                         std::map<std::string, admin::QueueSummaryRow>* rows,
                                         admin::QueueSummaryResponse* response) const {
  const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
  const GroupReader reader(*state);
  // A destination may be large in sum only: ask each group for more than will be shown.
  const size_t rows_max = SummaryRows(request) * 4;
  const queue::MessageState wanted = StateOf(request.state());
  const queue::AttemptRuns runs = makers.Runs(group);
  std::string token;
  do {
    const absl::Time now = parts_.clock.Now();
    if (now + kSummaryReserve > call.deadline) {
      response->set_partial(true);
      return absl::OkStatus();
    }
    constexpr size_t kScanMax = 20'000;
    HOLDFAST_ASSIGN_OR_RETURN(
        const queue::QueueSummary part,
        wanted != queue::MessageState::kAny
            ? queue::SummariseByState(reader, wanted, request.by_sender(), now, rows_max, runs,
                                      kScanMax, token)
        : request.by_sender()
            ? queue::SummariseBySender(reader, now, rows_max, kScanMax, token)
            : queue::SummariseByDestination(reader, now, rows_max, kScanMax, token));
    for (const queue::DestinationSummary& row : part.rows) AddRow(row, &(*rows)[row.destination]);
    AddRow(part.total, response->mutable_total());
    response->set_rows_omitted(response->rows_omitted() + static_cast<uint32_t>(part.rows_omitted));
    token = part.next_page_token;
  } while (!token.empty());
  return absl::OkStatus();
}

absl::Status NodeBackend::QueueSummary(const AdminCall& call,
                                       const admin::QueueSummaryRequest& request,
                                       admin::QueueSummaryResponse* response) {
  TellLate(WaitFresh(call, 1, kFreshForListsMax), response->mutable_late_groups());
  const size_t rows_max = SummaryRows(request);
  for (const uint32_t minutes : queue::kAgeColumnMinutes) response->add_age_minutes(minutes);
  std::map<std::string, admin::QueueSummaryRow> rows;
  const AttemptMakers makers = Makers();
  for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
    HOLDFAST_RETURN_IF_ERROR(
        SummariseGroup(call, GroupId{group}, makers, request, &rows, response));
  }
  std::vector<admin::QueueSummaryRow> sorted;
  for (auto& [destination, row] : rows) {
    row.set_destination(destination);
    sorted.push_back(std::move(row));
  }
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const auto& a, const auto& b) { return a.total() > b.total(); });
  for (admin::QueueSummaryRow& row : sorted) {
    if (static_cast<size_t>(response->rows_size()) < rows_max) {
      *response->add_rows() = std::move(row);
    } else {
      response->set_rows_omitted(response->rows_omitted() + 1);
    }
  }
  // What is held, or in doubt, waits for something else.
  const bool waits =
      !request.by_sender() && request.state() != admin::HELD && request.state() != admin::IN_DOUBT;
  return waits ? TellWaits(call, response) : absl::OkStatus();
}

absl::Status NodeBackend::QueueList(const AdminCall& call, const admin::QueueListRequest& request,
                                    admin::QueueListResponse* response) {
  if (request.page_token().empty()) {
    TellLate(WaitFresh(call, 1, kFreshForListsMax), response->mutable_late_groups());
  }
  return request.oldest_first() ? ListOldestFirst(call, request, response)
                                : ListByGroup(call, request, response);
}

void NodeBackend::AddEntries(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                             std::span<const queue::MessageView> messages,
                             admin::QueueListResponse* response) const {
  const MessageWaits waits = WaitsOf(call, group, messages);
  for (const queue::MessageView& view : messages) {
    admin::QueueEntry& entry = *response->add_messages();
    FillEntry(view, group, makers, &entry);
    TellWait(view, waits, parts_.clock.Now(), &entry);
  }
}

absl::Status NodeBackend::ListOldestFirst(const AdminCall& call,
                                          const admin::QueueListRequest& request,
                                          admin::QueueListResponse* response) const {
  constexpr size_t kMergedRowsMax = 5000;
  const size_t page_size = std::max<size_t>(request.page_size(), 1);
  const queue::QueueFilter filter = FilterOf(request.filter());
  const AttemptMakers makers = Makers();
  std::vector<std::unique_ptr<raft::StateReader>> states;
  std::deque<GroupReader> readers;
  std::vector<queue::ListedGroup> groups;
  for (uint32_t number = 1; number <= parts_.queues.size(); ++number) {
    states.push_back(parts_.groups.Rows(GroupId{number}));
    groups.push_back({&readers.emplace_back(*states.back()), makers.Runs(GroupId{number})});
  }
  auto& entries = *response->mutable_messages();
  std::string& token = *response->mutable_next_page_token() = request.page_token();
  do {
    HOLDFAST_ASSIGN_OR_RETURN(
        queue::MergedPage page,
        queue::ListOldestMessages(groups, filter, parts_.clock.Now(),
                                  page_size - static_cast<size_t>(entries.size()), token,
                                  kMergedRowsMax));
    for (uint32_t i = 0; i < page.messages.size(); ++i) {
      KeepSelected(request.filter(), *parts_.policy.Current(), parts_.clock.Now(),
                   &page.messages[i]);
      AddEntries(call, GroupId{i + 1}, makers, page.messages[i], response);
    }
    token = page.next_page_token;
  } while (!token.empty() && static_cast<size_t>(entries.size()) < page_size &&
           parts_.clock.Now() + absl::Seconds(1) <= call.deadline);
  std::sort(entries.pointer_begin(), entries.pointer_end(),
            [](const auto* a, const auto* b) { return a->queue_id() < b->queue_id(); });
  return absl::OkStatus();
}

absl::Status NodeBackend::ListByGroup(const AdminCall& call, const admin::QueueListRequest& request,
                                      admin::QueueListResponse* response) const {
  HOLDFAST_ASSIGN_OR_RETURN(QueuePosition position, QueuePosition::Parse(request.page_token()));
  const size_t page_size = std::max<size_t>(request.page_size(), 1);
  const queue::QueueFilter filter = FilterOf(request.filter());
  const AttemptMakers makers = Makers();
  while (position.group <= parts_.queues.size()) {
    const GroupId group{position.group};
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
    const GroupReader reader(*state);
    HOLDFAST_ASSIGN_OR_RETURN(
        queue::QueuePage page,
        queue::ListMessages(reader, filter, parts_.clock.Now(),
                            page_size - static_cast<size_t>(response->messages_size()),
                            position.token, kListRowsMax, makers.Runs(group)));
    KeepSelected(request.filter(), *parts_.policy.Current(), parts_.clock.Now(), &page.messages);
    AddEntries(call, group, makers, page.messages, response);
    position.token = page.next_page_token;
    if (position.token.empty()) ++position.group;
    const bool full = static_cast<size_t>(response->messages_size()) >= page_size;
    if (full || parts_.clock.Now() + absl::Seconds(1) > call.deadline) break;
  }
  if (position.group <= parts_.queues.size()) response->set_next_page_token(position.ToString());
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FoundMessage>> NodeBackend::FindHere(const queue::QueueId& id) const {
  const AttemptMakers makers = Makers();
  for (uint32_t number = 1; number <= parts_.queues.size(); ++number) {
    const GroupId group{number};
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
    absl::StatusOr<queue::MessageView> view =
        queue::ShowMessage(GroupReader(*state), id, parts_.clock.Now(), makers.Runs(group));
    if (view.ok()) return FoundMessage{group, *std::move(view)};
    if (view.status().code() != absl::StatusCode::kNotFound) return view.status();
  }
  return std::nullopt;
}

absl::StatusOr<FoundMessage> NodeBackend::Find(const AdminCall& call, const std::string& queue_id,
                                               std::optional<std::vector<LateGroup>>* late) const {
  const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(queue_id);
  if (!id) return absl::InvalidArgumentError("invalid queue id: expected 16 digits and letters");
  HOLDFAST_ASSIGN_OR_RETURN(std::optional<FoundMessage> found, FindHere(*id));
  if (found) return *std::move(found);
  // It may be younger than this node's rows.
  if (!*late) *late = WaitFresh(call, 1, kFreshForListsMax);
  HOLDFAST_ASSIGN_OR_RETURN(found, FindHere(*id));
  if (found) return *std::move(found);
  if (!(*late)->empty()) {
    const LateGroup& first = (*late)->front();
    return MakeStatus(absl::StatusCode::kUnavailable,
                      "no message {} on this node, which may be out of date: group {}: {}. Use "
                      "another node, or try again",
                      id->text(), first.group.value(), first.reason);
  }
  return MakeStatus(absl::StatusCode::kNotFound, "no message {} in the queue: {}", id->text(),
                    EndOf(*id));
}

std::string NodeBackend::EndOf(const queue::QueueId& id) const {
  for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(GroupId{group});
    const auto audit = queue::EndInAudit(GroupReader(*state), id);
    if (!audit.ok() || !*audit) continue;
    const queue::rows::AuditRow& row = **audit;
    if (row.verb() == "suppressed") return format("{}: {}", row.recipients(), row.reason());
    return format("{} by {}: {}", row.verb() == "remove" ? "removed" : "bounced", row.actor(),
                  row.reason());
  }
  return format("it was delivered, bounced or removed, or never accepted; see `holdfast trace {}`",
                id.text());
}

absl::StatusOr<FoundMessage> NodeBackend::FindFresh(const AdminCall& call,
                                                    const std::string& queue_id,
                                                    std::vector<LateGroup>* late) const {
  // First of all, so that what another node has just done to the message shows.
  std::optional<std::vector<LateGroup>> all = WaitFresh(call, 1, kFreshForListsMax);
  HOLDFAST_ASSIGN_OR_RETURN(FoundMessage found, Find(call, queue_id, &all));
  for (const LateGroup& one : *all) {
    if (one.group == found.group) late->push_back(one);
  }
  return found;
}

absl::Status NodeBackend::QueueShow(const AdminCall& call, const admin::QueueShowRequest& request,
                                    admin::QueueShowResponse* response) {
  std::vector<LateGroup> late;
  HOLDFAST_ASSIGN_OR_RETURN(const FoundMessage found, FindFresh(call, request.queue_id(), &late));
  FillShow(found.view, found.group, Makers(), *parts_.policy.Current(), response);
  TellWait(found.view, WaitsOf(call, found.group, {&found.view, 1}), parts_.clock.Now(), response);
  TellLate(late, response->mutable_late_groups());
  return absl::OkStatus();
}

}  // namespace holdfast::node
