// smtp/mime/subject_text.h
// Returns the subject of a message for display: the Subject field, unfolded, with encoded words
// (RFC 2047) in UTF-8, ASCII or Latin 1 decoded. Text that cannot be decoded is left unchanged.
// Threads: pure function. Limits: looks at the first 2 KiB of the field.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace holdfast::smtp {

// `header`: whole fields, with LF or CRLF. Empty: it has no subject.
std::string SubjectText(std::string_view header);

// The same for the text of any unstructured field, of any length.
std::string DecodeEncodedWords(std::string_view text);
// The same for every character set that the C library knows. Queued mailings depend on the results
// of the two functions above.
std::string DecodeAnyEncodedWords(std::string_view text);

// nullopt: the character set is unknown, or `bytes` are not valid in it.
std::optional<std::string> ToUtf8(std::string_view charset, std::string_view bytes);

}  // namespace holdfast::smtp
