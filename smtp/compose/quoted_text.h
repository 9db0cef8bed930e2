// smtp/compose/quoted_text.h
// Quoted-printable (RFC 2045 6.7) for the text parts of rendered mail. This is the hot loop of a
// mailing, so it copies runs of characters, which smtp/mime's incremental encoder cannot. Its
// output is fixed by the renderer version.
// Threads: a pure function.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::smtp {

// CRLF, LF and CR each end a line.
void AppendQuotedText(std::string_view text, std::string& out);

}  // namespace holdfast::smtp
