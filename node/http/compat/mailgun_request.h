// node/http/compat/mailgun_request.h
// Reads the form of Mailgun's send calls.
// Threads: pure functions.
// Errors:  kInvalidArgument, with a message that begins with the form field.
// Limits:  kProviderRecipientsMax recipients.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string_view>

#include "base/status.h"
#include "node/http/compat/provider_mail.h"
#include "node/inbound/api/request.h"

namespace holdfast::node {

// `mime`: the call is messages.mime.
absl::StatusOr<ProviderMail> ReadMailgunForm(const ApiFields& form, bool mime);

// Seconds since 1970, or a date of RFC 2822: "Thu, 13 Oct 2011 18:02:00 +0000".
std::optional<absl::Time> ParseMailgunTime(std::string_view text);
// "yes", "true", "no", "false", in any letter case, or "1" or "0".
std::optional<bool> ParseMailgunFlag(std::string_view text);

}  // namespace holdfast::node
