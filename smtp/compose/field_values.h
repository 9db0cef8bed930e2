// smtp/compose/field_values.h
// Turns header values as applications write them into those that header_writer.h expects. This
// happens when a message or mailing is submitted, so a change here does not affect queued mail.
// Threads: pure functions.
#pragma once

#include <absl/time/time.h>

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace holdfast::smtp {

// Without each CRLF or LF that a blank follows. Other line breaks stay.
std::string UnfoldedValue(std::string_view value);

// A subject or display name with its encoded words (RFC 2047) decoded.
std::string PlainText(std::string_view text);

// RFC 5322 3.3: "Thu, 13 Oct 2011 18:02:00 +0000".
std::optional<absl::Time> ParseMailDate(std::string_view text);

//   Message-ID, In-Reply-To, References   get angle brackets and the domain of `sender`, if missing
//   Date                                  is converted from RFC 3339
//   List-Id                               has its description encoded (RFC 2919)
//
// Valid values, and other fields, are unchanged.
// Errors: kInvalidArgument, if the value cannot be repaired.
absl::StatusOr<std::string> RepairedValue(std::string_view name, std::string_view value,
                                          std::string_view sender);

}  // namespace holdfast::smtp
