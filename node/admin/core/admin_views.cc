#include "node/admin/core/admin_views.h"

#include <string>

#include "base/text.h"
#include "node/outbound/bounce/expiry.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/security/auth/users.h"
#include "queue/dsn/explain.h"
#include "queue/state/dead_letters.h"

namespace holdfast::node {
namespace {

admin::MessageState AdminStateOf(queue::MessageState state) {
  switch (state) {
    case queue::MessageState::kDeferred:
      return admin::DEFERRED;
    case queue::MessageState::kHeld:
      return admin::HELD;
    case queue::MessageState::kInDoubt:
      return admin::IN_DOUBT;
    case queue::MessageState::kActive:
    case queue::MessageState::kAny:
      break;
  }
  return admin::ACTIVE;
}

std::string StatusText(const queue::rows::RecipientRow& recipient) {
  return queue::RecordedReplyText(recipient.code(), recipient.enhanced(), recipient.text());
}

std::string StateReason(const queue::MessageView& view, GroupId group,
                        const AttemptMakers& makers) {
  std::string running;
  for (const queue::UnitView& unit : view.units) {
    if (unit.ended || !unit.row.has_intent()) continue;
    if (unit.in_doubt) return makers.DoubtOf(group, unit.row.intent());
    running = format("node {} is sending it", unit.row.intent().node_id());
  }
  return view.state == queue::MessageState::kActive ? running : "";
}

// Of mail that may be attempted now: the leader of its group alone knows why it is not.
std::string WhoKnows(const queue::MessageView& view, GroupId group, const AttemptMakers& makers) {
  const auto leader = makers.leaders.find(group);
  if (view.state != queue::MessageState::kActive || leader == makers.leaders.end() ||
      leader->second == NodeId{} || leader->second == makers.self) {
    return "";
  }
  return format("node {} leads its group; `holdfast queue why` shows why it waits",
                leader->second.value());
}

// The unit's row tells of its last attempt alone. Open recipients took part in it. One that ended
// did if its own row leaves that to the unit's; or, in rows of state version 1, for certain only if
// there was no other attempt, or no other recipient.
bool LastAttemptWasIts(const queue::rows::UnitRow& unit,
                       const queue::rows::RecipientRow& recipient) {
  if (recipient.end() == queue::rows::RecipientRow::SUPPRESSED) return false;
  return recipient.end() == queue::rows::RecipientRow::OPEN || recipient.has_attempts() ||
         unit.attempts() == 1 || unit.recipients_size() == 1;
}

void FillLastAttempt(const queue::rows::UnitRow& unit, const queue::rows::RecipientRow& recipient,
                     admin::RecipientStatus* out) {
  const bool own = recipient.last_ended_us() != 0;
  if (!own && !LastAttemptWasIts(unit, recipient)) return;
  const int64_t ended_us = own ? recipient.last_ended_us() : unit.last_ended_us();
  if (ended_us != 0) {
    SetTimestamp(absl::FromUnixMicros(ended_us), out->mutable_last_attempt());
  }
  out->set_remote(own ? recipient.remote() : unit.last_remote());
  out->set_tls(own ? recipient.tls() : unit.last_tls());
}

void FillOutcomeRule(const queue::rows::RecipientRow& recipient, admin::RecipientStatus* out) {
  out->set_outcome_rule(recipient.rule());
  if (recipient.rule().empty() && !recipient.enhanced().empty() && recipient.code() < 500) {
    out->set_outcome_rule(std::string(RuleName(OutcomeRule::kTemporary)));
  }
  if (recipient.final_after_us() == 0) return;
  SetTimestamp(absl::FromUnixMicros(recipient.final_after_us()), out->mutable_final_after());
}

std::string OutcomeText(const queue::UnitView& unit, const queue::rows::RecipientRow& recipient) {
  const bool open = recipient.end() == queue::rows::RecipientRow::OPEN;
  return open && unit.in_doubt ? "in doubt"
                               : std::string(queue::RecipientEndName(
                                     static_cast<queue::RecipientEnd>(recipient.end())));
}

uint32_t HeldRecipients(const queue::MessageView& view) {
  uint32_t held = 0;
  for (const queue::UnitView& unit : view.units) {
    if (unit.row.held()) held += unit.row.recipients_open();
  }
  return held;
}

std::string FirstPendingRecipient(const queue::MessageView& view) {
  const auto& addresses = view.row.envelope().recipients();
  for (const queue::UnitView& unit : view.units) {
    for (const queue::rows::RecipientRow& one : unit.row.recipients()) {
      const int index = static_cast<int>(one.recipient());
      if (one.end() == queue::rows::RecipientRow::OPEN && index < addresses.size())
        return addresses[index].address();
    }
  }
  return "";
}

}  // namespace

queue::MessageState StateOf(admin::MessageState state) {
  switch (state) {
    case admin::ACTIVE:
      return queue::MessageState::kActive;
    case admin::DEFERRED:
      return queue::MessageState::kDeferred;
    case admin::HELD:
      return queue::MessageState::kHeld;
    case admin::IN_DOUBT:
      return queue::MessageState::kInDoubt;
    default:
      return queue::MessageState::kAny;
  }
}

queue::QueueFilter FilterOf(const admin::QueueFilter& filter, const PolicySettings& policy) {
  queue::QueueFilter out;
  out.destination = filter.destination();
  // "@domain" also selects the addresses there that have routes, but uses no index.
  const std::string at_domain = "@" + filter.destination();
  for (const auto& [key, route] : policy.routes) {
    if (route.pattern.ends_with(at_domain)) out.destination = at_domain;
  }
  out.sender = filter.sender();
  out.recipient = filter.recipient();
  out.age_min = absl::Seconds(static_cast<int64_t>(filter.age_seconds_min()));
  out.state = StateOf(filter.state());
  out.user = filter.user();
  if (const std::optional<Network> network = Network::Parse(filter.client())) {
    out.is_client = [network = *network](const std::string& client) {
      const std::optional<smtp::Endpoint> endpoint = smtp::Endpoint::Parse(client);
      return endpoint && Covers(network, endpoint->address);
    };
  }
  return out;
}

void SetTimestamp(absl::Time time, google::protobuf::Timestamp* out) {
  const int64_t micros = absl::ToUnixMicros(time);
  out->set_seconds(micros / 1'000'000);
  out->set_nanos(static_cast<int32_t>(micros % 1'000'000) * 1000);
}

void FillEntry(const queue::MessageView& view, GroupId group, const AttemptMakers& makers,
               admin::QueueEntry* entry) {
  entry->set_queue_id(view.queue_id.ToString());
  entry->set_state(AdminStateOf(view.state));
  SetTimestamp(absl::FromUnixMicros(view.row.accepted_us()), entry->mutable_accepted());
  entry->set_bytes(view.row.envelope().content_bytes());
  entry->set_sender(view.row.envelope().sender());
  entry->set_recipients(static_cast<uint32_t>(view.row.envelope().recipients_size()));
  entry->set_recipients_open(view.recipients_open);
  entry->set_recipients_held(HeldRecipients(view));
  entry->set_destination(view.first_open_destination);
  if (view.next_attempt) SetTimestamp(*view.next_attempt, entry->mutable_next_attempt());
  entry->set_last_status(view.last_status);
  entry->set_held_reason(view.row.held_reason());
  entry->set_quarantined(queue::IsQuarantined(view.row));
  entry->set_group(group.value());
  entry->set_state_reason(StateReason(view, group, makers));
  entry->set_subject(view.row.envelope().subject());
  entry->set_recipient(FirstPendingRecipient(view));
}

void FillPending(const queue::MessageView& view, size_t* bytes_left, admin::QueueEntry* entry) {
  const auto& addresses = view.row.envelope().recipients();
  size_t bytes = 0;
  for (const queue::UnitView& unit : view.units) {
    for (const queue::rows::RecipientRow& one : unit.row.recipients()) {
      const int index = static_cast<int>(one.recipient());
      if (one.end() != queue::rows::RecipientRow::OPEN || index >= addresses.size()) continue;
      admin::RecipientStatus& out = *entry->add_pending();
      out.set_address(addresses[index].address());
      out.set_last_status(StatusText(one));
      bytes += out.ByteSizeLong();
      if (bytes > *bytes_left) return entry->clear_pending();
    }
  }
  *bytes_left -= bytes;
}

void FillShow(const queue::MessageView& view, GroupId group, const AttemptMakers& makers,
              const PolicySnapshot& policy, admin::QueueShowResponse* response) {
  admin::QueueEntry& entry = *response->mutable_message();
  FillEntry(view, group, makers, &entry);
  if (entry.state_reason().empty()) entry.set_state_reason(WhoKnows(view, group, makers));
  const command::Envelope& envelope = view.row.envelope();
  SetTimestamp(ExpiryOf(view, policy), response->mutable_expires());
  response->set_message_id(envelope.message_id());
  response->set_client(envelope.client());
  response->set_ehlo(envelope.ehlo());
  response->set_auth_user(envelope.auth_user());
  response->set_envelope_id(envelope.envid());
  response->set_policy_version(view.row.policy_version());
  response->set_log_index(view.row.log_index());
  for (const queue::UnitView& unit : view.units) {
    for (const queue::rows::RecipientRow& recipient : unit.row.recipients()) {
      admin::RecipientStatus& out = *response->add_recipients();
      const command::Recipient& to = envelope.recipients(static_cast<int>(recipient.recipient()));
      out.set_address(to.address());
      out.set_forwarded_for(to.forwarded_for());
      out.set_destination(unit.row.destination());
      const bool open = recipient.end() == queue::rows::RecipientRow::OPEN;
      out.set_outcome(OutcomeText(unit, recipient));
      out.set_attempts(recipient.has_attempts() ? recipient.attempts() : unit.row.attempts());
      out.set_held(open && unit.row.held());
      if (open && !unit.row.held()) {
        SetTimestamp(absl::FromUnixMicros(unit.row.due_us()), out.mutable_next_attempt());
      }
      if (open) {
        SetTimestamp(ExpiryOf(view, unit.row.destination(), policy), out.mutable_expires());
      }
      out.set_last_status(StatusText(recipient));
      if (open) FillOutcomeRule(recipient, &out);
      FillLastAttempt(unit.row, recipient, &out);
    }
  }
}

}  // namespace holdfast::node
