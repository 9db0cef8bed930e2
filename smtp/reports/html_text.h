// smtp/reports/html_text.h
// The text of a bounce that was written in HTML.
// Threads: a pure function.
// Limits:  the time is linear, and the result is no longer than the input.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::smtp {

// Drops tags, comments, styles and scripts, and decodes references to ASCII characters. Blocks
// become paragraphs. An address in angle brackets stays, since mail systems forget to escape it.
std::string TextOfHtml(std::string_view html);

}  // namespace holdfast::smtp
