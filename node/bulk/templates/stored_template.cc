#include "node/bulk/templates/stored_template.h"

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "smtp/compose/header_writer.h"
#include "smtp/compose/message_template.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

absl::Status CheckTemplateLabel(std::string_view field, std::string_view text, size_t bytes_max) {
  if (text.size() <= bytes_max && IsUtf8(text) && std::ranges::none_of(text, IsAsciiControl)) {
    return absl::OkStatus();
  }
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "{}: expected at most {} bytes of UTF-8 without control characters", field,
                    bytes_max);
}

}  // namespace

absl::StatusOr<StoredTemplate> UnknownTemplate(std::string_view name) {
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "template: this user has no stored template named {}", smtp::Excerpt(name));
}

absl::StatusOr<std::string> CheckedTemplateName(std::string_view name) {
  name = Trimmed(name);
  HOLDFAST_RETURN_IF_ERROR(CheckTemplateLabel("name", name, kTemplateNameBytesMax));
  // Clients put the name into a path as it is.
  if (name.find_first_not_of('.') == name.npos || name.find_first_of("/\\?#%") != name.npos) {
    return absl::InvalidArgumentError(
        R"(name: expected a name such as "password-reset", without / \ ? # and %)");
  }
  return smtp::ToLowerAscii(name);
}

absl::Status CheckStoredTemplate(const StoredTemplate& stored, bool provider_dialect) {
  HOLDFAST_RETURN_IF_ERROR(CheckTemplateLabel("tag", stored.tag(), kTemplateNameBytesMax));
  if (stored.description().size() > kTemplateDescriptionBytesMax || !IsUtf8(stored.description())) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "description: expected at most {} bytes of UTF-8",
                      kTemplateDescriptionBytesMax);
  }
  if (stored.ByteSizeLong() > kStoredTemplateBytesMax) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "{}: the template has {} bytes, and the limit is {} KiB; link to images "
                      "instead of embedding them",
                      stored.html().size() < stored.text().size() ? "text" : "html",
                      stored.ByteSizeLong(), kStoredTemplateBytesMax >> 10);
  }
  smtp::Draft draft;
  draft.text = "-";
  HOLDFAST_RETURN_IF_ERROR(FillDraft(stored, draft));
  if (draft.from.address.empty()) draft.from.address = "sender@example.com";
  smtp::TemplateOptions options;
  options.allow_raw_html = stored.allow_raw_html();
  options.provider_dialect = provider_dialect;
  // The engines accept the same texts.
  if (provider_dialect) options.engine = smtp::TemplateEngine::kSendGrid;
  return smtp::MessageTemplate::Compile(draft, options).status();
}

absl::Status FillDraft(const StoredTemplate& stored, smtp::Draft& draft) {
  if (draft.from.address.empty() && !stored.from().empty()) {
    const absl::StatusOr<smtp::NamedAddress> from = smtp::ParseNamedAddress(stored.from());
    if (!from.ok()) return Annotate(from.status(), "from");
    draft.from = *from;
  }
  const bool has_reply_to = std::ranges::any_of(draft.headers, [](const smtp::DraftField& field) {
    return smtp::EqualsIgnoreCase(field.name, "Reply-To");
  });
  if (draft.reply_to.empty() && !has_reply_to) {
    // An address with a variable is not an address yet.
    draft.reply_to = smtp::ParseNamedAddresses(stored.reply_to())
                         .value_or(std::vector<smtp::NamedAddress>{{"", stored.reply_to()}});
  }
  if (draft.subject.empty()) draft.subject = stored.subject();
  if (!stored.text().empty()) draft.text = stored.text();
  if (!stored.html().empty()) draft.html = stored.html();
  return absl::OkStatus();
}

}  // namespace holdfast::node
