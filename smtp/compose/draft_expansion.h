// smtp/compose/draft_expansion.h
// Fills in the variables of a single message, as MessageTemplate does for those of a mailing.
// Threads: pure functions.
// Limits:  kExpandedTextBytesMax for all texts together, and those of mustache.h.
#pragma once

#include <string_view>

#include "base/status.h"
#include "smtp/compose/draft.h"
#include "smtp/compose/message_template.h"

namespace holdfast::smtp {

// Expands the subject, text, HTML, header values, Reply-To and the name in From. `variables` has
// the form of variables.h. `email` and `name` are built in if To has one address.
// Errors: kInvalidArgument, "html: line 12: ..."; see DraftErrorPointer().
absl::Status ExpandDraft(Draft& draft, const TemplateOptions& options, std::string_view variables);

// The URLs in variables, also of nested objects, that have "unsubscribe" in their name.
UnsubscribeTargets UnsubscribeTargetsIn(std::string_view variables);

}  // namespace holdfast::smtp
