#include "node/outbound/render/templated_mail.h"

#include <map>
#include <utility>

#include "proto/queue_rows.pb.h"

namespace holdfast::node {
namespace {

smtp::RewriteLookup StoredRewrites(const command::AppliedRules& rules) {
  if (rules.rewrites().empty()) return nullptr;
  std::map<std::pair<const smtp::AddressField*, std::string>, smtp::AddressRewrite> stored;
  for (const command::AppliedRules::Rewrite& one : rules.rewrites()) {
    stored[{smtp::FindAddressField(one.field()), one.from()}] = {
        "", one.to(), one.has_name() ? std::optional(one.name()) : std::nullopt,
        one.adds_reply_to()};
  }
  return [all = std::move(stored)](const smtp::AddressField& field, const smtp::Path& address) {
    const auto found = all.find({&field, &field == &smtp::kFromField ? "" : address.mailbox()});
    return found == all.end() ? nullptr : &found->second;
  };
}

}  // namespace

std::shared_ptr<const TemplatedMail> TemplatedMailOf(std::string_view queue_id,
                                                     const queue::rows::MessageRow& row) {
  const command::Envelope& envelope = row.envelope();
  if (!envelope.has_variables() || envelope.recipients().empty()) return nullptr;
  const command::AppliedRules& rules = envelope.rules();
  const smtp::Tracking tracking{envelope.track_opens(), envelope.track_clicks(),
                                envelope.track_text_clicks()};
  return std::make_shared<const TemplatedMail>(TemplatedMail{
      std::string(queue_id),
      rules.redirects().empty() ? envelope.recipients(0).address() : rules.redirects(0).from(),
      envelope.variables(),
      envelope.message_id(),
      absl::FromUnixMicros(row.accepted_us()),
      {.from = rules.new_from(),
       .removed = {rules.removed_fields().begin(), rules.removed_fields().end()},
       .added = {rules.added_fields().begin(), rules.added_fields().end()},
       .rewrite_of = StoredRewrites(rules)},
      rules.redirects().empty() ? tracking : smtp::Tracking()});
}

absl::StatusOr<smtp::RenderedMessage> RenderMail(const smtp::MessageTemplate& source,
                                                 const TemplatedMail& mail,
                                                 std::string_view unsubscribe_url,
                                                 const smtp::TrackingUrlOf& tracking_url_of) {
  absl::StatusOr<smtp::RenderedMessage> message = source.Render(
      {mail.address, mail.variables, unsubscribe_url, {mail.tracking, tracking_url_of}},
      {mail.date, mail.message_id, mail.queue_id});
  if (!message.ok() || mail.edits.empty()) return message;
  const std::string_view first = *message->pieces.front();
  std::string edited = smtp::EditHeader(first.substr(0, message->header_bytes), mail.edits);
  edited += first.substr(std::exchange(message->header_bytes, edited.size()));
  message->bytes = message->bytes - first.size() + edited.size();
  message->pieces.front() = std::make_shared<const std::string>(std::move(edited));
  return message;
}

}  // namespace holdfast::node
