// node/admin/core/queue_handlers.h
// QueueHandlers serves the `Admin` service's methods for queued mail and its destinations. Queries
// read committed rows on the caller's thread; actions are proposed to the groups' logs and awaited.
//
// For a group that another node leads, a call first waits until the rows are as new as the request.
// If that fails, a list says so, and an action with a filter skips the group. An action on listed
// ids needs no such wait, because it is validated where it is applied.
//
// Threads: thread-safe; called on gRPC's threads, which wait here.
// Limits:  an action touches at most 1000 messages in one call, and returns a cursor.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/admin/core/admin_parts.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/queue_choice.h"
#include "node/admin/core/wait_views.h"

namespace holdfast::node {

// A message and the group that holds it.
struct FoundMessage {
  GroupId group;
  queue::MessageView view;
};

class QueueHandlers {
 public:
  explicit QueueHandlers(const AdminParts& parts) : parts_(parts) {}

  // The handlers check their requests and fill in the defaults (admin_requests.h).
  absl::Status Summary(const AdminCall& call, admin::QueueSummaryRequest request,
                       admin::QueueSummaryResponse* response) const;
  absl::Status List(const AdminCall& call, admin::QueueListRequest request,
                    admin::QueueListResponse* response) const;
  absl::Status Show(const AdminCall& call, admin::QueueShowRequest request,
                    admin::QueueShowResponse* response) const;
  absl::Status Act(const AdminCall& call, admin::QueueActionRequest request,
                   admin::QueueActionResponse* response, QueueAction action) const;
  absl::Status ListDestinations(const AdminCall& call, admin::DestinationListRequest request,
                                admin::DestinationListResponse* response) const;

  // As List(), but takes the filter and the page size as they are.
  absl::Status ListUnchecked(const AdminCall& call, const admin::QueueListRequest& request,
                             admin::QueueListResponse* response) const;
  // A message of the queue, and in `late` its group if this node may not have the newest of it.
  absl::StatusOr<FoundMessage> FindFresh(const AdminCall& call, const std::string& queue_id,
                                         std::vector<LateGroup>* late) const;

 private:
  // Adds up one group's part of a summary.
  absl::Status SummariseGroup(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                              const admin::QueueSummaryRequest& request,
                              std::map<std::string, admin::QueueSummaryRow>* rows,
                              admin::QueueSummaryResponse* response) const;
  // The two orders of List().
  absl::Status ListByGroup(const AdminCall& call, const admin::QueueListRequest& request,
                           admin::QueueListResponse* response) const;
  absl::Status ListOldestFirst(const AdminCall& call, const admin::QueueListRequest& request,
                               admin::QueueListResponse* response) const;
  void AddEntries(const AdminCall& call, GroupId group, const AttemptMakers& makers,
                  std::span<const queue::MessageView> messages, size_t* pending_bytes_left,
                  admin::QueueListResponse* response) const;
  // What holds up these messages of a group, as far as this node knows.
  MessageWaits WaitsOf(const AdminCall& call, GroupId group,
                       std::span<const queue::MessageView> messages) const;
  // The same of a summary's destinations.
  absl::Status TellWaits(const AdminCall& call, admin::QueueSummaryResponse* response) const;
  // Waits for the rows of queue group `from` and of those behind it.
  std::vector<LateGroup> WaitFresh(const AdminCall& call, uint32_t from,
                                   absl::Duration at_most) const;
  // kNotFound only if the rows are fresh; `late` is found out once for many ids.
  absl::StatusOr<FoundMessage> Find(const AdminCall& call, const std::string& queue_id,
                                    std::optional<std::vector<LateGroup>>* late) const;
  absl::StatusOr<std::optional<FoundMessage>> FindHere(const queue::QueueId& id) const;
  // The error says who ended the message and why, if that is recorded.
  absl::Status NotInQueue(const queue::QueueId& id) const;

  struct ChosenMessage : FoundMessage {
    QueueChoice choice;
  };
  // The mail that one call of an action is for. The others that it selects are in `response`.
  struct Chosen {
    admin::QueueActionResponse* response = nullptr;
    std::vector<ChosenMessage> messages = {};
    size_t named = 0;  // Messages that the response may name.
  };
  absl::Status Choose(const AdminCall& call, QueueAction action,
                      const admin::QueueActionRequest& request, Chosen* chosen) const;
  void ChooseListed(const AdminCall& call, const QueueQuestion& question, Chosen* chosen) const;
  absl::Status ChooseByFilter(const AdminCall& call, const QueueQuestion& question,
                              Chosen* chosen) const;
  absl::Status ChooseConfirmed(const AdminCall& call, const QueueQuestion& question,
                               Chosen* chosen) const;
  // For a message that the filter matches.
  static void AddMatch(const QueueQuestion& question, ChosenMessage message, Chosen* chosen);
  // `unsure`: of so many messages it is not known whether they were changed.
  absl::Status CarryOut(const AdminCall& call, QueueAction action,
                        const admin::QueueActionRequest& request,
                        std::span<const ChosenMessage> chosen, admin::QueueActionResponse* response,
                        uint64_t* unsure) const;
  static void Count(const ChosenMessage& message, admin::QueueActionResponse* response);
  command::Bounce BounceOf(const ChosenMessage& message, const AdminCall& call,
                           const std::string& reason, std::vector<raft::Body>* bodies) const;
  // Only a retry may have several messages, all whole and of one group.
  command::Command ActionCommand(QueueAction action, std::span<const ChosenMessage> messages,
                                 const AdminCall& call, const admin::QueueActionRequest& request,
                                 std::vector<raft::Body>* bodies) const;

  const AdminParts parts_;
};

}  // namespace holdfast::node
