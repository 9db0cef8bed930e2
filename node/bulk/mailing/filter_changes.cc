#include "node/bulk/mailing/filter_changes.h"

#include <optional>

#include "base/text.h"
#include "smtp/mime/header_fields.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {

absl::Status UnsupportedFilterAction(std::string_view what) {
  return MakeStatus(absl::StatusCode::kPermissionDenied,
                    "a mail filter {}, which is not possible in a mailing; send single messages, "
                    "or limit that filter with `for: UNTRUSTED` in the policy",
                    what);
}

absl::StatusOr<std::vector<std::string>> FieldsAddedByFilters(std::string_view before,
                                                              std::string_view after) {
  std::vector<std::string> added;
  std::optional<smtp::HeaderField> expected = smtp::TakeField(before);
  while (const std::optional<smtp::HeaderField> field = smtp::TakeField(after)) {
    if (expected && expected->name == field->name && expected->text == field->text) {
      expected = smtp::TakeField(before);
      continue;
    }
    // Each attempt renders the message with its own links, which would break the signature.
    const std::string name = smtp::ToLowerAscii(field->name);
    if (name == "dkim-signature" || name == "arc-message-signature")
      return UnsupportedFilterAction("signs the message");
    std::string whole = format("{}:{}", field->name, field->text);
    if (whole.ends_with('\r')) whole.pop_back();
    if (!smtp::IsAscii(whole)) return UnsupportedFilterAction("writes a field that is not ASCII");
    added.push_back(std::move(whole));
  }
  if (!expected) return added;
  return UnsupportedFilterAction(format("changes or removes the field {}", expected->name));
}

}  // namespace holdfast::node
