#include "node/outbound/render/templated_mail.h"

#include "proto/queue_rows.pb.h"

namespace holdfast::node {

std::shared_ptr<const TemplatedMail> TemplatedMailOf(std::string_view queue_id,
                                                     const queue::rows::MessageRow& row) {
  const command::Envelope& envelope = row.envelope();
  if (!envelope.has_variables() || envelope.recipients().empty()) return nullptr;
  const command::AppliedRules& rules = envelope.rules();
  return std::make_shared<const TemplatedMail>(TemplatedMail{
      std::string(queue_id),
      rules.redirects().empty() ? envelope.recipients(0).address() : rules.redirects(0).from(),
      envelope.variables(),
      envelope.message_id(),
      absl::FromUnixMicros(row.accepted_us()),
      {.from = rules.new_from(),
       .removed = {rules.removed_fields().begin(), rules.removed_fields().end()},
       .added = {rules.added_fields().begin(), rules.added_fields().end()}}});
}

absl::StatusOr<smtp::RenderedMessage> RenderMail(const smtp::MessageTemplate& source,
                                                 const TemplatedMail& mail,
                                                 std::string_view unsubscribe_url) {
  absl::StatusOr<smtp::RenderedMessage> message = source.Render(
      {mail.address, mail.variables, unsubscribe_url}, {mail.date, mail.message_id, mail.queue_id});
  if (!message.ok() || mail.edits.empty()) return message;
  const std::string_view first = *message->pieces.front();
  std::string edited = smtp::EditHeader(first.substr(0, message->header_bytes), mail.edits);
  edited += first.substr(std::exchange(message->header_bytes, edited.size()));
  message->bytes = message->bytes - first.size() + edited.size();
  message->pieces.front() = std::make_shared<const std::string>(std::move(edited));
  return message;
}

}  // namespace holdfast::node
