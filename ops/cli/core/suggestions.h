// ops/cli/core/suggestions.h
// Errors for commands and options that do not exist, with those that were probably meant.
// Threads: one.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace holdfast::cli {

// The error for `word` after `command`. An empty `word` is missing.
std::string UnknownCommandText(const CLI::App& command, const std::string& word);

// After parsing has failed. Empty: the cause is no missing or unknown word.
std::string UnknownWordText(const CLI::App& app, const std::vector<std::string>& arguments);

}  // namespace holdfast::cli
