// node/bulk/mailing/mailing_store.h
// MailingStore reads and writes the rows of mailings (queue/state/mailings.h), wherever their
// groups are led. It repeats a proposal until apply has answered, so callers outlast an election.
// Threads:  thread-safe. Calls block until their deadline, or until Stop().
// Lifetime: the parts outlive it.
// Errors:   the verdicts of the commands; kUnavailable, or kDeadlineExceeded if the outcome is
//           unknown.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "node/bulk/mailing/mailing_parts.h"
#include "node/bulk/mailing/mailings.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/queue_readers.h"
#include "queue/state/mailing_status.h"

namespace holdfast::node {

// This node's rows of all queue groups. Threads: one.
class MailingRows : public QueueReaders {
 public:
  explicit MailingRows(const MailingParts& parts)
      : QueueReaders(parts.groups, parts.queue_groups) {}
};

// Reads only the index of active mailings, so the cost does not grow with the finished ones.
absl::StatusOr<size_t> CountDrafts(const MailingParts& parts, std::string_view user);
// kNotFound if `text` cannot be the id of a mailing.
absl::StatusOr<queue::QueueId> ParseMailingId(const std::string& text);
void AddLateGroups(const std::vector<LateGroup>& late,
                   google::protobuf::RepeatedPtrField<admin::MailingLateGroup>* out);

class MailingStore {
 public:
  explicit MailingStore(const MailingParts& parts) : parts_(parts) {}

  GroupId GroupOf(const queue::QueueId& id, uint32_t batch = 0) const {
    return queue::BatchGroup(id, batch, parts_.queue_groups);
  }
  // Waits until this node has all that the groups had committed.
  absl::Status CatchUp(const std::vector<GroupId>& groups, absl::Time deadline) const;
  // The same for all groups, but only briefly. Returns those that may be out of date.
  std::vector<LateGroup> TryCatchUp(absl::Time deadline) const;

  // False for the mailing of another user, and of a former user with the same name.
  bool IsVisible(const MailingCaller& caller, const command::MailingDefinition& mailing) const;
  // A running part of a campaign is shown as paused while the campaign is.
  queue::MailingStatus WithCampaignPause(queue::MailingStatus status) const;
  // The mailing according to this node's rows. kNotFound also if it is another user's.
  absl::StatusOr<queue::MailingStatus> Find(const MailingCaller& caller,
                                            const queue::QueueId& id) const;

  // Refuses a new part of a cancelled campaign, which would not be delivered.
  absl::Status CheckCampaign(const command::MailingDefinition& part, absl::Time deadline) const;
  // kFailedPrecondition unless the stored batches are exactly those from 0 to `batches` - 1.
  absl::Status CheckBatches(const queue::QueueId& id, uint32_t batches, absl::Time deadline) const;

  absl::Status Propose(GroupId group, queue::MailingProposal proposal, absl::Time deadline) const;
  // The serialized template, from the mailing's row in `group`.
  absl::StatusOr<std::string> ReadTemplate(GroupId group, const queue::rows::MailingRow& row) const;
  // Stores the chunks that the group lacks.
  absl::Status WriteTemplate(GroupId group, const command::MailingDefinition& definition,
                             const std::string& serialized, absl::Time deadline) const;
  // Copies the state to its late groups. Returns those that did not confirm it in time.
  std::vector<LateGroup> CopyState(const queue::MailingStatus& status, absl::Time deadline) const;

  void Stop() { stopping_ = true; }

 private:
  // Pauses before another try. False if there is no time for one.
  bool MayTryAgain(absl::Time deadline) const;

  const MailingParts& parts_;
  std::atomic<bool> stopping_{false};
};

}  // namespace holdfast::node
