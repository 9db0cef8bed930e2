#include "node/runtime/history/mail_events.h"

#include <algorithm>
#include <string>
#include <variant>

#include "node/outbound/bounce/bounce_class.h"
#include "queue/state/feedback.h"
#include "queue/state/forwarded_rows.h"
#include "queue/state/mailings.h"
#include "smtp/protocol/address.h"
#include "smtp/protocol/esmtp_params.h"

namespace holdfast::node {
namespace {

using admin::MailEvent;
constexpr int64_t kMicros = 1'000'000;
constexpr int64_t kLastSecond = 253'402'300'799;  // The end of 9999, the last year of a Timestamp.

// The command that brought the message: its own, or one that caused a DSN.
const command::Enqueue* FindEnqueue(std::string_view queue_id, const command::Command& command) {
  if (command.has_enqueue()) return &command.enqueue();
  for (const command::Enqueue& redelivered : command.kept_copies().redeliver().messages()) {
    if (redelivered.queue_id() == queue_id) return &redelivered;
  }
  const auto among = [queue_id](const auto& notices) -> const command::Enqueue* {
    for (const command::Notice& notice : notices) {
      if (notice.enqueue().queue_id() == queue_id) return &notice.enqueue();
    }
    return nullptr;
  };
  if (command.has_kept_copies()) return among(command.kept_copies().digest().notices());
  if (command.has_warn()) return among(command.warn().notices());
  if (command.has_bounce()) return among(command.bounce().notices());
  if (command.has_mailing()) return among(command.mailing().change().notices());
  for (const command::AttemptOutcome& outcome : command.outcomes().attempts()) {
    if (const command::Enqueue* const found = among(outcome.notices())) return found;
  }
  return nullptr;
}

void SetOriginalRecipients(const command::Envelope& envelope, MailEvent& event) {
  for (int i = 0; i < envelope.recipients_size(); ++i) {
    const command::Recipient& recipient = envelope.recipients(i);
    if (recipient.orcpt().empty()) continue;
    const auto original = smtp::ParseOriginalRecipient(recipient.orcpt(), /*smtputf8=*/true);
    if (!original || smtp::EqualsIgnoreCase(original->address, recipient.address())) continue;
    while (event.original_recipients_size() < std::max(event.recipients_size(), i + 1))
      event.add_original_recipients();
    event.set_original_recipients(i, original->address);
  }
}

void SetRules(const command::AppliedRules& rules, MailEvent& event) {
  for (const std::string& name : rules.names()) {
    if (std::count(event.rules().begin(), event.rules().end(), name) == 0) event.add_rules(name);
  }
  event.set_original_sender(rules.original_sender());
  for (const command::AppliedRules::Redirect& one : rules.redirects()) {
    admin::Redirect& redirect = *event.add_redirects();
    redirect.set_from(one.from());
    redirect.set_to(one.to());
  }
}

void SetEnvelope(const command::Envelope& envelope, MailEvent& event) {
  for (const command::Recipient& recipient : envelope.recipients()) {
    *(recipient.is_copy() ? event.add_archive_copies() : event.add_recipients()) =
        recipient.address();
    if (!recipient.forwarded_for().empty()) event.add_forwarded_to(recipient.address());
  }
  if (event.forwarded_to_size() > 0 && !queue::KeepsSender(envelope))
    event.set_srs_sender(envelope.srs_sender());
  if (envelope.has_rules()) SetRules(envelope.rules(), event);
  SetOriginalRecipients(envelope, event);
  if (envelope.has_redelivery()) event.set_redelivery_of(envelope.redelivery().source().queue_id());
  if (envelope.redelivery().redirected())
    *event.mutable_redelivered_for() = envelope.redelivery().source_addresses();
  event.set_client(envelope.client());
  event.set_client_name(envelope.client_name());
  event.set_ehlo(envelope.ehlo());
  event.set_policy_client(envelope.policy_client());
  event.set_client_tls(envelope.client_tls());
  event.set_from_address(envelope.from_address());
  event.set_subject(envelope.subject());
  event.set_verdict(envelope.verdict());
  event.set_sender_spf(envelope.sender_spf());
  event.set_listener(envelope.listener());
  event.set_node_id(envelope.node_id());
}

void SetLabels(const queue::MessageLabels& labels, MailEvent& event) {
  event.set_stream(labels.stream);
  event.set_mailing(labels.mailing);
  event.set_campaign(labels.campaign);
  for (const std::string& tag : labels.tags) event.add_tags(tag);
  event.set_metadata(labels.metadata);
}

void SetFeedback(const command::Feedback& feedback, MailEvent& event) {
  event.set_queue_id(feedback.kind() == command::Feedback::ANNOUNCEMENT ? "" : feedback.queue_id());
  event.set_sender(feedback.sender());
  event.set_message_id(feedback.message_id());
  if (!feedback.address().empty()) event.add_recipients(feedback.address());
  event.set_user(feedback.user());
  event.set_stream(feedback.stream());
  event.set_mailing(feedback.mailing());
  event.set_campaign(feedback.campaign());
  *event.mutable_tags() = feedback.tags();
  event.set_metadata(feedback.metadata());
  event.set_remote(feedback.remote());
  event.set_code(feedback.code());
  event.set_enhanced(feedback.enhanced());
  event.set_text(feedback.text());
  event.set_bounce_class(feedback.bounce_class());
  event.set_late(feedback.kind() == command::Feedback::BOUNCE ||
                 feedback.kind() == command::Feedback::DELAY);
  event.set_suppresses(feedback.suppress());
  event.set_url(feedback.url());
}

void SetReply(const queue::Reply& reply, MailEvent& event) {
  event.set_remote(reply.remote);
  event.set_code(reply.code);
  event.set_enhanced(reply.enhanced);
  event.set_text(reply.text);
  event.set_tls(reply.tls);
  event.set_local(reply.local);
  event.set_dkim(reply.dkim);
}

// Builds the events of one entry, overwriting the first elements of `out`.
class Maker {
 public:
  Maker(const command::Command& command, std::vector<history::LoggedEvent>& out)
      : command_(command), out_(out) {}

  size_t count() const { return count_; }

  void operator()(const queue::MessageAccepted& accepted) {
    MailEvent& event = Begin("accepted", accepted.message, accepted.message.accepted);
    event.set_bytes(accepted.message.bytes);
    if (const queue::MessageLabels* const labels = accepted.message.labels.get()) {
      for (const std::string& one : labels->ignored_options) event.add_ignored_options(one);
    }
    const command::Enqueue* const enqueue = FindEnqueue(event.queue_id(), command_);
    if (enqueue != nullptr) return SetEnvelope(enqueue->envelope(), event);
    // The command that expands a mailing has no envelopes. One is made only if rules apply.
    const command::ExpandBatch& expand = command_.mailing().expand();
    if (const int i = expanded_++;
        i < expand.recipients_size() &&
        (expand.envelope().has_rules() || expand.recipients(i).has_rules()))
      return SetEnvelope(queue::ExpandedMessage(command_.mailing(), i).envelope(), event);
    if (const queue::MessageLabels* const labels = accepted.message.labels.get()) {
      event.add_recipients(labels->only_recipient);
      event.set_from_address(labels->from_address);
      event.set_subject(command_.mailing().expand().envelope().subject());
    }
  }
  void operator()(const queue::RecipientFinal& final) {
    const std::string_view type = queue::RecipientEndName(final.end);
    MailEvent& event = Begin(type, final.message, final.at, final.address);
    event.add_recipients(final.address);
    event.set_destination(final.destination);
    SetReply(final.reply, event);
    event.set_attempts(final.attempts);
    event.set_actor(final.actor);
    event.set_dsn_withheld(final.dsn_withheld);
    if (final.end != queue::RecipientEnd::kBounced) return;
    const std::string_view why = BounceClass(final);
    event.set_suppresses(final.suppresses);
    event.set_bounce_class(why.data(), why.size());
  }
  void operator()(const queue::RecipientDeferred& deferred) {
    MailEvent& event = Begin("deferred", deferred.message, deferred.at, deferred.address);
    event.add_recipients(deferred.address);
    event.set_destination(deferred.destination);
    SetReply(deferred.reply, event);
    event.set_attempts(deferred.attempts);
    SetTime(deferred.next_due, event.mutable_next_attempt());
  }
  void operator()(const queue::MessageHeld& held) {
    MailEvent& event = Begin("held", held.message, StampOf(held.message));
    event.set_text(held.reason);
    event.set_actor(held.actor);
  }
  void operator()(const queue::MessageReleased& released) {
    MailEvent& event = Begin("released", released.message, StampOf(released.message));
    event.set_actor(released.actor);
  }
  // The DSN's "accepted" event precedes this one.
  void operator()(const queue::NoticeQueued& notice) {
    for (size_t i = count_; i > 0; --i) {
      MailEvent& event = *out_[i - 1].mutable_event();
      if (event.queue_id() != notice.notice.text() || event.type() != "accepted") continue;
      event.set_about(notice.about.ToString());
      return;
    }
  }
  void operator()(const queue::FeedbackRecorded& recorded) {
    const command::Feedback& feedback = *recorded.feedback;
    SetFeedback(feedback, Begin(queue::FeedbackEventType(feedback), {},
                                absl::FromUnixMicros(feedback.stamped_us())));
  }
  void operator()(const queue::DeadLetterEvent& letter) {
    MailEvent& event = Begin(letter.type, letter.message, letter.at, letter.address);
    if (!letter.address.empty()) event.add_recipients(letter.address);
    event.set_destination(letter.destination);
    event.set_text(letter.text);
  }
  template <typename Other>
  void operator()(const Other&) {}

 private:
  MailEvent& Begin(std::string_view type, const queue::MessageFacts& message, absl::Time at,
                   std::string_view recipient = {}) {
    if (count_ == out_.size()) out_.emplace_back();
    MailEvent& event = *out_[count_++].mutable_event();
    event.Clear();
    event.mutable_type()->assign(type);
    event.mutable_queue_id()->assign(message.queue_id.text());
    event.set_sender(message.sender);
    event.set_message_id(message.message_id);
    SetTime(at, event.mutable_time());
    // The sender's application would take the result of a copy for that of its own recipient.
    if (message.labels && std::ranges::contains(message.labels->archive_copies, recipient))
      return event;
    if (!message.user.empty()) event.set_user(message.user);
    if (message.labels != nullptr) SetLabels(*message.labels, event);
    return event;
  }
  // The timestamp of an operator's command, or else the message's acceptance time.
  absl::Time StampOf(const queue::MessageFacts& message) const {
    if (command_.has_hold()) return absl::FromUnixMicros(command_.hold().stamped_us());
    if (command_.has_release()) return absl::FromUnixMicros(command_.release().stamped_us());
    return message.accepted;
  }

  const command::Command& command_;
  std::vector<history::LoggedEvent>& out_;
  size_t count_ = 0;
  int expanded_ = 0;
};

}  // namespace

void SetTime(absl::Time time, google::protobuf::Timestamp* to) {
  const int64_t us = std::clamp<int64_t>(absl::ToUnixMicros(time), 0, kLastSecond * kMicros);
  to->set_seconds(us / kMicros);
  to->set_nanos(static_cast<int32_t>(us % kMicros * 1000));
}

void MailEventMaker::Make(const AppliedBatch& batch, uint64_t after, uint64_t* previous,
                          const Visitor& visit) {
  size_t next = 0;
  for (const AppliedEntry& entry : batch.entries) {
    if (entry.index <= after) {
      next = entry.events_end;
      continue;
    }
    Maker maker(entry.command == nullptr ? command::Command::default_instance() : *entry.command,
                events_);
    for (; next < entry.events_end; ++next) std::visit(maker, batch.events[next]);
    for (uint32_t i = 0; i < maker.count(); ++i) {
      events_[i].set_index(entry.index);
      events_[i].set_ordinal(i);
      events_[i].set_previous(*previous);
      visit(events_[i]);
    }
    if (maker.count() > 0) *previous = entry.index;
  }
}

}  // namespace holdfast::node
