#include "node/admin/core/queue_handlers.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <utility>

#include "node/admin/core/admin_views.h"
#include "node/admin/core/queue_position.h"
#include "node/admin/core/queue_selection.h"
#include "node/common/error_detail.h"
#include "node/replication/groups/group_tables.h"
#include "proto/admin.pb.h"
#include "queue/queue_view.h"

namespace holdfast::node {
namespace {

constexpr size_t kListRowsMax = 20'000;
// Of the recipients in one page. gRPC clients accept 4 MiB by default.
constexpr size_t kPendingBytesMax = 1 << 20;
// Of a call's time, for its answer.
constexpr absl::Duration kSummaryReserve = absl::Milliseconds(500);
// How long questions wait for rows of groups that others lead.
constexpr absl::Duration kFreshForListsMax = absl::Seconds(2);

void AddRow(const queue::DestinationSummary& from, admin::QueueSummaryRow* to) {
  to->set_total(to->total() + from.recipients);
  for (size_t i = 0; i < from.ages.size(); ++i) {
    if (static_cast<size_t>(to->counts_size()) <= i) to->add_counts(0);
    to->set_counts(static_cast<int>(i), to->counts(static_cast<int>(i)) + from.ages[i]);
  }
}

}  // namespace

std::vector<LateGroup> QueueHandlers::WaitFresh(const AdminCall& call, uint32_t from,
                                                absl::Duration at_most) const {
  std::vector<GroupId> groups;
  for (uint32_t group = from; group <= parts_.queues.size(); ++group) groups.emplace_back(group);
  // What is left of the call's time is for the answer.
  return parts_.fresh.Wait(groups, std::min(at_most, (call.deadline - parts_.clock.Now()) / 2));
}

absl::Status QueueHandlers::SummariseGroup(const AdminCall& call, GroupId group,
                                           const AttemptMakers& makers,
                                           const admin::QueueSummaryRequest& request,
                                           std::map<std::string, admin::QueueSummaryRow>* rows,
                                           admin::QueueSummaryResponse* response) const {
  const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
  const GroupReader reader(*state);
  // A destination may be large in sum only: ask each group for more than will be shown.
  const size_t rows_max = size_t{request.rows_max()} * 4;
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

absl::Status QueueHandlers::Summary(const AdminCall& call, admin::QueueSummaryRequest request,
                                    admin::QueueSummaryResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckQueueSummary(&request));
  TellLate(WaitFresh(call, 1, kFreshForListsMax), response->mutable_late_groups());
  const size_t rows_max = request.rows_max();
  for (const uint32_t minutes : queue::kAgeColumnMinutes) response->add_age_minutes(minutes);
  std::map<std::string, admin::QueueSummaryRow> rows;
  const AttemptMakers makers = parts_.Makers();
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

absl::Status QueueHandlers::List(const AdminCall& call, admin::QueueListRequest request,
                                 admin::QueueListResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckQueueList(&request));
  return ListUnchecked(call, request, response);
}

absl::Status QueueHandlers::ListUnchecked(const AdminCall& call,
                                          const admin::QueueListRequest& request,
                                          admin::QueueListResponse* response) const {
  if (request.page_token().empty()) {
    TellLate(WaitFresh(call, 1, kFreshForListsMax), response->mutable_late_groups());
  }
  return request.oldest_first() ? ListOldestFirst(call, request, response)
                                : ListByGroup(call, request, response);
}

void QueueHandlers::AddEntries(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                               std::span<const queue::MessageView> messages,
                               size_t* pending_bytes_left,
                               admin::QueueListResponse* response) const {
  const MessageWaits waits = WaitsOf(call, group, messages);
  for (const queue::MessageView& view : messages) {
    admin::QueueEntry& entry = *response->add_messages();
    FillEntry(view, group, makers, &entry);
    if (*pending_bytes_left > 0) FillPending(view, pending_bytes_left, &entry);
    TellWait(view, waits, parts_.clock.Now(), &entry);
  }
}

absl::Status QueueHandlers::ListOldestFirst(const AdminCall& call,
                                            const admin::QueueListRequest& request,
                                            admin::QueueListResponse* response) const {
  constexpr size_t kMergedRowsMax = 5000;
  const size_t page_size = std::max<size_t>(request.page_size(), 1);
  size_t pending_bytes_left = request.with_recipients() ? kPendingBytesMax : 0;
  const queue::QueueFilter filter = FilterOf(request.filter(), parts_.policy.Current()->settings());
  const AttemptMakers makers = parts_.Makers();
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
      KeepSelected(request.filter(), filter, *parts_.policy.Current(), parts_.clock.Now(),
                   &page.messages[i]);
      AddEntries(call, GroupId{i + 1}, makers, page.messages[i], &pending_bytes_left, response);
    }
    token = page.next_page_token;
  } while (!token.empty() && static_cast<size_t>(entries.size()) < page_size &&
           parts_.clock.Now() + absl::Seconds(1) <= call.deadline);
  std::sort(entries.pointer_begin(), entries.pointer_end(),
            [](const auto* a, const auto* b) { return a->queue_id() < b->queue_id(); });
  return absl::OkStatus();
}

absl::Status QueueHandlers::ListByGroup(const AdminCall& call,
                                        const admin::QueueListRequest& request,
                                        admin::QueueListResponse* response) const {
  HOLDFAST_ASSIGN_OR_RETURN(QueuePosition position, QueuePosition::Parse(request.page_token()));
  const size_t page_size = std::max<size_t>(request.page_size(), 1);
  size_t pending_bytes_left = request.with_recipients() ? kPendingBytesMax : 0;
  const queue::QueueFilter filter = FilterOf(request.filter(), parts_.policy.Current()->settings());
  const AttemptMakers makers = parts_.Makers();
  while (position.group <= parts_.queues.size()) {
    const GroupId group{position.group};
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
    const GroupReader reader(*state);
    HOLDFAST_ASSIGN_OR_RETURN(
        queue::QueuePage page,
        queue::ListMessages(reader, filter, parts_.clock.Now(),
                            page_size - static_cast<size_t>(response->messages_size()),
                            position.token, kListRowsMax, makers.Runs(group)));
    KeepSelected(request.filter(), filter, *parts_.policy.Current(), parts_.clock.Now(),
                 &page.messages);
    AddEntries(call, group, makers, page.messages, &pending_bytes_left, response);
    position.token = page.next_page_token;
    if (position.token.empty()) ++position.group;
    const bool full = static_cast<size_t>(response->messages_size()) >= page_size;
    if (full || parts_.clock.Now() + absl::Seconds(1) > call.deadline) break;
  }
  if (position.group <= parts_.queues.size()) response->set_next_page_token(position.ToString());
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FoundMessage>> QueueHandlers::FindHere(
    const queue::QueueId& id) const {
  const AttemptMakers makers = parts_.Makers();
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

absl::StatusOr<FoundMessage> QueueHandlers::Find(
    const AdminCall& call, const std::string& queue_id,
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
  return NotInQueue(*id);
}

absl::Status QueueHandlers::NotInQueue(const queue::QueueId& id) const {
  const auto gone = [&id](std::string_view why) {
    return MakeStatus(absl::StatusCode::kNotFound, "no message {} in the queue: {}", id.text(),
                      why);
  };
  for (uint32_t group = 1; group <= parts_.queues.size(); ++group) {
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(GroupId{group});
    const auto audit = queue::EndInAudit(GroupReader(*state), id);
    if (!audit.ok() || !*audit) continue;
    const queue::rows::AuditRow& row = **audit;
    if (row.verb() == "suppressed") return gone(format("{}: {}", row.recipients(), row.reason()));
    return gone(format("{} by {}: {}", row.verb() == "remove" ? "removed" : "bounced", row.actor(),
                       row.reason()));
  }
  return WithRemedy(gone("it was delivered, bounced or removed, or never accepted"),
                    {"trace", {id.ToString()}});
}

absl::StatusOr<FoundMessage> QueueHandlers::FindFresh(const AdminCall& call,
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

absl::Status QueueHandlers::Show(const AdminCall& call, admin::QueueShowRequest request,
                                 admin::QueueShowResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckQueueId(request.mutable_queue_id()));
  std::vector<LateGroup> late;
  HOLDFAST_ASSIGN_OR_RETURN(const FoundMessage found, FindFresh(call, request.queue_id(), &late));
  FillShow(found.view, found.group, parts_.Makers(), *parts_.policy.Current(), response);
  TellWait(found.view, WaitsOf(call, found.group, {&found.view, 1}), parts_.clock.Now(), response);
  TellLate(late, response->mutable_late_groups());
  return absl::OkStatus();
}

}  // namespace holdfast::node
