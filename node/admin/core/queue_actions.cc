// The part of QueueHandlers that changes queued mail.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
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
#include "queue/queue_match.h"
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

// A copy without content cannot be delivered, and would keep replicas from completing a snapshot.
bool HasLostContent(const FoundMessage& message) { return message.view.row.held_by() == "store"; }

uint32_t StateVersionOf(const Groups& groups, GroupId group) {
  return queue::ReadStateVersion(GroupReader(*groups.Rows(group))).value_or(0);
}

// The messages of each command: whole neighbours in one group, at most `size_max`.
template <typename Message>
std::vector<std::span<const Message>> SplitIntoCommands(std::span<const Message> rest,
                                                        size_t size_max) {
  std::vector<std::span<const Message>> commands;
  const auto joins = [&rest](const Message& one) {
    return one.group == rest[0].group && !one.choice.names_recipients &&
           !rest[0].choice.names_recipients;
  };
  while (!rest.empty()) {
    size_t size = 1;
    while (size < std::min(rest.size(), size_max) && joins(rest[size])) ++size;
    commands.push_back(rest.first(size));
    rest = rest.subspan(size);
  }
  return commands;
}

void AddRefusal(std::string_view queue_id, std::string_view reason,
                admin::QueueActionResponse* response) {
  admin::QueueRefusal& refusal = *response->add_refused();
  refusal.set_queue_id(std::string(queue_id));
  refusal.set_reason(std::string(reason));
}

// Removes the listed messages that the rest of the request's filter, or its `as_of`, excludes.
void KeepAsked(const QueueQuestion& question, std::vector<queue::MessageView>* messages) {
  const absl::Time as_of = SelectionTime(question.request, question.now);
  KeepSelected(question.request.filter(), question.filter, question.policy, as_of, messages);
  if (!question.request.has_as_of()) return;
  std::erase_if(*messages, [as_of](const queue::MessageView& one) {
    return one.row.accepted_us() > absl::ToUnixMicros(as_of);
  });
}

std::vector<AuditObject> NamedMessages(const admin::QueueActionRequest& request) {
  std::vector<AuditObject> objects;
  for (const std::string& id : request.queue_ids()) objects.push_back({"message", id});
  return objects;
}

}  // namespace

void QueueHandlers::AddMatch(const QueueQuestion& question, ChosenMessage message, Chosen* chosen) {
  using Kind = QueueChoice::Kind;
  admin::QueueActionResponse& response = *chosen->response;
  const QueueChoice& choice = message.choice;
  if (choice.kind == Kind::kScheduled)
    response.set_skipped_scheduled(response.skipped_scheduled() + 1);
  if (choice.kind == Kind::kScheduled || choice.kind == Kind::kUnneeded) return;
  ++chosen->named;
  if (question.request.dry_run()) {
    admin::CountedMessage& counted = *response.mutable_counted()->add_messages();
    counted.set_queue_id(message.view.queue_id.ToString());
    if (choice.kind != Kind::kRefused)
      counted.set_recipients(static_cast<uint32_t>(choice.recipients.size()));
  }
  if (choice.kind == Kind::kQuarantined) {
    response.set_skipped_quarantined(response.skipped_quarantined() + 1);
  } else if (choice.kind == Kind::kRefused) {
    AddRefusal(message.view.queue_id.text(), choice.reason, &response);
  } else {
    chosen->messages.push_back(std::move(message));
  }
}

absl::Status QueueHandlers::ChooseConfirmed(const AdminCall& call, const QueueQuestion& question,
                                            Chosen* chosen) const {
  const admin::CountedMail& confirmed = question.request.confirmed();
  const std::vector<LateGroup> late = WaitFresh(call, 1, kFreshForVerbsMax);
  TellLate(late, chosen->response->mutable_late_groups());
  std::set<std::string> seen;
  for (const admin::CountedMessage& counted : confirmed.messages()) {
    const std::optional<queue::QueueId> id = queue::QueueId::Parse(counted.queue_id());
    if (!id || !seen.insert(counted.queue_id()).second) continue;
    HOLDFAST_ASSIGN_OR_RETURN(std::optional<FoundMessage> found, FindHere(*id));
    if (!found || std::ranges::contains(late, found->group, &LateGroup::group) ||
        !queue::MatchesFilter(found->view, question.filter, question.now)) {
      continue;
    }
    std::vector<queue::MessageView> kept;
    kept.push_back(std::move(found->view));
    KeepAsked(question, &kept);
    if (kept.empty()) continue;
    QueueChoice choice =
        ChooseRecipients(question, kept[0], StateVersionOf(parts_.groups, found->group));
    if (choice.kind == QueueChoice::Kind::kChange &&
        choice.recipients.size() > counted.recipients()) {
      choice = {QueueChoice::Kind::kRefused, "it has changed since the count; repeat the command"};
    }
    AddMatch(question, {{found->group, std::move(kept[0])}, std::move(choice)}, chosen);
  }
  // The position is not used, but the cursor carries the totals for the audit log.
  if (confirmed.more()) chosen->response->set_next_cursor(QueuePosition().ToString());
  return absl::OkStatus();
}

absl::Status QueueHandlers::ChooseByFilter(const AdminCall& call, const QueueQuestion& question,
                                           Chosen* chosen) const {
  admin::QueueActionResponse* const response = chosen->response;
  HOLDFAST_ASSIGN_OR_RETURN(QueuePosition position,
                            QueuePosition::Parse(question.request.cursor()));
  std::optional<std::vector<LateGroup>> late;
  while (position.group <= parts_.queues.size() && chosen->named < kMessagesPerActionMax) {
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
        queue::ListMessages(GroupReader(*state), question.filter, parts_.clock.Now(),
                            kMessagesPerActionMax - chosen->named, position.token, kActionRowsMax,
                            makers.Runs(group)));
    KeepAsked(question, &page.messages);
    const uint32_t version = StateVersionOf(parts_.groups, group);
    for (queue::MessageView& view : page.messages) {
      QueueChoice choice = ChooseRecipients(question, view, version);
      AddMatch(question, {{group, std::move(view)}, std::move(choice)}, chosen);
    }
    position.token = page.next_page_token;
    if (position.token.empty()) ++position.group;
  }
  if (position.group <= parts_.queues.size()) response->set_next_cursor(position.ToString());
  return absl::OkStatus();
}

command::Bounce QueueHandlers::BounceOf(const ChosenMessage& message, const AdminCall& call,
                                        const std::string& reason,
                                        std::vector<raft::Body>* bodies) const {
  const absl::Time now = parts_.clock.Now();
  command::Bounce bounce;
  bounce.set_queue_id(message.view.queue_id.ToString());
  bounce.set_reason(reason);
  bounce.set_actor(call.actor);
  bounce.set_stamped_us(absl::ToUnixMicros(now));
  bounce.set_partial(message.choice.names_recipients);
  const std::set<uint32_t> selected(message.choice.recipients.begin(),
                                    message.choice.recipients.end());
  std::vector<NoticeFact> facts;
  for (const queue::UnitView& unit : message.view.units) {
    for (const queue::rows::RecipientRow& recipient : unit.row.recipients()) {
      if (!selected.contains(recipient.recipient())) continue;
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
  StampDeadLetters(message.view.row.envelope(), *policy, &bounce);
  if (HasLostContent(message)) bounce.clear_keep_seconds();
  for (MadeNotice& made : writer.Make(message.view, facts, *policy, now)) {
    command::Enqueue& enqueue = *bounce.add_notices()->mutable_enqueue();
    enqueue = made.enqueue;
    enqueue.set_first_body_ordinal(static_cast<uint32_t>(bodies->size()));
    bodies->push_back(made.body);
  }
  return bounce;
}

command::Command QueueHandlers::ActionCommand(QueueAction action,
                                              std::span<const ChosenMessage> messages,
                                              const AdminCall& call,
                                              const admin::QueueActionRequest& request,
                                              std::vector<raft::Body>* bodies) const {
  const std::string& reason = request.reason();
  const ChosenMessage& message = messages.front();
  const QueueChoice& choice = message.choice;
  // These two make mail due at their stamp.
  const bool keeps_schedule =
      choice.is_scheduled && (action == QueueAction::kRelease || action == QueueAction::kReroute);
  const int64_t stamped_us = keeps_schedule ? message.view.row.envelope().release_us()
                                            : absl::ToUnixMicros(parts_.clock.Now());
  const auto fill = [&](auto* verb) {
    for (const FoundMessage& one : messages) verb->add_queue_ids(one.view.queue_id.ToString());
    if (choice.names_recipients)
      verb->mutable_recipients()->Add(choice.recipients.begin(), choice.recipients.end());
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
      if (request.purge() || HasLostContent(message)) {
        // A purge that names no recipients also erases the dead letters of the others.
        command.mutable_remove()->set_purge(choice.names_recipients || !choice.spares_others ||
                                            HasLostContent(message));
      } else {
        command.mutable_remove()->set_keep_seconds(
            parts_.policy.Current()->settings().dead_letters.removed_seconds());
      }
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
  Chosen found{response};
  HOLDFAST_RETURN_IF_ERROR(Choose(call, action, request, &found));
  if (request.dry_run()) return absl::OkStatus();
  const std::vector<ChosenMessage>& chosen = found.messages;
  // The steps above may have taken seconds, so check the clock again.
  HOLDFAST_RETURN_IF_ERROR(parts_.health.MayStamp());
  const bool changes =
      std::ranges::any_of(chosen, [](const auto& one) { return !one.choice.recipients.empty(); });
  AuditNote note{call.Audited(), call.action, request.reason(), "", {}};
  if (changes) {
    if (run.begun_us == 0) run.begun_us = absl::ToUnixMicros(parts_.clock.Now());
    note.begun = absl::FromUnixMicros(run.begun_us);
    note.objects = EncodeAuditObjects(NamedMessages(request));
    note.detail = run.Detail(ChoiceText(request), chosen.size());
    const absl::Status noted = WriteAudit(parts_.groups, parts_.clock, note, call.deadline);
    if (!noted.ok()) {
      // The record may have been written despite the error.
      note.detail = run.messages == 0 ? "" : run.Detail(ChoiceText(request), 0);
      (void)WriteAudit(parts_.groups, parts_.clock, note, call.deadline);
      return Annotate(noted, "nothing was changed, because the audit log cannot be written");
    }
  }
  const auto is_kept = [](const FoundMessage& one) {
    return !one.view.row.envelope().has_variables() && !HasLostContent(one);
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
                                   const admin::QueueActionRequest& request, Chosen* chosen) const {
  const std::shared_ptr<const PolicySnapshot> policy = parts_.policy.Current();
  const queue::QueueFilter filter = FilterOf(request.filter(), policy->settings());
  const QueueQuestion question{action, request, filter, *policy, parts_.clock.Now()};
  if (!request.queue_ids().empty()) {
    ChooseListed(call, question, chosen);
  } else if (request.has_confirmed()) {
    HOLDFAST_RETURN_IF_ERROR(ChooseConfirmed(call, question, chosen));
  } else {
    HOLDFAST_RETURN_IF_ERROR(ChooseByFilter(call, question, chosen));
  }
  if (!request.dry_run()) return absl::OkStatus();
  admin::QueueActionResponse* const response = chosen->response;
  for (const ChosenMessage& one : chosen->messages) {
    if (one.choice.changed > 0) Count(one, response);
  }
  if (!request.queue_ids().empty()) return absl::OkStatus();
  SetTimestamp(SelectionTime(request, question.now), response->mutable_as_of());
  *response->mutable_counted()->mutable_mailings() = response->mailings();
  response->mutable_counted()->set_more(!response->next_cursor().empty());
  return absl::OkStatus();
}

void QueueHandlers::ChooseListed(const AdminCall& call, const QueueQuestion& question,
                                 Chosen* chosen) const {
  std::optional<std::vector<LateGroup>> late;
  std::set<std::string> seen;
  for (const std::string& id : question.request.queue_ids()) {
    if (!seen.insert(id).second) continue;
    absl::StatusOr<FoundMessage> found = Find(call, id, &late);
    absl::Status status = found.status();
    QueueChoice choice;
    if (found.ok())
      choice = ChooseRecipients(question, found->view, StateVersionOf(parts_.groups, found->group));
    if (question.action == QueueAction::kRetry && choice.is_scheduled) {
      status = CheckRole(call.role, admin::OPERATOR, "sending scheduled mail early", call.actor);
    }
    if (!status.ok()) {
      AddRefusal(id, Message(status), chosen->response);
    } else if (question.request.dry_run() && choice.kind != QueueChoice::Kind::kChange) {
      AddRefusal(id, choice.reason, chosen->response);
    } else {
      // Apply decides, because these rows may be out of date.
      chosen->messages.push_back({*std::move(found), std::move(choice)});
    }
  }
}

void QueueHandlers::Count(const ChosenMessage& message, admin::QueueActionResponse* response) {
  const uint32_t changed = message.choice.changed;
  response->set_messages_touched(response->messages_touched() + 1);
  // None: apply has found another state than this node's rows had.
  response->set_recipients_touched(response->recipients_touched() +
                                   (changed > 0 ? changed : message.view.recipients_open));
  response->add_queue_ids(message.view.queue_id.ToString());
}

absl::Status QueueHandlers::CarryOut(const AdminCall& call, QueueAction action,
                                     const admin::QueueActionRequest& request,
                                     std::span<const ChosenMessage> chosen,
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
      for (const ChosenMessage& one : commands[i]) {
        if (commands[i].size() == 1 || one.choice.changed > 0) Count(one, response);
      }
    } else if (results[i].index == 0) {
      unknown = status;
      if (absl::IsDeadlineExceeded(status)) *unsure += commands[i].size();
    } else if (!request.queue_ids().empty() || (!is_flush && absl::IsFailedPrecondition(status))) {
      // A filter does not report mail that has ended, or was retried or held, since it was read.
      AddRefusal(commands[i].front().view.queue_id.text(), Message(status), response);
    }
  }
  return unknown;
}

}  // namespace holdfast::node
