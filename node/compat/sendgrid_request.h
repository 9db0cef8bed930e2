// node/compat/sendgrid_request.h
// Reads the JSON of SendGrid's POST /v3/mail/send.
// Threads: pure function.
// Limits:  kProviderRecipientsMax recipients.
#pragma once

#include <optional>

#include "node/api/json.h"
#include "node/api/response.h"
#include "node/compat/provider_mail.h"

namespace holdfast::node {

// Returns the problem, a 400 that lists the fields, or fills `mail`.
std::optional<ApiProblem> ReadSendGridMail(const JsonValue& document, ProviderMail* mail);

}  // namespace holdfast::node
