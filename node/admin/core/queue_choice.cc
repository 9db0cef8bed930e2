#include "node/admin/core/queue_choice.h"

#include <algorithm>

#include "node/admin/core/queue_selection.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {
namespace {

bool AppliesTo(QueueAction action, const queue::rows::UnitRow& unit) {
  if (action == QueueAction::kHold || action == QueueAction::kRetry) return !unit.held();
  return action != QueueAction::kRelease || unit.held();
}

// As apply words it.
std::string WhyUnneeded(QueueAction action) {
  if (action == QueueAction::kHold) return "already held";
  return action == QueueAction::kRelease ? "not held" : "held";
}

// False once an operator has sent it early.
bool AwaitsRelease(const queue::MessageView& message, const queue::rows::UnitRow& unit,
                   absl::Time now) {
  const int64_t release_us = message.row.envelope().release_us();
  return release_us > absl::ToUnixMicros(now) && unit.due_us() >= release_us &&
         unit.last_ended_us() == 0;
}

bool SelectsRecipients(const admin::QueueFilter& filter) {
  return !filter.destination().empty() || !filter.recipient().empty() || !filter.next_hop().empty();
}

// What the open units of a message add up to.
struct UnitFindings {
  QueueChoice choice;
  bool is_partial = false;  // A command for the whole message would change others too.
  bool is_blocked = false;  // By an attempt that is under way.
};

void AddUnit(const QueueQuestion& question, const queue::MessageView& message,
             const queue::UnitView& unit, UnitFindings* found) {
  const QueueAction action = question.action;
  std::vector<uint32_t> selected = SelectedRecipients(question.request.filter(), question.filter,
                                                      question.policy, message, unit);
  const bool is_whole = selected.size() == unit.row.recipients_open();
  const bool is_scheduled = !selected.empty() && AwaitsRelease(message, unit.row, question.now);
  const bool is_sending = unit.row.has_intent();
  if (action == QueueAction::kRetry) {
    const bool is_spared = is_scheduled && question.request.queue_ids().empty();
    if (is_spared || (is_sending && !is_whole)) selected.clear();
  }
  QueueChoice& choice = found->choice;
  choice.is_scheduled |= is_scheduled;
  found->is_partial |= selected.size() < unit.row.recipients_open();
  if (selected.empty()) return;
  const bool needs_rest = action == QueueAction::kBounce || action == QueueAction::kReroute;
  found->is_blocked |= is_sending && (needs_rest || !is_whole);
  choice.recipients.insert(choice.recipients.end(), selected.begin(), selected.end());
  if (action != QueueAction::kRetry || !is_sending) {
    choice.changed += static_cast<uint32_t>(selected.size());
  }
}

}  // namespace

QueueChoice ChooseRecipients(const QueueQuestion& question, const queue::MessageView& message,
                             uint32_t state_version) {
  using Kind = QueueChoice::Kind;
  const QueueAction action = question.action;
  const admin::QueueActionRequest& request = question.request;
  UnitFindings found;
  for (const queue::UnitView& unit : message.units) {
    if (!unit.ended && AppliesTo(action, unit.row)) AddUnit(question, message, unit, &found);
  }
  QueueChoice& choice = found.choice;
  if (choice.recipients.empty()) {
    choice.kind = choice.is_scheduled ? Kind::kScheduled : Kind::kUnneeded;
    choice.reason = WhyUnneeded(action);
    // For a listed message the command is proposed all the same, and may find it held.
    choice.is_scheduled = std::ranges::any_of(message.units, [&](const queue::UnitView& unit) {
      return !unit.ended && AwaitsRelease(message, unit.row, question.now);
    });
    return choice;
  }
  const bool can_name = state_version >= kNamedRecipientsStateVersion;
  choice.spares_others = found.is_partial ||
                         (SelectsRecipients(request.filter()) &&
                          std::ssize(choice.recipients) < message.row.envelope().recipients_size());
  // Retries of whole messages share a command.
  choice.names_recipients =
      can_name && (action == QueueAction::kRetry ? found.is_partial : choice.spares_others);
  if (action == QueueAction::kRelease && queue::IsQuarantined(message.row) &&
      request.queue_ids().empty() && !request.filter().quarantined() &&
      !request.include_quarantined()) {
    choice.kind = Kind::kQuarantined;
  } else if (found.is_partial && !can_name) {
    choice.kind = Kind::kRefused;
    choice.reason =
        "skipped, because it has other pending recipients; sparing them needs feature level 8. "
        "Give its queue id to act on all";
  } else if (found.is_blocked) {
    choice.kind = Kind::kRefused;
    choice.reason = "an attempt is under way";
  }
  return choice;
}

}  // namespace holdfast::node
