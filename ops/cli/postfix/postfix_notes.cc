#include "ops/cli/postfix/postfix_notes.h"

#include <algorithm>
#include <tuple>

#include "base/text.h"

namespace holdfast::cli {
namespace {

std::string KeyOf(std::string_view file, int line, std::string_view name) {
  return format("{}:{} {}", file, line, name);
}

bool IsLoss(PostfixVerdict verdict) {
  return verdict == PostfixVerdict::kNotPossible || verdict == PostfixVerdict::kNotUnderstood;
}

}  // namespace

void PostfixNotes::Add(PostfixVerdict verdict, const PostfixEntry& entry, std::string_view text) {
  const std::string key = KeyOf(entry.file, entry.line, entry.name);
  seen_.insert(key);
  if (IsLoss(verdict)) lost_.insert(key);
  if (!seen_.insert(format("{} {} {}", key, static_cast<int>(verdict), text)).second) return;
  findings_.push_back({verdict, entry.file, entry.line, entry.name, std::string(text)});
}

void PostfixNotes::Differs(const PostfixEntry& entry, std::string_view text) {
  if (entry.line > 0) return NotPossible(entry, text);
  std::string sentence = format("{}: {}", entry.name, text);
  if (seen_.insert(sentence).second) general_.push_back(std::move(sentence));
}

bool PostfixNotes::Has(const PostfixEntry& entry) const {
  return seen_.contains(KeyOf(entry.file, entry.line, entry.name));
}

bool PostfixNotes::IsLost(const PostfixEntry& entry) const {
  return lost_.contains(KeyOf(entry.file, entry.line, entry.name));
}

void PostfixNotes::AddParts(const PostfixEntry& setting, const std::vector<PostfixEntry>& parts) {
  const PostfixEntry place{setting.name, "", setting.file, setting.line};
  for (const PostfixEntry& part : parts) {
    settings_of_parts_.emplace(KeyOf(part.file, part.line, part.name), place);
  }
}

std::vector<PostfixFinding> PostfixNotes::Sorted() const {
  std::set<std::string> lost = lost_;
  std::vector<PostfixFinding> sorted;
  for (const auto& [part, setting] : settings_of_parts_) {
    if (lost_.contains(part) &&
        lost.insert(KeyOf(setting.file, setting.line, setting.name)).second) {
      sorted.push_back({PostfixVerdict::kNotPossible, setting.file, setting.line, setting.name,
                        "converted except for the entries that are listed here"});
    }
  }
  for (const PostfixFinding& finding : findings_) {
    if (IsLoss(finding.verdict) ||
        !lost.contains(KeyOf(finding.file, finding.line, finding.name))) {
      sorted.push_back(finding);
    }
  }
  std::stable_sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return std::tie(a.verdict, a.file, a.line) < std::tie(b.verdict, b.file, b.line);
  });
  return sorted;
}

}  // namespace holdfast::cli
