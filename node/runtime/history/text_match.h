// node/runtime/history/text_match.h
// Finds text in any letter case, both in strings and in serialized events.
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace holdfast::node {

// In lower case, also beyond ASCII.
std::string FoldCase(std::string text);

// A few byte strings. If FoldCase(text) contains `folded`, FindNeedle() finds one in `text`.
std::vector<std::string> NeedlesOf(std::string_view folded);

// As bytes.find(needle, from), but the needle's small ASCII letters also match capitals.
size_t FindNeedle(std::string_view bytes, std::string_view needle, size_t from);

}  // namespace holdfast::node
