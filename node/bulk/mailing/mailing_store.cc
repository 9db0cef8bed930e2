#include "node/bulk/mailing/mailing_store.h"

#include <absl/time/clock.h>

#include <algorithm>
#include <utility>

#include "base/awaited.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/security/auth/users.h"
#include "proto/command.pb.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr absl::Duration kMailingRetryPause = absl::Milliseconds(100);
constexpr absl::Duration kMailingCatchUpRound = absl::Seconds(1);
// Longer than an election, and shorter than a client's usual timeout.
constexpr absl::Duration kMailingStepMax = absl::Seconds(20);
constexpr absl::Duration kMailingCopyMax = absl::Seconds(5);

}  // namespace

absl::StatusOr<size_t> CountDrafts(const MailingParts& parts, std::string_view user) {
  constexpr size_t kPageRows = 200;
  const MailingRows rows(parts);
  size_t drafts = 0;
  for (uint32_t number = 1; number <= parts.queue_groups; ++number) {
    const queue::TablesReader& group = rows.Of(GroupId(number));
    std::string cursor;
    do {
      for (const queue::QueueId& id :
           queue::ListDueMailings(group, parts.clock.Now(), kPageRows, &cursor)) {
        if (queue::HomeGroup(id, parts.queue_groups) != GroupId(number)) continue;
        // A mailing may be removed between the reads.
        const auto state = queue::ReadMailingState(group, id);
        if (!state.ok() || state->phase() != command::MailingState::DRAFT) continue;
        const auto row = queue::ReadMailing(group, id);
        if (row.ok() && row->definition().envelope().auth_user() == user) ++drafts;
      }
    } while (!cursor.empty());
    HOLDFAST_RETURN_IF_ERROR(group.status());
  }
  return drafts;
}

absl::StatusOr<queue::QueueId> ParseMailingId(const std::string& text) {
  const std::optional<queue::QueueId> id = queue::QueueId::ParseTyped(text);
  if (!id) return absl::NotFoundError("there is no such mailing: an id has 16 letters and digits");
  return *id;
}

void AddLateGroups(const std::vector<LateGroup>& late,
                   google::protobuf::RepeatedPtrField<admin::MailingLateGroup>* out) {
  for (const LateGroup& one : late) {
    admin::MailingLateGroup& added = *out->Add();
    added.set_group(one.group.value());
    added.set_reason(one.reason);
  }
}

bool MailingStore::IsVisible(const MailingCaller& caller,
                             const command::MailingDefinition& mailing) const {
  if (!caller.user) return true;
  return *caller.user == mailing.envelope().auth_user() &&
         absl::FromUnixMicros(mailing.created_us()) >=
             UserAddedAt(*parts_.records.Current(), *caller.user);
}

queue::MailingStatus MailingStore::WithCampaignPause(queue::MailingStatus status) const {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(status.state.campaign());
  if (!id || status.state.phase() != command::MailingState::RUNNING ||
      status.stats.counts().waiting() == 0) {
    return status;
  }
  const auto campaign =
      queue::ReadMailingState(GroupReader(*parts_.groups.Rows(GroupOf(*id))), *id);
  if (campaign.ok() && campaign->phase() == command::MailingState::PAUSED) {
    status.state.set_phase(campaign->phase());
    status.state.set_reason(campaign->reason());
  }
  return status;
}

absl::StatusOr<queue::MailingStatus> MailingStore::Find(const MailingCaller& caller,
                                                        const queue::QueueId& id) const {
  absl::StatusOr<queue::MailingStatus> status =
      queue::ReadMailingStatus(MailingRows(parts_).all(), id);
  if (absl::IsNotFound(status.status()) ||
      (status.ok() && !IsVisible(caller, status->definition))) {
    return MakeStatus(absl::StatusCode::kNotFound,
                      "there is no mailing {}; mailings are kept for 30 days after their end",
                      id.text());
  }
  return status;
}

bool MailingStore::MayTryAgain(absl::Time deadline) const {
  if (stopping_ || parts_.clock.Now() + 2 * kMailingRetryPause >= deadline) return false;
  absl::SleepFor(kMailingRetryPause);
  return true;
}

absl::Status MailingStore::CatchUp(const std::vector<GroupId>& groups, absl::Time deadline) const {
  deadline = std::min(deadline, parts_.clock.Now() + kMailingStepMax);
  std::vector<LateGroup> late;
  do {
    late = parts_.fresh.Wait(groups, std::min(kMailingCatchUpRound, deadline - parts_.clock.Now()));
    if (late.empty()) return absl::OkStatus();
  } while (MayTryAgain(deadline));
  return MakeStatus(absl::StatusCode::kUnavailable,
                    "queue group {} is not available: {}; try again, or use another node",
                    late.front().group.value(), late.front().reason);
}

std::vector<LateGroup> MailingStore::TryCatchUp(absl::Time deadline) const {
  std::vector<GroupId> groups;
  for (uint32_t group = 1; group <= parts_.queue_groups; ++group) groups.emplace_back(group);
  return parts_.fresh.Wait(groups,
                           std::min(kMailingCatchUpRound, (deadline - parts_.clock.Now()) / 2));
}

absl::Status MailingStore::CheckCampaign(const command::MailingDefinition& part,
                                         absl::Time deadline) const {
  const std::optional<queue::QueueId> id = queue::QueueId::Parse(part.envelope().mailing());
  if (!id) return absl::OkStatus();
  const GroupId home = GroupOf(*id);
  HOLDFAST_RETURN_IF_ERROR(CatchUp({home}, deadline));
  const auto state = queue::ReadMailingState(GroupReader(*parts_.groups.Rows(home)), *id);
  if (!state.ok() || state->phase() != command::MailingState::CANCELLED) return absl::OkStatus();
  return absl::InvalidArgumentError("campaign: it was cancelled; use another name");
}

absl::Status MailingStore::CheckBatches(const queue::QueueId& id, uint32_t batches,
                                        absl::Time deadline) const {
  // Any group may have a batch with a higher number, which the start would drop.
  std::vector<GroupId> groups;
  for (uint32_t i = 0; i < parts_.queue_groups; ++i) groups.push_back(GroupOf(id, i));
  HOLDFAST_RETURN_IF_ERROR(CatchUp(groups, deadline));
  const MailingRows rows(parts_);
  for (uint32_t number = 0; number < batches; ++number) {
    const absl::Status read = queue::ReadBatch(rows.Of(GroupOf(id, number)), id, number).status();
    if (absl::IsNotFound(read)) {
      return MakeStatus(absl::StatusCode::kFailedPrecondition,
                        "batch {} is missing; batches are numbered from 0. Store it, then start "
                        "the mailing",
                        number);
    }
    HOLDFAST_RETURN_IF_ERROR(read);
  }
  for (const GroupId group : groups) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::vector<queue::NumberedBatch> beyond,
                              queue::ListBatches(rows.Of(group), id, batches, 1));
    if (beyond.empty()) continue;
    return MakeStatus(absl::StatusCode::kFailedPrecondition,
                      "batch {} is stored, but the request counts only {}; start the mailing with "
                      "all its batches",
                      beyond.front().number, batches);
  }
  return absl::OkStatus();
}

absl::Status MailingStore::Propose(GroupId group, queue::MailingProposal given,
                                   absl::Time deadline) const {
  deadline = std::min(deadline, parts_.clock.Now() + kMailingStepMax);
  const std::vector<raft::Body> bodies = BodiesOf(std::move(given.bodies));
  bool is_unknown = false;
  raft::ProposeResult result;
  do {
    result = ProposeAndWait(parts_.groups, parts_.clock, group, given.command, bodies, deadline);
    if (result.status.ok() || result.index != 0 || absl::IsInvalidArgument(result.status)) {
      return result.status;
    }
    is_unknown |= absl::IsDeadlineExceeded(result.status);
  } while (MayTryAgain(deadline));
  return MakeStatus(
      is_unknown ? absl::StatusCode::kDeadlineExceeded : absl::StatusCode::kUnavailable,
      "queue group {} has not confirmed the request: {}; repeat it", group.value(),
      Message(result.status));
}

absl::StatusOr<std::string> MailingStore::ReadTemplate(GroupId group,
                                                       const queue::rows::MailingRow& row) const {
  if (static_cast<uint32_t>(row.template_bodies_size()) != row.definition().template_chunks()) {
    return absl::FailedPreconditionError(
        "the template is incomplete; repeat the request that created the mailing");
  }
  std::string serialized;
  for (const queue::rows::BodyRefRow& ref : row.template_bodies()) {
    const absl::StatusOr<raft::Body> body =
        parts_.store.ReadBody({group, ref.index(), ref.term(), ref.ordinal()});
    if (!body.ok()) {
      return MakeStatus(absl::StatusCode::kUnavailable,
                        "this node cannot read the template: {}; use another node",
                        Message(body.status()));
    }
    serialized += **body;
  }
  return serialized;
}

absl::Status MailingStore::WriteTemplate(GroupId group,
                                         const command::MailingDefinition& definition,
                                         const std::string& serialized, absl::Time deadline) const {
  const absl::StatusOr<queue::rows::MailingRow> row = queue::ReadMailing(
      GroupReader(*parts_.groups.Rows(group)), queue::QueueId::Parse(definition.id()).value());
  // Apply must see, and refuse, a definition that differs from the stored one.
  const bool is_same =
      row.ok() && row->definition().SerializeAsString() == definition.SerializeAsString();
  for (auto chunk = static_cast<uint32_t>(is_same ? row->template_bodies_size() : 0);
       chunk < definition.template_chunks(); ++chunk) {
    const size_t offset = std::min(serialized.size(), chunk * queue::kTemplateChunkBytes);
    HOLDFAST_RETURN_IF_ERROR(
        Propose(group,
                queue::TemplateCommand(definition, chunk,
                                       serialized.substr(offset, queue::kTemplateChunkBytes)),
                deadline));
  }
  return absl::OkStatus();
}

std::vector<LateGroup> MailingStore::CopyState(const queue::MailingStatus& status,
                                               absl::Time deadline) const {
  const absl::Time now = parts_.clock.Now();
  deadline = now + std::min(kMailingCopyMax, (deadline - now) / 2);
  std::vector<LateGroup> late;
  for (const GroupId group : status.late_groups) late.push_back({group, "it was not asked"});
  const command::Command copy = queue::CopyCommand(status.definition, status.state, now);
  while (!late.empty()) {
    const std::vector<Awaited<raft::ProposeResult>> proposed(late.size());
    for (size_t i = 0; i < late.size(); ++i) {
      parts_.groups.Propose(late[i].group, copy, {}, proposed[i].Callback());
    }
    std::vector<LateGroup> still;
    for (size_t i = 0; i < late.size(); ++i) {
      const raft::ProposeResult result = ResultWithin(proposed[i], deadline - parts_.clock.Now());
      absl::Status verdict = result.status;
      verdict.Update(
          WaitApplied(parts_.groups, parts_.clock, late[i].group, result.index, deadline));
      const bool has_no_part = result.index != 0 && absl::IsNotFound(verdict);
      if (verdict.ok() || has_no_part) continue;
      still.push_back({late[i].group, std::string(Message(verdict))});
    }
    late = std::move(still);
    if (!late.empty() && !MayTryAgain(deadline)) break;
  }
  return late;
}

}  // namespace holdfast::node
