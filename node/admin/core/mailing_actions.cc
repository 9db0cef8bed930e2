#include "node/admin/core/mailing_actions.h"

#include "base/text.h"
#include "node/admin/core/audit_note.h"
#include "node/admin/core/queue_selection.h"
#include "node/bulk/expansion/user_mailings.h"
#include "node/security/auth/users.h"
#include "proto/admin.pb.h"

namespace holdfast::node {

absl::Status ActOnSelectedMailings(Groups& groups, uint32_t queue_groups, const Clock& clock,
                                   const AdminCall& call, QueueAction action,
                                   const admin::QueueActionRequest& request,
                                   admin::QueueActionResponse* response) {
  if (action == QueueAction::kRetry || action == QueueAction::kReroute) return absl::OkStatus();
  admin::QueueFilter rest = request.filter();
  const absl::Time now = clock.Now();
  UserMailingAction wanted{
      .verb = command::ChangeMailing::CANCEL,
      .user = UserName(rest.user()),
      .only_held = rest.state() == admin::HELD,
      .age_min = absl::Seconds(rest.age_seconds_min()) + (now - SelectionTime(request, now)),
      .actor = call.actor,
      .reason = request.reason(),
      .dry_run = request.dry_run()};
  if (request.has_confirmed()) {
    wanted.ids.emplace(request.confirmed().mailings().begin(),
                       request.confirmed().mailings().end());
  }
  if (action == QueueAction::kHold) wanted.verb = command::ChangeMailing::PAUSE;
  if (action == QueueAction::kRelease) wanted.verb = command::ChangeMailing::RESUME;
  rest.clear_all();
  rest.clear_user();
  rest.clear_age_seconds_min();
  if (wanted.only_held) rest.clear_state();
  if (wanted.user.empty() || rest.ByteSizeLong() > 0) return absl::OkStatus();
  HOLDFAST_ASSIGN_OR_RETURN(const auto changed,
                            ActOnUserMailings(groups, queue_groups, clock, wanted, call.deadline));
  for (const queue::MailingStatus& one : changed) response->add_mailings(one.definition.id());
  if (changed.empty() || wanted.dry_run) return absl::OkStatus();
  const AuditNote note{
      call.Audited(), call.action, request.reason(),
      format("--user {}: mailings {}", wanted.user, fmt::join(response->mailings(), " "))
          .substr(0, 500),
      clock.Now()};
  // The changes are committed, and each mailing's state names the actor too.
  (void)WriteAudit(groups, clock, note, call.deadline);
  return absl::OkStatus();
}

}  // namespace holdfast::node
