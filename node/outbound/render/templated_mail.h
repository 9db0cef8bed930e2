// node/outbound/render/templated_mail.h
// A message of a mailing is stored as a reference to the template and the recipient's variables.
// TemplatedMail is everything from its row that rendering needs, so that every attempt, on any
// node, and `holdfast queue cat` produce the same bytes. Only an attempt adds tracking.
// Threads: values and pure functions.
#pragma once

#include <absl/time/time.h>

#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "smtp/compose/message_template.h"
#include "smtp/mime/header_edits.h"

namespace holdfast::queue::rows {
class MessageRow;
}

namespace holdfast::node {

struct TemplatedMail {
  std::string queue_id;
  std::string address;
  std::string variables;
  std::string message_id;
  absl::Time date;
  smtp::HeaderEdits edits = {};
  smtp::Tracking tracking = {};  // None for redirected mail.
};

// Null if the row's bodies are the content itself.
std::shared_ptr<const TemplatedMail> TemplatedMailOf(std::string_view queue_id,
                                                     const queue::rows::MessageRow& row);

// Errors: those of MessageTemplate::Render(). For a recipient that was checked at submission, the
// cause is an unsubscribe URL that the policy no longer has.
absl::StatusOr<smtp::RenderedMessage> RenderMail(
    const smtp::MessageTemplate& source, const TemplatedMail& mail,
    std::string_view unsubscribe_url, const smtp::TrackingUrlOf& tracking_url_of = nullptr);

}  // namespace holdfast::node
