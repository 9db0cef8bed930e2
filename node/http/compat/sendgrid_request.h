// node/http/compat/sendgrid_request.h
// Reads the JSON of SendGrid's POST /v3/mail/send.
// Threads: pure function, apart from the lookup.
// Limits:  kProviderRecipientsMax recipients.
#pragma once

#include <optional>

#include "node/http/compat/provider_mail.h"
#include "node/inbound/api/json.h"
#include "node/inbound/api/response.h"

namespace holdfast::node {

// Returns the problem, a 400 that lists the fields or the lookup's 503, or fills `mail`.
std::optional<ApiProblem> ReadSendGridMail(const JsonValue& document, ProviderMail* mail,
                                           const TemplateLookup& lookup = UnknownTemplate);

}  // namespace holdfast::node
