#include "node/outbound/bounce/own_mail.h"

#include "queue/dsn/text_lines.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

std::optional<command::Recipient> OwnMailRecipient(const std::string& address) {
  smtp::PathRules rules;
  rules.allow_utf8 = true;
  const smtp::PathResult parsed = smtp::ParseMailbox(address, rules);
  if (!parsed.path || parsed.path->domain_key.empty()) return std::nullopt;
  command::Recipient recipient;
  recipient.set_address(smtp::AsciiMailbox(*parsed.path).value_or(address));
  recipient.set_destination(parsed.path->domain_key);
  recipient.set_notify(command::NOTIFY_NEVER);
  return recipient;
}

command::Enqueue EnqueueOwnMail(const OwnMail& mail) {
  command::Enqueue enqueue;
  enqueue.set_queue_id(mail.queue_id);
  enqueue.set_accepted_us(absl::ToUnixMicros(mail.now));
  enqueue.set_due_us(enqueue.accepted_us());
  enqueue.set_expires_us(absl::ToUnixMicros(mail.now + mail.expiry));
  enqueue.set_body_count(1);
  command::Envelope& envelope = *enqueue.mutable_envelope();
  *envelope.add_recipients() = mail.to;
  envelope.set_is_notice(true);
  envelope.set_message_id(mail.message_id);
  constexpr std::string_view kHeaderEnd = "\r\n\r\n";
  const std::string_view header = mail.content.substr(0, mail.content.find(kHeaderEnd));
  envelope.set_header_bytes(header.size() + kHeaderEnd.size());
  envelope.set_content_bytes(mail.content.size());
  envelope.set_has_8bit(!queue::IsAscii(mail.content));
  if (envelope.has_8bit()) envelope.set_body_kind(command::BODY_8BITMIME);
  envelope.set_smtputf8(!queue::IsAscii(mail.to.address()) || !queue::IsAscii(header));
  envelope.set_utf8_headers(envelope.smtputf8());
  return enqueue;
}

void UseQueueIdAsIdempotencyKey(command::Command* command) {
  constexpr absl::Duration kKeyLifetime = absl::Hours(90 * 24);
  command::Idempotency& claim = *command->mutable_idempotency();
  claim.set_key(command->enqueue().queue_id());
  claim.set_digest(claim.key());
  claim.set_stamped_us(command->enqueue().accepted_us());
  claim.set_expires_us(claim.stamped_us() + absl::ToInt64Microseconds(kKeyLifetime));
}

}  // namespace holdfast::node
