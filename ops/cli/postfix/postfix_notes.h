// ops/cli/postfix/postfix_notes.h
// Collects the verdict for each setting of a Postfix configuration. Settings without a verdict are
// found and reported at the end (ops/cli/postfix/postfix_import.h).
// Threads: thread-compatible.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {

enum class PostfixVerdict { kTakenOver, kNoMeaning, kNotPossible, kNotUnderstood };

struct PostfixFinding {
  PostfixVerdict verdict = PostfixVerdict::kTakenOver;
  std::string file;
  int line = 0;  // 0: not set; Postfix's default applies.
  std::string name;
  std::string text;  // Why, or what will be missing.
};

class PostfixNotes {
 public:
  void Taken(const PostfixEntry& entry) { Add(PostfixVerdict::kTakenOver, entry, ""); }
  void NoMeaning(const PostfixEntry& entry, std::string_view why) {
    Add(PostfixVerdict::kNoMeaning, entry, why);
  }
  void NotPossible(const PostfixEntry& entry, std::string_view missing) {
    Add(PostfixVerdict::kNotPossible, entry, missing);
  }
  void Add(PostfixVerdict verdict, const PostfixEntry& entry, std::string_view text);
  // Not possible if the setting is given. A default needs no decision, so it is a general
  // difference.
  void Differs(const PostfixEntry& entry, std::string_view text);
  const std::vector<std::string>& general() const { return general_; }

  // `parts` are entries of the setting's tables. If one of them is not possible, the setting does
  // not count as converted.
  void AddParts(const PostfixEntry& setting, const std::vector<PostfixEntry>& parts);

  // Something of that line was noted as not possible or not understood.
  bool IsLost(const PostfixEntry& entry) const;
  // That line already has a verdict.
  bool Has(const PostfixEntry& entry) const;
  // Sorted by verdict, then by position. For a partly imported setting, only the part that was not
  // imported is listed.
  std::vector<PostfixFinding> Sorted() const;

 private:
  std::vector<PostfixFinding> findings_;
  std::vector<std::string> general_;
  std::set<std::string> seen_;
  std::set<std::string> lost_;
  std::multimap<std::string, PostfixEntry> settings_of_parts_;
};

}  // namespace holdfast::cli
