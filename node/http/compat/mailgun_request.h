// node/http/compat/mailgun_request.h
// Reads the form of Mailgun's send calls.
// Threads: pure functions, apart from the lookup.
// Errors:  kInvalidArgument, with a message that begins with the form field; those of the lookup.
// Limits:  kProviderRecipientsMax recipients.
#pragma once

#include "base/status.h"
#include "node/http/compat/provider_mail.h"
#include "node/inbound/api/request.h"

namespace holdfast::node {

// `mime`: the call is messages.mime.
absl::StatusOr<ProviderMail> ReadMailgunForm(const ApiFields& form, bool mime,
                                             const TemplateLookup& lookup = UnknownTemplate);

}  // namespace holdfast::node
