// node/bulk/templates/stored_template.h
// The rules for a stored template, and how a request that names one gets its content.
// Threads: pure functions.
// Errors:  kInvalidArgument, with a message that begins with the field: "html: line 3: ...".
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "proto/template_rows.pb.h"
#include "smtp/compose/draft.h"

namespace holdfast::node {

using template_rows::StoredTemplate;

inline constexpr size_t kTemplateNameBytesMax = 128;
inline constexpr size_t kTemplateDescriptionBytesMax = 1000;
inline constexpr size_t kStoredTemplateBytesMax = 256 << 10;  // All fields together.
inline constexpr size_t kTemplatesPerUserMax = 300;

// Returns the requesting user's template, which has content. kInvalidArgument names the template if
// there is none; kUnavailable: this node cannot tell.
using TemplateLookup = std::function<absl::StatusOr<StoredTemplate>(std::string_view name)>;
// The lookup of a user who has none.
absl::StatusOr<StoredTemplate> UnknownTemplate(std::string_view name);

// The stored form: without surrounding blanks, and with ASCII letters in lower case.
absl::StatusOr<std::string> CheckedTemplateName(std::string_view name);
// Checks sizes, addresses and syntax. `provider_dialect`: see smtp::TemplateOptions.
absl::Status CheckStoredTemplate(const StoredTemplate& stored, bool provider_dialect);

// Puts the template's text and HTML, where it has them, into the draft. Its From, Reply-To and
// subject apply only if the draft has none.
absl::Status FillDraft(const StoredTemplate& stored, smtp::Draft& draft);

}  // namespace holdfast::node
