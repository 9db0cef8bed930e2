// smtp/compose/mime_writer.h
// Writes the MIME structure that draft.h describes. Texts are quoted-printable and attachments
// base64. Neither encoding can contain "=_", with which every boundary begins. An attached message
// is converted to 7 bits instead, and must not contain the boundary seed.
// Threads: pure functions and values.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "smtp/compose/draft.h"
#include "smtp/compose/message_template.h"

namespace holdfast::smtp {

struct EncodedPart {
  bool is_inline = false;
  std::string header;                                      // Its fields, without the empty line.
  std::vector<std::shared_ptr<const std::string>> pieces;  // The encoded content.
};

// Errors: kInvalidArgument, beginning with the member: "filename: ...".
absl::StatusOr<EncodedPart> EncodeAttachment(const Attachment& attachment);

struct MessageParts {
  std::string header;  // The fields that precede MIME-Version.
  std::optional<std::string> text;
  std::optional<std::string> html;
};
RenderedMessage WriteMessage(const MessageParts& parts, const std::vector<EncodedPart>& attachments,
                             std::string_view boundary_seed);

}  // namespace holdfast::smtp
