// smtp/protocol/phrases.h
// Finds phrases in the text of replies and bounces.
// Threads: a pure function.
// Limits:  for given phrases, the time is linear in the size of the text.
#pragma once

#include <string_view>

namespace holdfast::smtp {

// Returns the first of `phrases` that occurs in `text`, or an empty view. Both are in lower case,
// with single spaces. A match starts at the beginning of a word.
//
//   a|b      separates the phrases
//   {a,b,}   one of these texts, here also none; braces do not nest
//   a b      a space also matches a hyphen or an underscore
//   a ~b     up to three words of the same clause may come between
//   a*b      any text may come between
//   a$       the word ends here
std::string_view FindPhrase(std::string_view text, std::string_view phrases);

}  // namespace holdfast::smtp
