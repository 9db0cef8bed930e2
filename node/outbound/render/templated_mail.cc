#include "node/outbound/render/templated_mail.h"

#include "proto/queue_rows.pb.h"

namespace holdfast::node {

std::shared_ptr<const TemplatedMail> TemplatedMailOf(std::string_view queue_id,
                                                     const queue::rows::MessageRow& row) {
  const command::Envelope& envelope = row.envelope();
  if (!envelope.has_variables() || envelope.recipients().empty()) return nullptr;
  return std::make_shared<const TemplatedMail>(
      TemplatedMail{std::string(queue_id), envelope.recipients(0).address(), envelope.variables(),
                    envelope.message_id(), absl::FromUnixMicros(row.accepted_us())});
}

absl::StatusOr<smtp::RenderedMessage> RenderMail(const smtp::MessageTemplate& source,
                                                 const TemplatedMail& mail,
                                                 std::string_view unsubscribe_url) {
  return source.Render({mail.address, mail.variables, unsubscribe_url},
                       {mail.date, mail.message_id, mail.queue_id});
}

}  // namespace holdfast::node
