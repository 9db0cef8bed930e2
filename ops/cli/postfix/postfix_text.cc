#include "ops/cli/postfix/postfix_text.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdint>

#include "base/ascii.h"
#include "base/saved_text.h"
#include "base/text.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f";

struct LogicalLine {
  std::string text;
  int line = 0;
};

std::vector<LogicalLine> LogicalLines(std::string_view text) {
  std::vector<LogicalLine> lines;
  int number = 0;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    ++number;
    const std::string_view content = Trimmed(line);
    if (content.empty() || content.front() == '#') continue;
    const bool continues = kBlanks.contains(line.front());
    if (continues && !lines.empty()) {
      lines.back().text += ' ';
      lines.back().text += content;
    } else {
      lines.push_back({std::string(content), number});
    }
  }
  return lines;
}

PostfixEntry SplitAt(const LogicalLine& line, std::string_view marks, std::string_view file) {
  PostfixEntry entry{"", "", std::string(file), line.line};
  const size_t end = line.text.find_first_of(marks);
  if (end == std::string::npos) {
    entry.value = line.text;
    return entry;
  }
  entry.name = Trimmed(std::string_view(line.text).substr(0, end));
  entry.value = Trimmed(std::string_view(line.text).substr(end + 1));
  return entry;
}

// Up to the next of `marks` that is not within braces.
std::string_view TakeWord(std::string_view* text, std::string_view marks) {
  size_t begin = std::min(text->find_first_not_of(marks), text->size());
  size_t end = begin;
  int depth = 0;
  for (; end < text->size(); ++end) {
    const char c = (*text)[end];
    if (c == '{') ++depth;
    if (c == '}' && depth > 0) --depth;
    if (depth == 0 && marks.contains(c)) break;
  }
  const std::string_view word = text->substr(begin, end - begin);
  text->remove_prefix(end);
  return word;
}

}  // namespace

std::string LowerAscii(std::string_view text) { return absl::AsciiStrToLower(ToAbsl(text)); }

std::string AbridgedList(const std::vector<std::string>& names) {
  constexpr size_t kNamesMax = 5;
  std::string list;
  for (size_t i = 0; i < names.size() && i < kNamesMax; ++i) {
    list += (i == 0 ? "" : ", ") + names[i];
  }
  if (names.size() > kNamesMax) list += format(" and {} more", names.size() - kNamesMax);
  return list;
}

absl::StatusOr<std::string> PlainPostfixText(std::string_view file, std::string_view bytes,
                                             SavedFormat saved_as) {
  HOLDFAST_ASSIGN_OR_RETURN(const std::string text, SavedTextOf(file, bytes, saved_as));
  return absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
}

std::vector<PostfixEntry> ReadPostfixSettings(std::string_view text, std::string_view file) {
  std::vector<PostfixEntry> settings;
  for (const LogicalLine& line : LogicalLines(text)) settings.push_back(SplitAt(line, "=", file));
  return settings;
}

std::vector<PostfixEntry> ReadPostfixTable(std::string_view text, std::string_view file) {
  std::vector<PostfixEntry> entries;
  for (const LogicalLine& line : LogicalLines(text)) {
    PostfixEntry entry = SplitAt(line, kBlanks, file);
    // A key alone: lists of recipients are written so, though postmap warns.
    if (entry.name.empty()) entry.name.swap(entry.value);
    entries.push_back(std::move(entry));
  }
  return entries;
}

std::vector<PostfixEntry> ReadPostfixAliases(std::string_view text, std::string_view file) {
  std::vector<PostfixEntry> entries;
  for (const LogicalLine& line : LogicalLines(text)) {
    PostfixEntry entry = SplitAt(line, ":", file);
    entry.name = LowerAscii(entry.name);
    if (!entry.name.empty()) entries.push_back(std::move(entry));
  }
  return entries;
}

std::string_view WithoutBraces(std::string_view text) {
  text = Trimmed(text);
  if (text.size() < 2 || text.front() != '{' || text.back() != '}') return text;
  return Trimmed(text.substr(1, text.size() - 2));
}

std::vector<std::string> SplitPostfixList(std::string_view text) {
  std::vector<std::string> words;
  while (!text.empty()) {
    const std::string_view word = TakeWord(&text, " ,\t\r\n\v\f");
    if (!word.empty()) words.emplace_back(word);
  }
  return words;
}

std::vector<PostfixService> ReadPostfixServices(std::string_view text, std::string_view file) {
  constexpr size_t kChroot = 4;
  constexpr size_t kCommand = 7;  // After the name, the type and five columns about processes.
  std::vector<PostfixService> services;
  for (const LogicalLine& line : LogicalLines(text)) {
    std::vector<std::string_view> words;
    for (std::string_view rest = line.text; !rest.empty();) {
      const std::string_view word = TakeWord(&rest, kBlanks);
      if (!word.empty()) words.push_back(word);
    }
    PostfixService service;
    service.line = line.line;
    if (words.size() <= kCommand) continue;
    service.name = words[0];
    service.type = words[1];
    service.chroot = words[kChroot];
    service.command = words[kCommand];
    for (size_t i = kCommand + 1; i < words.size(); ++i) {
      std::string_view option = words[i];
      if (!option.starts_with("-o")) continue;
      option.remove_prefix(2);
      if (option.empty() && i + 1 < words.size()) option = words[++i];
      const LogicalLine setting{std::string(WithoutBraces(option)), line.line};
      service.overrides.push_back(SplitAt(setting, "=", file));
    }
    services.push_back(std::move(service));
  }
  return services;
}

}  // namespace holdfast::cli
