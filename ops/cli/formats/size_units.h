// ops/cli/formats/size_units.h
// Sizes with units in a policy file. The stored policy must have plain numbers, because nodes
// parse it, so the CLI converts them.
// Threads: pure. Limits: linear in the text.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::cli {

// The length of the comment, string, word or single character at the start of `text`, which is not
// empty.
size_t TokenLength(std::string_view text);

// Replaces `message_bytes_max: "50M"` with `message_bytes_max: 52428800`, in every field whose name
// ends in `bytes_max`. The units K, M and G are powers of 1024, in either letter case, and may be
// followed by B or iB. The quotes are optional. Any other value is left for the parser to report.
std::string ConvertSizeUnits(std::string_view policy);

}  // namespace holdfast::cli
