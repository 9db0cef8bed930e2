#include "node/bulk/expansion/user_mailings.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/replication/groups/queue_readers.h"
#include "proto/command.pb.h"

namespace holdfast::node {
namespace {

constexpr std::string_view kHeldWithUser = "held with its user's mail: ";
// A lower age comes from the command line's confirmation, which spares mail that arrives meanwhile.
constexpr absl::Duration kCleanUpAgeMin = absl::Minutes(5);

}  // namespace

bool IsAffectedBy(const UserMailingAction& action, const queue::MailingStatus& mailing,
                  absl::Time now) {
  if (action.ids && !action.ids->contains(mailing.definition.id())) return false;
  const command::MailingState& state = mailing.state;
  // A clean-up of old mail must not cancel a mailing that was scheduled long ago for later.
  const int64_t start_us = action.age_min >= kCleanUpAgeMin ? state.start_us() : 0;
  const absl::Duration age =
      now - absl::FromUnixMicros(std::max(mailing.definition.created_us(), start_us));
  if (action.age_min > absl::ZeroDuration() && age < action.age_min) return false;
  if (state.phase() == command::MailingState::PAUSED && state.reason().starts_with(kHeldWithUser) &&
      !state.actor().starts_with("user:")) {
    return action.verb != command::ChangeMailing::PAUSE;
  }
  if (action.only_held || !HasUnexpandedMail(mailing)) return false;
  if (action.verb != command::ChangeMailing::PAUSE) {
    return action.verb == command::ChangeMailing::CANCEL;
  }
  if (state.phase() != command::MailingState::PAUSED) {
    return state.phase() == command::MailingState::RUNNING;
  }
  // The owner could end these pauses.
  return state.actor() == queue::kQueueActor || state.actor().starts_with("user:");
}

absl::StatusOr<std::vector<queue::MailingStatus>> OpenMailingsOf(const Groups& groups,
                                                                 uint32_t queue_groups,
                                                                 std::string_view user) {
  constexpr size_t kPageRows = 200;
  const QueueReaders readers(groups, queue_groups);
  std::vector<queue::MailingStatus> found;
  for (uint32_t number = 1; number <= readers.size(); ++number) {
    const queue::TablesReader& home = readers.Of(GroupId(number));
    std::string cursor;
    do {
      for (const queue::QueueId& id :
           queue::ListDueMailings(home, absl::FromUnixSeconds(1), kPageRows, &cursor)) {
        if (queue::IsCampaign(id) || queue::HomeGroup(id, readers.size()) != GroupId(number)) {
          continue;
        }
        const auto row = queue::ReadMailing(home, id);
        if (!row.ok() || row->definition().envelope().auth_user() != user) continue;
        HOLDFAST_ASSIGN_OR_RETURN(auto status, queue::ReadMailingStatus(readers.all(), id));
        if (status.state.phase() == command::MailingState::CANCELLED) continue;
        found.push_back(std::move(status));
      }
    } while (!cursor.empty());
    HOLDFAST_RETURN_IF_ERROR(home.status());
  }
  return found;
}

bool HasUnexpandedMail(const queue::MailingStatus& mailing) {
  return mailing.stats.unexpanded() > 0 || mailing.state.phase() == command::MailingState::DRAFT;
}

absl::StatusOr<std::vector<queue::MailingStatus>> ActOnUserMailings(Groups& groups,
                                                                    uint32_t queue_groups,
                                                                    const Clock& clock,
                                                                    const UserMailingAction& action,
                                                                    absl::Time deadline) {
  HOLDFAST_ASSIGN_OR_RETURN(auto mailings, OpenMailingsOf(groups, queue_groups, action.user));
  std::erase_if(mailings, [&](const auto& one) { return !IsAffectedBy(action, one, clock.Now()); });
  if (action.dry_run) return mailings;
  command::ChangeMailing change;
  change.set_verb(action.verb);
  change.set_actor(action.actor);
  const bool holds = action.verb == command::ChangeMailing::PAUSE;
  for (const queue::MailingStatus& mailing : mailings) {
    // An earlier pause keeps its reason, so that a release does not end it.
    const bool stays = holds && mailing.state.phase() == command::MailingState::PAUSED;
    change.set_reason(stays ? mailing.state.reason()
                            : format("{}{}", holds ? kHeldWithUser : "", action.reason));
    const queue::QueueId id = queue::QueueId::Parse(mailing.definition.id()).value();
    const raft::ProposeResult result =
        ProposeAndWait(groups, clock, queue::HomeGroup(id, queue_groups),
                       queue::ChangeCommand(id, change, clock.Now()), {}, deadline);
    HOLDFAST_RETURN_IF_ERROR(Annotate(result.status, format("mailing {}", id.text())));
  }
  return mailings;
}

}  // namespace holdfast::node
