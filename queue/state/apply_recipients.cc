// How a command for some recipients of a message finds their units, and how a hold ends with them.
#include <algorithm>
#include <set>
#include <utility>

#include "queue/state/apply_step.h"
#include "queue/state/keys.h"
#include "queue/state/rows.h"

namespace holdfast::queue {
namespace {

uint32_t CountNamed(const rows::UnitRow& unit, const std::set<uint32_t>& named) {
  return static_cast<uint32_t>(std::ranges::count_if(unit.recipients(), [&named](const auto& one) {
    return one.end() == rows::RecipientRow::OPEN && named.contains(one.recipient());
  }));
}

}  // namespace

const google::protobuf::RepeatedField<uint32_t>& ApplyStep::NamedRecipients() const {
  if (command_.has_hold()) return command_.hold().recipients();
  if (command_.has_release()) return command_.release().recipients();
  if (command_.has_retry()) return command_.retry().recipients();
  if (command_.has_reroute()) return command_.reroute().recipients();
  if (command_.bounce().partial()) return command_.bounce().recipients();
  return command_.remove().recipients();
}

absl::StatusOr<std::vector<ApplyStep::OpenUnit>> ApplyStep::TakeNamedUnits(const QueueId& id,
                                                                           MessageRow& message,
                                                                           Wanted wanted,
                                                                           int64_t now_us) {
  const std::set<uint32_t> named(NamedRecipients().begin(), NamedRecipients().end());
  std::vector<OpenUnit> units = LoadOpenUnits(id, message);
  std::erase_if(units, [&](const OpenUnit& unit) {
    return wanted == (unit.row.held() ? Wanted::kNotHeld : Wanted::kHeld) ||
           (!named.empty() && CountNamed(unit.row, named) == 0);
  });
  const auto has_others = [&named](const OpenUnit& unit) {
    return !named.empty() && CountNamed(unit.row, named) < unit.row.recipients_open();
  };
  for (const OpenUnit& unit : units) {
    // The outcome of that attempt needs the unit as it is.
    if (unit.row.has_intent() && (wanted == Wanted::kWithoutIntent || has_others(unit))) {
      return absl::FailedPreconditionError("an attempt is under way");
    }
  }
  for (OpenUnit& unit : units) {
    if (has_others(unit)) unit = SplitUnit(unit, named, message, now_us);
  }
  return units;
}

// Both parts get new numbers. An attempt may already have offered all recipients to a host, and
// must be refused its intent.
ApplyStep::OpenUnit ApplyStep::SplitUnit(const OpenUnit& unit, const std::set<uint32_t>& named,
                                         MessageRow& message, int64_t now_us) {
  const QueueId& id = unit.key.queue_id;
  UnitRow ended = unit.row;
  ended.clear_recipients();
  ended.clear_recipients_open();
  OpenUnit others{{id, message.unit_count()}, ended};
  OpenUnit taken{{id, message.unit_count() + 1}, ended};
  for (const rows::RecipientRow& one : unit.row.recipients()) {
    const bool is_open = one.end() == rows::RecipientRow::OPEN;
    UnitRow& part = !is_open ? ended : named.contains(one.recipient()) ? taken.row : others.row;
    *part.add_recipients() = one;
    if (is_open) part.set_recipients_open(part.recipients_open() + 1);
  }
  message.set_unit_count(message.unit_count() + 2);
  SaveMessage(id, message);
  ledger_.ChangeUnit(unit.key, &unit.row, nullptr, now_us);
  tables_.PutNew(EndedUnitKey(unit.key), EncodeRow(ended));
  ledger_.ChangeUnit(others.key, nullptr, &others.row, now_us);
  ledger_.ChangeUnit(taken.key, nullptr, &taken.row, now_us);
  return taken;
}

void ApplyStep::EndUnusedHold(const QueueId& id, MessageRow& message) {
  const auto is_held = [](const OpenUnit& unit) { return unit.row.held(); };
  if (!message.held() || std::ranges::any_of(LoadOpenUnits(id, message), is_held)) return;
  message.set_held(false);
  message.clear_held_reason();
  message.clear_held_by();
  message.clear_held_us();
  SaveMessage(id, message);
  ledger_.totals().set_held_messages(ledger_.totals().held_messages() - 1);
}

}  // namespace holdfast::queue
