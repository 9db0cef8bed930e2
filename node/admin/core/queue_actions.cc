// The part of QueueHandlers that changes queued mail.
#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/awaited.h"
#include "node/admin/core/access_rules.h"
#include "node/admin/core/action_run.h"
#include "node/admin/core/admin_views.h"
#include "node/admin/core/audit_note.h"
#include "node/admin/core/mailing_actions.h"
#include "node/admin/core/queue_handlers.h"
#include "node/admin/core/queue_position.h"
#include "node/admin/core/queue_selection.h"
#include "node/outbound/bounce/backscatter.h"
#include "node/outbound/bounce/notice_writer.h"
#include "node/replication/control/features.h"
#include "node/replication/groups/group_tables.h"
#include "node/replication/groups/propose_and_wait.h"
#include "node/runtime/dispatch/keep_stamp.h"
#include "proto/admin.pb.h"
#include "proto/command.pb.h"
#include "queue/queue_view.h"
#include "queue/state/dead_letters.h"
#include "queue/state/rows.h"

namespace holdfast::node {
namespace {

constexpr size_t kMessagesPerActionMax = 1000;
// Applying so many takes a few milliseconds, during which other mail waits.
constexpr size_t kRetriesPerCommandMax = 250;
constexpr size_t kActionRowsMax = 20'000;
// Longer than an election.
constexpr absl::Duration kFreshForVerbsMax = absl::Seconds(5);

// False if the message is already in the target state, or the action does not apply to it.
bool Changes(QueueAction action, const queue::MessageView& message) {
  if (action == QueueAction::kHold || action == QueueAction::kRetry) return !message.row.held();
  return action != QueueAction::kRelease || message.row.held();
}

// A message that `queue retry` has released early no longer waits for its release time.
bool AwaitsRelease(const queue::MessageView& message, absl::Time now) {
  return message.row.envelope().release_us() > absl::ToUnixMicros(now) &&
         std::ranges::all_of(message.units,
                             [](const auto& unit) { return unit.row.last_ended_us() == 0; });
}

// A filter releases quarantined mail only if it asks for that.
bool StaysInQuarantine(QueueAction action, const admin::QueueActionRequest& request,
                       const queue::MessageView& message) {
  return action == QueueAction::kRelease && queue::IsQuarantined(message.row) &&
         !request.filter().quarantined() && !request.include_quarantined();
}

// A retry sends scheduled mail early, which only an operator may do.
absl::Status CheckEarlyRelease(const AdminCall& call, QueueAction action,
                               const queue::MessageView& message, absl::Time now) {
  if (action != QueueAction::kRetry || !AwaitsRelease(message, now)) return absl::OkStatus();
  return CheckRole(call.role, admin::OPERATOR, "sending scheduled mail early", call.actor);
}

// A copy without content cannot be delivered, and would keep replicas from completing a snapshot.
bool HasLostContent(const FoundMessage& message) { return message.view.row.held_by() == "store"; }

bool KeepsDeadLetters(const Groups& groups, GroupId group) {
  const auto version = queue::ReadStateVersion(GroupReader(*groups.Rows(group)));
  return version.value_or(0) >= queue::kDeadLetterStateVersion;
}

bool AwaitsOnlyOutcomes(const queue::MessageView& message) {
  return std::ranges::all_of(message.units,
                             [](const auto& unit) { return unit.ended || unit.row.has_intent(); });
}

// The messages of each command: neighbours in one group, at most `size_max`.
std::vector<std::span<const FoundMessage>> SplitIntoCommands(std::span<const FoundMessage> rest,
                                                             size_t size_max) {
  std::vector<std::span<const FoundMessage>> commands;
  while (!rest.empty()) {
    size_t size = 1;
    while (size < std::min(rest.size(), size_max) && rest[size].group == rest[0].group) ++size;
    commands.push_back(rest.first(size));
    rest = rest.subspan(size);
  }
  return commands;
}

std::vector<AuditObject> NamedMessages(const admin::QueueActionRequest& request) {
  std::vector<AuditObject> objects;
  for (const std::string& id : request.queue_ids()) objects.push_back({"message", id});
  return objects;
}

}  // namespace

absl::Status QueueHandlers::ChooseByFilter(const AdminCall& call,
                                           const admin::QueueActionRequest& request,
                                           QueueAction action, std::vector<FoundMessage>* chosen,
                                           admin::QueueActionResponse* response) const {
  HOLDFAST_ASSIGN_OR_RETURN(QueuePosition position, QueuePosition::Parse(request.cursor()));
  const queue::QueueFilter filter = FilterOf(request.filter(), parts_.policy.Current()->settings());
  const absl::Time as_of = SelectionTime(request, parts_.clock.Now());
  if (request.dry_run()) SetTimestamp(as_of, response->mutable_as_of());
  std::optional<std::vector<LateGroup>> late;
  while (position.group <= parts_.queues.size() && chosen->size() < kMessagesPerActionMax) {
    const GroupId group{position.group};
    // Only a page that enters a group waits. It waits in full, because the earlier pages may have
    // started enough deliveries to delay this node.
    if (!late && position.token.empty()) late = WaitFresh(call, position.group, kFreshForVerbsMax);
    if (late && !late->empty() && late->front().group == group) {
      TellLate(late->front(), response->mutable_late_groups());
      late->erase(late->begin());
      ++position.group;
      continue;
    }
    const AttemptMakers makers = parts_.Makers();  // After the wait, which may span an election.
    const std::unique_ptr<raft::StateReader> state = parts_.groups.Rows(group);
    HOLDFAST_ASSIGN_OR_RETURN(
        queue::QueuePage page,
        queue::ListMessages(GroupReader(*state), filter, parts_.clock.Now(),
                            kMessagesPerActionMax - chosen->size(), position.token, kActionRowsMax,
                            makers.Runs(group)));
    KeepSelected(request.filter(), *parts_.policy.Current(), as_of, &page.messages);
    for (queue::MessageView& view : page.messages) {
      if (request.has_as_of() && view.row.accepted_us() > absl::ToUnixMicros(as_of)) continue;
      if (request.skip_scheduled() && AwaitsRelease(view, parts_.clock.Now())) continue;
      if (!CheckEarlyRelease(call, action, view, parts_.clock.Now()).ok()) continue;
      if (StaysInQuarantine(action, request, view)) {
        response->set_skipped_quarantined(response->skipped_quarantined() + 1);
        continue;
      }
      if (Changes(action, view)) chosen->push_back({group, std::move(view)});
    }
    position.token = page.next_page_token;
    if (position.token.empty()) ++position.group;
  }
  if (position.group <= parts_.queues.size()) response->set_next_cursor(position.ToString());
  return absl::OkStatus();
}

command::Bounce QueueHandlers::BounceOf(const FoundMessage& message, const AdminCall& call,
                                        const std::string& reason,
                                        std::vector<raft::Body>* bodies) const {
  const absl::Time now = parts_.clock.Now();
  command::Bounce bounce;
  bounce.set_queue_id(message.view.queue_id.ToString());
  bounce.set_reason(reason);
  bounce.set_actor(call.actor);
  bounce.set_stamped_us(absl::ToUnixMicros(now));
  std::vector<NoticeFact> facts;
  for (const queue::UnitView& unit : message.view.units) {
    for (const queue::rows::RecipientRow& recipient : unit.row.recipients()) {
      if (recipient.end() != queue::rows::RecipientRow::OPEN) continue;
      NoticeFact fact;
      fact.recipient = recipient.recipient();
      bounce.add_recipients(recipient.recipient());
      fact.verdict = queue::Verdict::kOperator;
      fact.enhanced = "5.7.0";  // The code that apply records.
      fact.text = reason;
      fact.evidence =
          JunkEvidenceOf(message.view.row.envelope(), recipient, *parts_.policy.Current(), nullptr);
      if (unit.row.last_ended_us() != 0) {
        fact.last_attempt = absl::FromUnixMicros(unit.row.last_ended_us());
      }
      facts.push_back(std::move(fact));
    }
  }
  const NoticeWriter writer(parts_, parts_.store, message.group, parts_.next_queue_id);
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  MarkWithheldDsns(message.view.row.envelope(), facts, *policy, &bounce);
  StampKeepPeriods(message.view.row.envelope(), *policy, &bounce);
  if (KeepsDeadLetters(parts_.groups, message.group)) {
    StampDeadLetters(message.view.row.envelope(), *policy, &bounce);
    if (HasLostContent(message)) bounce.clear_keep_seconds();
  }
  for (MadeNotice& made : writer.Make(message.view, facts, *policy, now)) {
    command::Enqueue& enqueue = *bounce.add_notices()->mutable_enqueue();
    enqueue = made.enqueue;
    enqueue.set_first_body_ordinal(static_cast<uint32_t>(bodies->size()));
    bodies->push_back(made.body);
  }
  return bounce;
}

command::Command QueueHandlers::ActionCommand(QueueAction action,
                                              std::span<const FoundMessage> messages,
                                              const AdminCall& call,
                                              const admin::QueueActionRequest& request,
                                              std::vector<raft::Body>* bodies) const {
  const std::string& reason = request.reason();
  const FoundMessage& message = messages.front();
  const absl::Time now = parts_.clock.Now();
  const int64_t stamped_us = absl::ToUnixMicros(now);
  const auto fill = [&](auto* verb) {
    for (const FoundMessage& one : messages) verb->add_queue_ids(one.view.queue_id.ToString());
    verb->set_actor(call.actor);
    verb->set_stamped_us(stamped_us);
    if constexpr (requires { verb->set_reason(reason); }) verb->set_reason(reason);
  };
  command::Command command;
  switch (action) {
    case QueueAction::kRetry:
      fill(command.mutable_retry());
      break;
    case QueueAction::kHold:
      fill(command.mutable_hold());
      break;
    case QueueAction::kRelease:
      fill(command.mutable_release());
      break;
    case QueueAction::kRemove:
      fill(command.mutable_remove());
      if (!KeepsDeadLetters(parts_.groups, message.group)) break;
      command.mutable_remove()->set_purge(request.purge() || HasLostContent(message));
      command.mutable_remove()->set_keep_seconds(
          command.remove().purge()
              ? 0
              : parts_.policy.Current()->settings().dead_letters.removed_seconds());
      break;
    case QueueAction::kReroute:
      fill(command.mutable_reroute());
      command.mutable_reroute()->set_destination(request.to_destination());
      break;
    case QueueAction::kBounce:
      *command.mutable_bounce() = BounceOf(message, call, reason, bodies);
      break;
  }
  return command;
}

absl::Status QueueHandlers::Act(const AdminCall& call, admin::QueueActionRequest request,
                                admin::QueueActionResponse* response, QueueAction action) const {
  HOLDFAST_RETURN_IF_ERROR(CheckQueueAction(action, &request));
  ActionRun run = ActionRun::Take(request.mutable_cursor());
  if (!request.dry_run()) HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  // First, so that the mailings add no messages behind the scan. The scan reports late groups.
  if (request.cursor().empty() && !request.filter().user().empty()) {
    (void)WaitFresh(call, 1, kFreshForVerbsMax);
    HOLDFAST_RETURN_IF_ERROR(ActOnSelectedMailings(parts_.groups, parts_.queues.size(),
                                                   parts_.clock, call, action, request, response));
  }
  std::vector<FoundMessage> chosen;
  HOLDFAST_RETURN_IF_ERROR(Choose(call, action, request, &chosen, response));
  if (request.dry_run()) {
    for (const FoundMessage& one : chosen) Count(one, response);
    return absl::OkStatus();
  }
  // The steps above may have taken seconds, so check the clock again.
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  const bool changes = std::any_of(chosen.begin(), chosen.end(),
                                   [action](const auto& one) { return Changes(action, one.view); });
  AuditNote note{call.Audited(), call.action, request.reason(), "", {}};
  if (changes && parts_.cluster.feature_level() >= LevelOf(Feature::kAuditNotes)) {
    if (run.begun_us == 0) run.begun_us = absl::ToUnixMicros(parts_.clock.Now());
    note.begun = absl::FromUnixMicros(run.begun_us);
    note.objects = EncodeAuditObjects(NamedMessages(request), parts_.cluster.feature_level());
    note.detail = run.Detail(ChoiceText(request), chosen.size());
    const absl::Status noted = WriteAudit(parts_.groups, parts_.clock, note, call.deadline);
    if (!noted.ok()) {
      // The record may have been written despite the error.
      note.detail = run.messages == 0 ? "" : run.Detail(ChoiceText(request), 0);
      (void)WriteAudit(parts_.groups, parts_.clock, note, call.deadline);
      return Annotate(noted, "nothing was changed, because the audit log cannot be written");
    }
  }
  const auto is_kept = [this](const FoundMessage& one) {
    return !one.view.row.envelope().has_variables() && !HasLostContent(one) &&
           KeepsDeadLetters(parts_.groups, one.group);
  };
  if (action == QueueAction::kRemove && !request.purge() && std::ranges::any_of(chosen, is_kept)) {
    response->set_kept_seconds(parts_.policy.Current()->settings().dead_letters.removed_seconds());
  }
  uint64_t unsure = 0;
  const absl::Status unknown = CarryOut(call, action, request, chosen, response, &unsure);
  run.messages += response->messages_touched();
  run.recipients += response->recipients_touched();
  if (note.begun != absl::Time()) {
    // Another caller may have changed them first.
    const bool done_nothing = run.messages == 0 && unsure == 0;
    note.detail = done_nothing ? "" : run.Detail(ChoiceText(request), unsure);
    // If this fails, the record keeps its "up to" estimate.
    (void)WriteAudit(parts_.groups, parts_.clock, note, call.deadline);
  }
  if (!response->next_cursor().empty()) {
    response->set_next_cursor(run.ToCursor(response->next_cursor()));
  }
  // If some outcomes are unknown, the caller repeats the call.
  return unknown;
}

absl::Status QueueHandlers::Choose(const AdminCall& call, QueueAction action,
                                   const admin::QueueActionRequest& request,
                                   std::vector<FoundMessage>* chosen,
                                   admin::QueueActionResponse* response) const {
  if (request.queue_ids().empty()) return ChooseByFilter(call, request, action, chosen, response);
  std::optional<std::vector<LateGroup>> late;
  for (const std::string& id : request.queue_ids()) {
    absl::StatusOr<FoundMessage> found = Find(call, id, &late);
    const absl::Status status =
        found.ok() ? CheckEarlyRelease(call, action, found->view, parts_.clock.Now())
                   : found.status();
    if (status.ok()) {
      chosen->push_back(*std::move(found));
      continue;
    }
    admin::QueueRefusal& refusal = *response->add_refused();
    refusal.set_queue_id(id);
    refusal.set_reason(std::string(Message(status)));
  }
  return absl::OkStatus();
}

void QueueHandlers::Count(const FoundMessage& message, admin::QueueActionResponse* response) {
  response->set_messages_touched(response->messages_touched() + 1);
  response->set_recipients_touched(response->recipients_touched() + message.view.recipients_open);
  response->add_queue_ids(message.view.queue_id.ToString());
}

absl::Status QueueHandlers::CarryOut(const AdminCall& call, QueueAction action,
                                     const admin::QueueActionRequest& request,
                                     const std::vector<FoundMessage>& chosen,
                                     admin::QueueActionResponse* response, uint64_t* unsure) const {
  // One command per message, so that the result is exact. The log batches them into few syncs.
  // A retry by filter competes with the deliveries that it starts, so its commands are larger. It
  // may count a message that was delivered a moment before.
  const bool is_flush = action == QueueAction::kRetry && request.queue_ids().empty();
  const auto commands = SplitIntoCommands(chosen, is_flush ? kRetriesPerCommandMax : 1);
  const std::vector<Awaited<raft::ProposeResult>> proposed(commands.size());
  for (size_t i = 0; i < commands.size(); ++i) {
    std::vector<raft::Body> bodies;
    command::Command command = ActionCommand(action, commands[i], call, request, &bodies);
    parts_.groups.Propose(commands[i].front().group, std::move(command), std::move(bodies),
                          proposed[i].Callback());
  }
  std::vector<raft::ProposeResult> results;
  absl::Status unknown;
  for (size_t i = 0; i < commands.size(); ++i) {
    results.push_back(ResultWithin(proposed[i], call.deadline - parts_.clock.Now()));
    if (!unknown.ok()) continue;
    unknown = WaitApplied(parts_.groups, parts_.clock, commands[i].front().group, results[i].index,
                          call.deadline);
  }
  for (size_t i = 0; i < commands.size(); ++i) {
    const absl::Status& status = results[i].status;
    if (status.ok()) {
      for (const FoundMessage& one : commands[i]) {
        if (commands[i].size() == 1 || !AwaitsOnlyOutcomes(one.view)) Count(one, response);
      }
    } else if (results[i].index == 0) {
      unknown = status;
      if (absl::IsDeadlineExceeded(status)) *unsure += commands[i].size();
    } else if (!request.queue_ids().empty()) {
      // Explain only for explicit ids. A filter selects just the messages that can be changed.
      admin::QueueRefusal& refusal = *response->add_refused();
      refusal.set_queue_id(commands[i].front().view.queue_id.ToString());
      refusal.set_reason(std::string(Message(status)));
    }
  }
  return unknown;
}

}  // namespace holdfast::node
