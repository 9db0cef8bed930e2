// ops/cli/postfix/postfix_context.h
// The state that the parts of `holdfast import postfix` share.
// Threads: thread-compatible. Lifetime: all it refers to outlives it.
#pragma once

#include <vector>

#include "ops/cli/postfix/postfix_hop.h"
#include "ops/cli/postfix/postfix_notes.h"
#include "ops/cli/postfix/postfix_output.h"
#include "ops/cli/postfix/postfix_settings.h"
#include "ops/cli/postfix/postfix_tables.h"
#include "ops/cli/postfix/postfix_text.h"

namespace holdfast::cli {

struct PostfixContext {
  const PostfixSettings& settings;
  const std::vector<PostfixService>& services;  // Empty: no master.cf was given.
  const PostfixTransports& transports;          // Derived from `services`.
  const ReadPostfixFile& read;
  const ReadOtherFile& read_other;
  PostfixNotes& notes;
  PostfixOutput& policy;

  // The same with the settings of one service.
  PostfixContext With(const PostfixSettings& own) const {
    return {own, services, transports, read, read_other, notes, policy};
  }
  // Notes a setting as converted, if it is given.
  void Take(std::string_view name) const {
    if (settings.IsGiven(name)) notes.Taken(settings.At(name));
  }

  // Whether the reply code in this setting is temporary. Notes it as converted.
  bool Defers(std::string_view code_setting) const {
    Take(code_setting);
    return settings.Value(code_setting).starts_with('4') || settings.IsOn("soft_bounce");
  }

  // Reads a setting's tables. Notes the setting as converted, except for unusable entries.
  PostfixTables Tables(std::string_view name) const { return Tables(name, settings.Value(name)); }
  // The same for those in `value`, a part of the setting.
  PostfixTables Tables(std::string_view name, std::string_view value) const {
    PostfixTables tables = ReadPostfixTables(value, read);
    const PostfixEntry at = settings.At(name);
    for (PostfixEntry& entry : tables.entries) {
      if (entry.line > 0) continue;  // The others are inline, in the setting itself.
      entry.file = at.file;
      entry.line = at.line;
    }
    Tell(name, tables);
    return tables;
  }
  PostfixTables Patterns(std::string_view name) const {
    PostfixTables tables = ReadPostfixPatterns(settings.Value(name), settings.At(name), read);
    Tell(name, tables);
    return tables;
  }
  void TellNarrowed(std::string_view name, const PostfixTables& tables) const {
    notes.AddParts(settings.At(name), tables.narrowed);
    for (const PostfixEntry& line : tables.narrowed) {
      notes.NotPossible(
          line,
          "converted for exactly this name, although the expression also matches similar ones");
    }
  }

 private:
  void Tell(std::string_view name, const PostfixTables& tables) const {
    Take(name);
    TellNarrowed(name, tables);
    notes.AddParts(settings.At(name), tables.entries);
    notes.AddParts(settings.At(name), tables.lost);
    for (const std::string& problem : tables.problems) {
      notes.NotPossible(settings.At(name), problem);
    }
    for (const PostfixEntry& line : tables.lost) {
      notes.NotPossible(line, "this is neither an address nor a domain");
    }
  }
};

}  // namespace holdfast::cli
