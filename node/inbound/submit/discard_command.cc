#include "node/inbound/submit/discard_command.h"

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "queue/state/queue_state.h"

namespace holdfast::node {

command::Command DiscardCommand(const std::string& queue_id, const smtp::Envelope& envelope,
                                const std::string& reason, NodeId node, absl::Time now) {
  command::Command command;
  command::Outcomes& outcomes = *command.mutable_outcomes();
  // Units are numbered as apply numbers them: in the order of their first recipients.
  std::map<std::string_view, command::AttemptOutcome*> filling;
  for (uint32_t i = 0; i < envelope.recipients.size(); ++i) {
    command::AttemptOutcome*& unit = filling[envelope.recipients[i].destination];
    if (unit == nullptr || std::cmp_equal(unit->recipients_size(), queue::kRecipientsPerUnitMax)) {
      unit = outcomes.add_attempts();
      unit->set_queue_id(queue_id);
      unit->set_unit(static_cast<uint32_t>(outcomes.attempts_size() - 1));
      unit->set_node_id(node.value());
      unit->set_started_us(absl::ToUnixMicros(now));
      unit->set_ended_us(absl::ToUnixMicros(now));
    }
    command::RecipientOutcome& recipient = *unit->add_recipients();
    recipient.set_recipient(i);
    recipient.set_result(command::RESULT_SUPPRESSED);
    recipient.set_text(reason);
  }
  return command;
}

}  // namespace holdfast::node
