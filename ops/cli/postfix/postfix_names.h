// ops/cli/postfix/postfix_names.h
// The verdict and a short reason for every setting of Postfix 2.0 to 3.12 that `holdfast import
// postfix` does not convert itself.
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_notes.h"

namespace holdfast::cli {

struct PostfixMeaning {
  PostfixVerdict verdict = PostfixVerdict::kNoMeaning;
  std::string_view reason;
  // How the values begin that make no difference, separated by blanks. Empty: see IsPostfixOff().
  std::string_view harmless = {};
};

// Nothing: Postfix has no such setting.
std::optional<PostfixMeaning> MeaningOfPostfixName(std::string_view name);

// All that have a meaning.
std::vector<std::string> KnownPostfixNames();

// A value that switches the setting off, so that nothing is missing without it.
bool IsPostfixOff(std::string_view value);

// The transport of a per-transport setting: `slow` for "slow_destination_rate_delay". Empty for
// other settings.
std::string_view TransportOfPostfixName(std::string_view name);

}  // namespace holdfast::cli
