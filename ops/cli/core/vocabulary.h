// ops/cli/core/vocabulary.h
// The words of the command line. An option's first name has one meaning and one kind of value in
// all commands; its further names are synonyms, or spellings of earlier releases. A new option
// reuses a name from the table in vocabulary.cc, or adds one for a new meaning.
// tests/cli/vocabulary_test.cc checks every command against the table.
// Threads: any.
#pragma once

#include <optional>
#include <string_view>

namespace CLI {
class App;
}

namespace holdfast::cli {

// "FILE" for "--config". Empty for a flag; nothing if the name is not in the vocabulary.
std::optional<std::string_view> PlaceholderOf(std::string_view option);

// For `command` and all below it: adds the synonyms of subcommands, and lets options that count
// seconds take a duration with units.
void ApplyVocabulary(CLI::App& command);

}  // namespace holdfast::cli
