// smtp/mime/subject_text.h
// Returns the subject of a message for display: the Subject field, unfolded, with encoded words
// (RFC 2047) in UTF-8, ASCII or Latin 1 decoded. Text that cannot be decoded is left unchanged.
// Threads: pure function. Limits: looks at the first 2 KiB of the field.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::smtp {

// `header`: whole fields, with LF or CRLF. Empty: it has no subject.
std::string SubjectText(std::string_view header);

// The same for the text of any unstructured field, of any length.
std::string DecodeEncodedWords(std::string_view text);

}  // namespace holdfast::smtp
