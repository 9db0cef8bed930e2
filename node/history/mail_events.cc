#include "node/history/mail_events.h"

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "node/history/bounce_class.h"

namespace holdfast::node {
namespace {

using admin::MailEvent;
constexpr int64_t kMicros = 1'000'000;
constexpr int64_t kLastSecond =
    253'402'300'799;  // Of the year 9999, the last that a Timestamp has.

// The command that brought the message: its own, or one that caused a notice.
command::Enqueue* FindEnqueue(std::string_view queue_id, command::Command& command) {
  if (command.has_enqueue()) return command.mutable_enqueue();
  const auto among = [queue_id](auto* notices) -> command::Enqueue* {
    for (command::Notice& notice : *notices) {
      if (notice.enqueue().queue_id() == queue_id) return notice.mutable_enqueue();
    }
    return nullptr;
  };
  if (command.has_warn()) return among(command.mutable_warn()->mutable_notices());
  if (command.has_bounce()) return among(command.mutable_bounce()->mutable_notices());
  if (!command.has_outcomes()) return nullptr;
  for (command::AttemptOutcome& outcome : *command.mutable_outcomes()->mutable_attempts()) {
    if (command::Enqueue* const found = among(outcome.mutable_notices())) return found;
  }
  return nullptr;
}

void TakeEnvelope(command::Envelope& envelope, MailEvent& event) {
  for (command::Recipient& recipient : *envelope.mutable_recipients()) {
    event.add_recipients(std::move(*recipient.mutable_address()));
  }
  event.set_client(std::move(*envelope.mutable_client()));
  event.set_client_name(std::move(*envelope.mutable_client_name()));
  event.set_ehlo(std::move(*envelope.mutable_ehlo()));
  event.set_user(std::move(*envelope.mutable_auth_user()));
  event.set_policy_client(std::move(*envelope.mutable_policy_client()));
  event.set_client_tls(std::move(*envelope.mutable_client_tls()));
  event.set_from_address(std::move(*envelope.mutable_from_address()));
  event.set_subject(std::move(*envelope.mutable_subject()));
  event.set_verdict(std::move(*envelope.mutable_verdict()));
  event.set_listener(std::move(*envelope.mutable_listener()));
  event.set_node_id(envelope.node_id());
}

void TakeReply(queue::Reply& reply, MailEvent& event) {
  event.set_remote(std::move(reply.remote));
  event.set_code(reply.code);
  event.set_enhanced(std::move(reply.enhanced));
  event.set_text(std::move(reply.text));
  event.set_tls(std::move(reply.tls));
  event.set_local(std::move(reply.local));
  event.set_dkim(std::move(reply.dkim));
}

// Makes the events of one entry, behind those of others.
class Maker {
 public:
  Maker(command::Command& command, std::vector<history::LoggedEvent>& out)
      : command_(command), out_(out), first_(out.size()) {}

  void operator()(queue::MessageAccepted& accepted) {
    MailEvent& event = Begin("accepted", accepted.message, accepted.message.accepted);
    event.set_bytes(accepted.message.bytes);
    command::Enqueue* const enqueue = FindEnqueue(event.queue_id(), command_);
    if (enqueue != nullptr) TakeEnvelope(*enqueue->mutable_envelope(), event);
  }
  void operator()(queue::RecipientFinal& final) {
    const std::string_view type = queue::RecipientEndName(final.end);
    MailEvent& event = Begin(type, final.message, final.at);
    event.add_recipients(std::move(final.address));
    event.set_destination(std::move(final.destination));
    TakeReply(final.reply, event);
    event.set_attempts(final.attempts);
    event.set_actor(std::move(final.actor));
    if (final.end != queue::RecipientEnd::kBounced) return;
    const std::string_view why = BounceClass(event.code(), event.enhanced(), event.text());
    event.set_bounce_class(why.data(), why.size());
  }
  void operator()(queue::RecipientDeferred& deferred) {
    MailEvent& event = Begin("deferred", deferred.message, deferred.at);
    event.add_recipients(std::move(deferred.address));
    event.set_destination(std::move(deferred.destination));
    TakeReply(deferred.reply, event);
    event.set_attempts(deferred.attempts);
    SetTime(deferred.next_due, event.mutable_next_attempt());
  }
  void operator()(queue::MessageHeld& held) {
    MailEvent& event = Begin("held", held.message, StampOf(held.message));
    event.set_text(std::move(held.reason));
    event.set_actor(std::move(held.actor));
  }
  void operator()(queue::MessageReleased& released) {
    MailEvent& event = Begin("released", released.message, StampOf(released.message));
    event.set_actor(std::move(released.actor));
  }
  // Its acceptance stands before it.
  void operator()(queue::NoticeQueued& notice) {
    for (size_t i = out_.size(); i > first_; --i) {
      MailEvent& event = *out_[i - 1].mutable_event();
      if (event.queue_id() != notice.notice.text() || event.type() != "accepted") continue;
      event.set_about(notice.about.ToString());
      return;
    }
  }
  template <typename Other>
  void operator()(Other&) {}

 private:
  MailEvent& Begin(std::string_view type, queue::MessageFacts& message, absl::Time at) {
    MailEvent& event = *out_.emplace_back().mutable_event();
    event.set_type(type.data(), type.size());
    event.set_queue_id(message.queue_id.ToString());
    event.set_sender(std::move(message.sender));
    event.set_message_id(std::move(message.message_id));
    SetTime(at, event.mutable_time());
    return event;
  }
  // Of an operator's command.
  absl::Time StampOf(const queue::MessageFacts& message) const {
    if (command_.has_hold()) return absl::FromUnixMicros(command_.hold().stamped_us());
    if (command_.has_release()) return absl::FromUnixMicros(command_.release().stamped_us());
    return message.accepted;
  }

  command::Command& command_;
  std::vector<history::LoggedEvent>& out_;
  const size_t first_;
};

}  // namespace

void SetTime(absl::Time time, google::protobuf::Timestamp* to) {
  const int64_t us = std::clamp<int64_t>(absl::ToUnixMicros(time), 0, kLastSecond * kMicros);
  to->set_seconds(us / kMicros);
  to->set_nanos(static_cast<int32_t>(us % kMicros * 1000));
}

std::vector<history::LoggedEvent> MailEventsOf(AppliedBatch batch, uint64_t after,
                                               uint64_t* previous) {
  std::vector<history::LoggedEvent> all;
  command::Command none;
  size_t next = 0;
  for (AppliedEntry& entry : batch.entries) {
    if (entry.index <= after) {
      next = entry.events_end;
      continue;
    }
    const size_t first = all.size();
    Maker maker(entry.command == nullptr ? none : *entry.command, all);
    for (; next < entry.events_end; ++next) std::visit(maker, batch.events[next]);
    for (size_t i = first; i < all.size(); ++i) {
      all[i].set_index(entry.index);
      all[i].set_ordinal(static_cast<uint32_t>(i - first));
      all[i].set_previous(*previous);
    }
    if (all.size() > first) *previous = entry.index;
  }
  return all;
}

}  // namespace holdfast::node
