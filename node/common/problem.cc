#include "node/common/problem.h"

#include <algorithm>

#include "base/shell_word.h"
#include "base/text.h"

namespace holdfast::node {

std::string Remedy::Command() const {
  if (verb.empty()) return "";
  std::string words;
  for (const std::string& operand : operands) words += " " + ShellWord(operand);
  std::string flags;
  for (const auto& [name, value] : options) {
    flags += " --" + name;
    if (!value.empty()) flags += (value.starts_with('-') ? "=" : " ") + ShellWord(value);
  }
  const auto looks_like_option = [](const std::string& word) { return word.starts_with('-'); };
  return std::ranges::any_of(operands, looks_like_option)
             ? format("holdfast {}{} --{}", verb, flags, words)
             : format("holdfast {}{}{}", verb, words, flags);
}

std::string Problem::Warning() const {
  if (remedy.verb.empty() || joint.empty()) return text;
  return format("{}{}`{}`", text, joint, remedy.Command());
}

}  // namespace holdfast::node
